package governance

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/schema"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/delivery/export"
)

var policySpec = docstore.Spec[Policy]{
	Kind: "policy", Noun: "policy", Limits: docstore.Limits{Documents: 1, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

// schemaSpec has no history, because a record has the versions that clients refer to by number.
var schemaSpec = docstore.Spec[schema.Record]{
	Kind: schema.Kind, Noun: "schema", Limits: docstore.Limits{Documents: 30_000, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

// Retention declares the documents about how long events are kept. The engine writes all but erasure.Pending, and the archive has
// them in a form of its own.
var Retention = docstore.Spec[[]byte]{
	Kind: erasure.Document, Noun: "retention", Limits: docstore.Limits{Documents: 10, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

// Rules returns the documents that decide about events, so that a collector can apply them: the policy, the secret of keyed hashes,
// how long eventIds are remembered, and the schemas.
func (p *Pipeline) Rules() []docstore.Document {
	rules := []docstore.Document{p.policies.Stored(policyName), p.secrets.Stored(secretName), p.retention.Stored(erasure.InForce)}
	rules = slices.DeleteFunc(rules, func(d docstore.Document) bool { return d.Index == 0 })
	return append(rules, p.schemas.AllStored()...)
}

// Register adds the API and the expiry of dead letters to a server. send stores dead letters again.
func (p *Pipeline) Register(env *platform.Env, exporter export.Exporter, send Resend) {
	p.store, p.exporter = env.Store, exporter
	p.store.Guard = func() *person.Guard { return &person.Guard{SharedAccounts: p.current().policy.SharedAccounts} }
	p.store.TraitQuota = p.traitQuota
	p.ledger = ledger{seed: maphash.MakeSeed(), uses: map[[2]string]*QuotaUse{}, now: env.Now, exceeded: func(source, quota string) {
		env.HTTP.Metrics.GetOrCreateCounter(fmt.Sprintf("spoor_quota_exceeded_total{source=%q,quota=%q}", source, quota)).Inc()
	}}
	env.OnErasure(p.ledger.forgetExamples)
	replayDeadLetters := func(r *api.Request) (any, error) { return p.ReplayDeadLetters(r, send) }
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/users/*/consent", Name: "consent", Key: auth.Read, Param: httpd.PersonID, Audit: "user.view_consent", JSON: p.GetConsent},
		{Method: "PUT", Path: "/api/users/*/consent", Name: "consent", Key: auth.Admin, Param: httpd.PersonID, Audit: "user.consent", JSON: p.PutConsent},
		{Method: "GET", Path: "/api/policy", Name: "policy", Key: auth.Read, JSON: p.GetPolicy},
		{Method: "PUT", Path: "/api/policy", Name: "policy", Key: auth.Admin, Versioned: true, Audit: "policy.save", JSON: p.PutPolicy},
		{Method: "GET", Path: "/api/schemas", Name: "schemas", Key: auth.Read, JSON: p.ListSchemas},
		{Method: "GET", Path: "/api/schemas/*/versions", Name: "schema_versions", Key: auth.Read, Param: httpd.AnyString, JSON: p.ListVersions},
		{Method: "GET", Path: "/api/schemas/*/diff", Name: "schema_diff", Key: auth.Read, Param: httpd.AnyString, JSON: p.DiffSchema},
		{Method: "POST", Path: "/api/schemas/*/check", Name: "schema_check", Key: auth.Read, Param: httpd.AnyString, JSON: p.CheckSchema},
		{Method: "GET", Path: "/api/schemas/*/infer", Name: "schema_infer", Key: auth.Read, Param: httpd.AnyString, JSON: p.InferSchema},
		{Method: "GET", Path: "/api/schemas/*", Name: "schema", Key: auth.Read, Param: httpd.AnyString, JSON: p.GetSchema},
		{Method: "PUT", Path: "/api/schemas/*", Name: "schema", Key: auth.Admin, Param: httpd.AnyString, Versioned: true, Audit: "schema.save", JSON: p.PutSchema},
		{Method: "DELETE", Path: "/api/schemas/*", Name: "schema", Key: auth.Admin, Param: httpd.AnyString, Versioned: true, Audit: "schema.delete", JSON: p.schemas.HandleDelete},
		{Method: "GET", Path: "/api/quality", Name: "quality", Key: auth.Read, JSON: p.getQuality},
		{Method: "DELETE", Path: "/api/traits", Name: "traits", Key: auth.Admin, Audit: "trait.delete", JSON: p.deleteTraits},
		{Method: "GET", Path: "/api/dlq", Name: "dlq", Key: auth.Read, Audit: "dead_letter.view", JSON: p.ListDeadLetters},
		{Method: "DELETE", Path: "/api/dlq", Name: "dlq", Key: auth.Admin, Audit: "dead_letter.delete", JSON: p.PurgeDeadLetters},
		{Method: "GET", Path: "/api/dlq/count", Name: "dlq_count", Key: auth.Read, JSON: p.CountDeadLetters},
		{Method: "POST", Path: "/api/dlq/replay", Name: "dlq_replay", Key: auth.Admin, Audit: "dead_letter.replay", JSON: replayDeadLetters},
	})
	env.Tasks.OnLeader(tasks.Job{Name: "expire dead letters", Every: expireEvery, Run: func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, env.HTTP.CommitTimeout)
		defer cancel()
		return p.expireDeadLetters(ctx, env.Now())
	}})
}
