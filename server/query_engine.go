package server

import (
	"encoding/json"

	"github.com/valyala/fasthttp"

	"spoor/engine/query/sqlgen"
	"spoor/server/archive/engines"
	"spoor/server/core/api"
)

// getQueryEngine shows which queries go to another engine.
func (s *Server) getQueryEngine(*api.Request) (any, error) {
	setting := &engines.Setting{Engine: engines.Native}
	doc, ok := s.back.Documents.Document(engines.SettingKind, engines.SettingName)
	if !ok {
		return setting, nil
	}
	return setting, json.Unmarshal(doc.Value, setting)
}

func (s *Server) putQueryEngine(r *api.Request) (any, error) {
	var setting engines.Setting
	if err := readJSON(r.Body, &setting); err != nil {
		return nil, err
	}
	if err := setting.Check(); err != nil {
		return nil, fail(fasthttp.StatusBadRequest, "bad_engine", "%s", err)
	}
	if setting.Engine != engines.Native {
		if s.opts.Archive == nil {
			return nil, errNoArchive(fasthttp.StatusConflict)
		}
		if err := engines.CheckInstalled(r.Reading, sqlgen.Dialect(setting.Engine)); err != nil {
			return nil, fail(fasthttp.StatusBadRequest, "bad_engine", "on the server, %s", err)
		}
	}
	value, err := json.Marshal(setting)
	if err != nil {
		return nil, err
	}
	r.Index, err = s.back.Documents.PutDocument(r.Context, engines.SettingKind, engines.SettingName, value)
	return setting, err
}
