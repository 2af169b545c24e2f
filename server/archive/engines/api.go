package engines

import (
	"cmp"
	"net/http"

	"spoor/engine/query/sqlgen"
	"spoor/server/archive"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

var settingSpec = docstore.Spec[Setting]{
	Kind: SettingKind, Noun: "query engine", Limits: docstore.Limits{Documents: 1, Bytes: 4 << 10, Versions: docstore.DefaultVersions},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

// Register lets admins choose which queries go to another engine.
func Register(env *platform.Env, hasArchive bool) {
	settings := docstore.Open(env.Documents, &settingSpec)
	get := func(r *api.Request) (any, error) {
		r.Version = new(settings.Version(SettingName))
		return cmp.Or(settings.Find(SettingName), &Setting{Engine: Native}), nil
	}
	put := func(r *api.Request) (any, error) {
		var setting Setting
		if err := api.ReadJSON(r.Body, &setting); err != nil {
			return nil, err
		}
		if err := setting.Check(); err != nil {
			return nil, api.Fail(http.StatusBadRequest, "bad_engine", "%s", err)
		}
		if setting.Engine != Native {
			if !hasArchive {
				return nil, archive.ErrNone(http.StatusConflict)
			}
			if err := CheckInstalled(r.Reading, sqlgen.Dialect(setting.Engine)); err != nil {
				return nil, api.Fail(http.StatusBadRequest, "bad_engine", "on the server, %s", err)
			}
		}
		r.Name = SettingName
		return &setting, settings.Replace(r, &setting)
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/query/engine", Name: "query_engine", Key: auth.Read, JSON: get},
		{Method: "PUT", Path: "/api/query/engine", Name: "query_engine", Key: auth.Admin, Versioned: true, Audit: "engine.save", JSON: put},
	})
}
