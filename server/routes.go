package server

import (
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/analytics/reports"
	"spoor/server/archive/exports"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/web"
)

// route is one method of one path of the API. Routes of the same path have the same Name.
type route struct {
	Method string
	Path   string // an asterisk stands for one path segment
	Name   string // in metrics and logs

	Key     auth.Role     // kind of key that the request needs
	Param   parameterKind // how to read the segment that the asterisk stands for
	MaxBody int           // bytes, before and after decompression; default Options.MaxBodyBytes

	Node        servingNode // which node serves the request; default by Method and Key
	BeforeReady bool        // served while the node is still starting
	AnyOrigin   bool        // pages of other websites may send here
	Restricted  bool        // members with a custom role may use it, too; the handler hides what they must not see
	RunsQueries bool        // the JSON handler waits until fewer than Options.MaxQueries queries run

	audit *auditRule // how the audit log records it; nil: it does not

	// One of these handles the request. JSON handlers return a value to encode.
	JSON func(*api.Request) (any, error)
	HTTP func(*fasthttp.RequestCtx, target) error
}

// target is what a request is for.
type target struct {
	*route
	param string // the decoded path segment, if the path has an asterisk
}

// servingNode says which node of a cluster serves a request.
type servingNode uint8

const (
	// byMethod: the leader serves what changes data, any node that has caught up serves the rest.
	byMethod servingNode = iota
	// leaderNode decides on all writes.
	leaderNode
	// caughtUpNode is this node, as soon as it has applied what the client has seen.
	caughtUpNode
	// thisNode serves requests about itself at once.
	thisNode
)

// routeTable lists the API. Of several paths that match, the first counts.
func (s *Server) routeTable() []route {
	const small = maxSmallBody
	table := []route{
		// Events.
		{Method: "POST", Path: "/api/events", Name: "event", Key: auth.Write, AnyOrigin: true, HTTP: s.postEvent},
		{Method: "POST", Path: "/api/events/batch", Name: "batch", Key: auth.Write, AnyOrigin: true, HTTP: s.postBatch},
		{Method: "POST", Path: "/api/events/export", Name: "export", Key: auth.Read, MaxBody: 2*small + event.ExportLimits().EventBytes, HTTP: s.postExport}, // a cursor may be an event
		{Method: "GET", Path: "/api/live/events", Name: "live_events", Key: auth.Read, HTTP: s.getLiveEvents},

		// Imports in the dashboard. The leader has their files.
		{Method: "GET", Path: "/api/imports", Name: "imports", Key: auth.Admin, Node: leaderNode, JSON: s.imports.List},
		{Method: "POST", Path: "/api/imports", Name: "imports", Key: auth.Admin, MaxBody: small, JSON: s.imports.Create},
		{Method: "POST", Path: "/api/imports/sample", Name: "import_sample", Key: auth.Admin, MaxBody: small, HTTP: s.startSampleImport},
		{Method: "PUT", Path: "/api/imports/*/content", Name: "import_content", Key: auth.Admin, HTTP: s.putImportContent},
		{Method: "POST", Path: "/api/imports/*/preview", Name: "import_preview", Key: auth.Admin, MaxBody: small, Node: leaderNode, JSON: s.imports.Preview},
		{Method: "POST", Path: "/api/imports/*/start", Name: "import_start", Key: auth.Admin, MaxBody: small, HTTP: s.startImport},
		{Method: "POST", Path: "/api/imports/*/cancel", Name: "import_cancel", Key: auth.Admin, JSON: s.imports.Cancel},
		{Method: "GET", Path: "/api/imports/*/rejects", Name: "import_rejects", Key: auth.Admin, Node: leaderNode, HTTP: s.getImportRejects},
		{Method: "GET", Path: "/api/imports/*", Name: "import", Key: auth.Admin, Node: leaderNode, JSON: s.imports.Get},
		{Method: "DELETE", Path: "/api/imports/*", Name: "import", Key: auth.Admin, JSON: s.imports.Remove},

		// Collectors. The leader makes the secrets that they need.
		{Method: "GET", Path: CollectorSettingsPath, Name: "collector_settings", Key: auth.Collect, Node: leaderNode, HTTP: s.getCollectorSettings},

		// Persons.
		{Method: "POST", Path: "/api/identify", Name: "identify", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: s.postIdentify},
		{Method: "POST", Path: "/api/alias", Name: "alias", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: s.postAlias},
		{Method: "GET", Path: "/api/users/*/consent", Name: "consent", Key: auth.Read, Param: personID, JSON: s.governance.GetConsent},
		{Method: "PUT", Path: "/api/users/*/consent", Name: "consent", Key: auth.Admin, Param: personID, JSON: s.governance.PutConsent},
		{Method: "POST", Path: "/api/users/*/allow", Name: "allow", Key: auth.Admin, Param: personID, JSON: s.erasures.AllowUser},
		{Method: "GET", Path: "/api/users/*/copy", Name: "user_copy", Key: auth.Admin, Param: personID, HTTP: s.getPersonCopy},
		{Method: "GET", Path: "/api/users/*", Name: "user", Key: auth.Read, Param: personID, HTTP: s.getUser},
		{Method: "DELETE", Path: "/api/users/*", Name: "user", Key: auth.Admin, Param: personID, JSON: s.thenForget(s.erasures.DeleteUser)},

		// Profiles, for personalization: traits, cohorts and features. The definitions of features, and training sets.
		{Method: "GET", Path: "/api/persons/*", Name: "profile", Key: auth.Read, Param: personID, JSON: s.getPerson},
		{Method: "POST", Path: "/api/persons", Name: "profiles", Key: auth.Read, MaxBody: small, JSON: s.getPersons},
		{Method: "GET", Path: "/api/features", Name: "features", Key: auth.Read, JSON: s.features.List},
		{Method: "POST", Path: "/api/features/*/preview", Name: "feature_preview", Key: auth.Read, MaxBody: small, RunsQueries: true, JSON: s.features.Preview},
		{Method: "GET", Path: "/api/features/*", Name: "feature", Key: auth.Read, JSON: s.features.Get},
		{Method: "PUT", Path: "/api/features/*", Name: "feature", Key: auth.Edit, MaxBody: small, JSON: s.features.Put},
		{Method: "DELETE", Path: "/api/features/*", Name: "feature", Key: auth.Edit, JSON: s.features.Delete},
		{Method: "POST", Path: "/api/training-sets", Name: "training_set", Key: auth.Read, HTTP: s.postTrainingSet},

		// Requests of people about their data.
		{Method: "GET", Path: "/api/privacy/requests", Name: "privacy_requests", Key: auth.Admin, JSON: s.privacy.List},
		{Method: "POST", Path: "/api/privacy/requests", Name: "privacy_requests", Key: auth.Admin, MaxBody: small, JSON: s.privacy.Create},
		{Method: "POST", Path: "/api/privacy/requests/*/finish", Name: "privacy_finish", Key: auth.Admin, MaxBody: small, JSON: s.privacy.Finish},
		{Method: "GET", Path: "/api/privacy/requests/*/certificate", Name: "privacy_certificate", Key: auth.Admin, Node: leaderNode, JSON: s.privacy.Certify},
		{Method: "GET", Path: "/api/privacy/key", Name: "privacy_key", Key: auth.Admin, Node: leaderNode, JSON: s.privacy.PublicKey},
		{Method: "GET", Path: "/api/privacy/scan", Name: "privacy_scan", Key: auth.Admin, JSON: s.scanForPersonalData},

		// Deletion and retention.
		{Method: "GET", Path: "/api/erasures", Name: "erasures", Key: auth.Admin, JSON: s.erasures.List},
		{Method: "POST", Path: "/api/erasures", Name: "erasures", Key: auth.Admin, JSON: s.thenForget(s.erasures.Create)},
		{Method: "GET", Path: "/api/erasures/journal", Name: "erasure_journal", Key: auth.Admin, Node: leaderNode, JSON: s.erasures.Journal},
		{Method: "GET", Path: "/api/erasures/*", Name: "erasure", Key: auth.Admin, JSON: s.erasures.Get},
		{Method: "GET", Path: "/api/retention", Name: "retention", Key: auth.Read, JSON: s.erasures.GetRetention},
		{Method: "PUT", Path: "/api/retention", Name: "retention", Key: auth.Admin, JSON: s.erasures.PutRetention},

		// Schemas and data quality.
		{Method: "GET", Path: "/api/policy", Name: "policy", Key: auth.Read, JSON: s.governance.GetPolicy},
		{Method: "PUT", Path: "/api/policy", Name: "policy", Key: auth.Admin, JSON: s.governance.PutPolicy},
		{Method: "GET", Path: "/api/schemas", Name: "schemas", Key: auth.Read, JSON: s.governance.ListSchemas},
		{Method: "GET", Path: "/api/schemas/*/versions", Name: "schema_versions", Key: auth.Read, Param: eventName, JSON: s.governance.ListVersions},
		{Method: "GET", Path: "/api/schemas/*/diff", Name: "schema_diff", Key: auth.Read, Param: eventName, JSON: s.governance.DiffSchema},
		{Method: "POST", Path: "/api/schemas/*/check", Name: "schema_check", Key: auth.Read, Param: eventName, JSON: s.governance.CheckSchema},
		{Method: "GET", Path: "/api/schemas/*/infer", Name: "schema_infer", Key: auth.Read, Param: eventName, JSON: s.governance.InferSchema},
		{Method: "GET", Path: "/api/schemas/*", Name: "schema", Key: auth.Read, Param: eventName, JSON: s.governance.GetSchema},
		{Method: "PUT", Path: "/api/schemas/*", Name: "schema", Key: auth.Admin, Param: eventName, JSON: s.governance.PutSchema},
		{Method: "DELETE", Path: "/api/schemas/*", Name: "schema", Key: auth.Admin, Param: eventName, JSON: s.governance.DeleteSchema},
		{Method: "GET", Path: "/api/quality", Name: "quality", Key: auth.Read, JSON: s.quality},
		{Method: "GET", Path: "/api/dlq", Name: "dlq", Key: auth.Read, JSON: s.governance.ListLetters},
		{Method: "DELETE", Path: "/api/dlq", Name: "dlq", Key: auth.Admin, JSON: s.governance.PurgeLetters},
		{Method: "GET", Path: "/api/dlq/count", Name: "dlq_count", Key: auth.Read, JSON: s.governance.CountLetters},
		{Method: "POST", Path: "/api/dlq/replay", Name: "dlq_replay", Key: auth.Admin, JSON: s.replayLetters},

		// Queries.
		{Method: "GET", Path: "/api/query", Name: "query", Key: auth.Read, Restricted: true, HTTP: s.getQuery},
		{Method: "POST", Path: "/api/query", Name: "query", Key: auth.Read, Restricted: true, MaxBody: small, HTTP: s.postQuery},
		{Method: "GET", Path: "/api/query/complete", Name: "complete", Key: auth.Read, Restricted: true, HTTP: s.getComplete},
		{Method: "POST", Path: "/api/query/persons", Name: "persons", Key: auth.Read, MaxBody: small, HTTP: s.postPersons},
		{Method: "POST", Path: "/api/query/users", Name: "query_users", Key: auth.Read, MaxBody: small, HTTP: s.postUsers},
		{Method: "GET", Path: "/api/query/engine", Name: "query_engine", Key: auth.Read, JSON: s.getQueryEngine},
		{Method: "PUT", Path: "/api/query/engine", Name: "query_engine", Key: auth.Admin, JSON: s.putQueryEngine},
		{Method: "GET", Path: "/api/query/running", Name: "running", Key: auth.Read, HTTP: s.getRunning},
		{Method: "GET", Path: "/api/sql", Name: "sql", Key: auth.Read, HTTP: s.getTables},
		{Method: "GET", Path: "/api/sql/translate", Name: "sql_translate", Key: auth.Read, HTTP: s.getTranslation},
		{Method: "POST", Path: "/api/sql", Name: "sql", Key: auth.Read, MaxBody: small, HTTP: s.postSQL},
		{Method: "GET", Path: "/api/catalog", Name: "catalog", Key: auth.Read, Restricted: true, HTTP: s.getCatalog},
		{Method: "GET", Path: "/api/queries", Name: "queries", Key: auth.Read, Restricted: true, HTTP: s.listQueries},
		{Method: "GET", Path: "/api/queries/*", Name: "saved_query", Key: auth.Read, Restricted: true, HTTP: s.getSaved},
		{Method: "PUT", Path: "/api/queries/*", Name: "saved_query", Key: auth.Edit, MaxBody: small, HTTP: s.putSaved},
		{Method: "DELETE", Path: "/api/queries/*", Name: "saved_query", Key: auth.Edit, HTTP: s.deleteSaved},
		{Method: "GET", Path: "/api/analytics/*", Name: "analytics", Key: auth.Read, Restricted: true, HTTP: s.getAnalytics},
		{Method: "GET", Path: "/api/boards", Name: "boards", Key: auth.Read, Restricted: true, JSON: s.boards.List},
		{Method: "GET", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, JSON: s.boards.GetLink},
		{Method: "PUT", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, MaxBody: small, JSON: s.boards.PutLink},
		{Method: "DELETE", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, JSON: s.boards.DeleteLink},
		{Method: "GET", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Read, Restricted: true, JSON: s.boards.ListComments},
		{Method: "POST", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Edit, MaxBody: small, JSON: s.boards.AddComment},
		{Method: "DELETE", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Edit, JSON: s.boards.DeleteComment},
		{Method: "GET", Path: "/api/boards/*", Name: "board", Key: auth.Read, Restricted: true, JSON: s.boards.Get},
		{Method: "PUT", Path: "/api/boards/*", Name: "board", Key: auth.Edit, JSON: s.boards.Put},
		{Method: "DELETE", Path: "/api/boards/*", Name: "board", Key: auth.Edit, JSON: s.boards.Delete},

		{Method: "GET", Path: "/api/annotations", Name: "annotations", Key: auth.Read, Restricted: true, JSON: s.annotations.List},
		{Method: "POST", Path: "/api/annotations", Name: "annotations", Key: auth.Edit, MaxBody: small, JSON: s.annotations.Create},
		{Method: "PUT", Path: "/api/annotations/*", Name: "annotation", Key: auth.Edit, MaxBody: small, JSON: s.annotations.Put},
		{Method: "DELETE", Path: "/api/annotations/*", Name: "annotation", Key: auth.Edit, JSON: s.annotations.Delete},

		// Public links of boards. The link replaces the key; see shared.go.
		{Method: "GET", Path: "/shared", Name: "shared_page", Key: auth.Open, HTTP: s.getSharedPage},
		{Method: "GET", Path: "/api/shared", Name: "shared_board", Key: auth.Open, HTTP: s.getSharedBoard},
		{Method: "GET", Path: "/api/shared/result", Name: "shared_result", Key: auth.Open, HTTP: s.getSharedResult},

		// Alerts. The leader knows their latest values.
		{Method: "GET", Path: "/api/alerts", Name: "alerts", Key: auth.Read, Node: leaderNode, JSON: s.alerts.List},
		{Method: "POST", Path: "/api/alerts/*/preview", Name: "alert_preview", Key: auth.Read, MaxBody: small, RunsQueries: true, JSON: s.alerts.Preview},
		{Method: "GET", Path: "/api/alerts/*", Name: "alert", Key: auth.Read, Node: leaderNode, JSON: s.alerts.Get},
		{Method: "PUT", Path: "/api/alerts/*", Name: "alert", Key: auth.Edit, MaxBody: small, JSON: s.alerts.Put},
		{Method: "DELETE", Path: "/api/alerts/*", Name: "alert", Key: auth.Edit, JSON: s.alerts.Delete},
		{Method: "GET", Path: "/api/channels", Name: "channels", Key: auth.Edit, JSON: s.alerts.ListChannels},
		{Method: "POST", Path: "/api/channels/*/test", Name: "channel_test", Key: auth.Admin, Node: leaderNode, JSON: s.alerts.TestChannel},
		{Method: "PUT", Path: "/api/channels/*", Name: "channel", Key: auth.Admin, MaxBody: small, JSON: s.alerts.PutChannel},
		{Method: "DELETE", Path: "/api/channels/*", Name: "channel", Key: auth.Admin, JSON: s.alerts.DeleteChannel},

		// Feature flags and experiments. Any node evaluates them.
		{Method: "GET", Path: "/api/flags", Name: "flags", Key: auth.Read, JSON: s.flags.List},
		{Method: "POST", Path: "/api/flags/*/undo", Name: "flag_undo", Key: auth.Edit, MaxBody: small, JSON: s.flags.Undo},
		{Method: "GET", Path: "/api/flags/*/check", Name: "flag_check", Key: auth.Read, JSON: s.flags.Check},
		{Method: "GET", Path: "/api/flags/*", Name: "flag", Key: auth.Read, JSON: s.flags.Get},
		{Method: "PUT", Path: "/api/flags/*", Name: "flag", Key: auth.Edit, JSON: s.flags.Put},
		{Method: "DELETE", Path: "/api/flags/*", Name: "flag", Key: auth.Edit, JSON: s.flags.Delete},
		{Method: "POST", Path: "/api/experiments/plan", Name: "experiment_plan", Key: auth.Read, MaxBody: small, RunsQueries: true, JSON: s.flags.Plan},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags", Name: "evaluate_flags", Key: auth.Write, AnyOrigin: true, MaxBody: small, Node: thisNode, HTTP: s.postEvaluateFlags},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags/*", Name: "evaluate_flag", Key: auth.Write, AnyOrigin: true, MaxBody: small, Node: thisNode, HTTP: s.postEvaluateFlag},
		{Method: "GET", Path: flagStreamPath, Name: "live_flags", Key: auth.Write, AnyOrigin: true, Node: thisNode, HTTP: s.getFlagChanges},
		{Method: "GET", Path: "/growthbook/api/features/*", Name: "growthbook_features", Key: auth.Read, HTTP: s.getGrowthBookFeatures},
		{Method: "POST", Path: "/growthbook/api/eval/*", Name: "growthbook_eval", Key: auth.Open, AnyOrigin: true, MaxBody: small, Node: thisNode, HTTP: s.postGrowthBookEval},
		{Method: "GET", Path: "/growthbook/sub/*", Name: "growthbook_stream", Key: auth.Open, AnyOrigin: true, Node: thisNode, HTTP: s.getGrowthBookStream},

		// Metrics that users define.
		{Method: "GET", Path: "/api/metrics", Name: "business_metrics", Key: auth.Read, JSON: s.userMetrics.List},
		{Method: "GET", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Read, RunsQueries: true, JSON: s.userMetrics.Get},
		{Method: "PUT", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Edit, MaxBody: small, JSON: s.userMetrics.Put},
		{Method: "DELETE", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Edit, JSON: s.userMetrics.Delete},
		{Method: "GET", Path: "/api/live/metrics", Name: "live_metrics", Key: auth.Read, HTTP: s.getLiveMetrics},
		{Method: "GET", Path: "/metrics/business", Name: "business_prometheus", Key: auth.Read, HTTP: s.getBusinessMetrics},
		// Destinations. The leader sends to them.
		{Method: "GET", Path: "/api/destinations", Name: "destinations", Key: auth.Admin, Node: leaderNode, JSON: s.forwarding.List},
		{Method: "POST", Path: "/api/destinations/*/test", Name: "destination_test", Key: auth.Admin, Node: leaderNode, JSON: s.forwarding.Test},
		{Method: "POST", Path: "/api/destinations/*/replay", Name: "destination_replay", Key: auth.Admin, MaxBody: small, Node: leaderNode, JSON: s.forwarding.Replay},
		{Method: "GET", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, Node: leaderNode, JSON: s.forwarding.Get},
		{Method: "PUT", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, MaxBody: small, JSON: s.forwarding.Put},
		{Method: "DELETE", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, JSON: s.forwarding.Delete},
		// Kafka topics. The leader reads them.
		{Method: "GET", Path: "/api/topics", Name: "topics", Key: auth.Admin, Node: leaderNode, JSON: s.topics.List},
		{Method: "PUT", Path: "/api/topics/*", Name: "topic", Key: auth.Admin, MaxBody: 2 * small, JSON: s.topics.Put},
		{Method: "DELETE", Path: "/api/topics/*", Name: "topic", Key: auth.Admin, JSON: s.topics.Delete},
		// Reports, with the addresses of their readers. The leader knows why one could not be sent. The link in a mail replaces the key; see reports.go.
		{Method: "GET", Path: "/api/reports", Name: "reports", Key: auth.Edit, Node: leaderNode, JSON: s.reports.List},
		{Method: "GET", Path: "/api/reports/*/preview", Name: "report_preview", Key: auth.Read, HTTP: s.getReportPreview},
		{Method: "POST", Path: "/api/reports/*/test", Name: "report_test", Key: auth.Edit, MaxBody: small, Node: leaderNode, JSON: s.reports.Send},
		{Method: "GET", Path: "/api/reports/*", Name: "report", Key: auth.Edit, Node: leaderNode, JSON: s.reports.Get},
		{Method: "PUT", Path: "/api/reports/*", Name: "report", Key: auth.Edit, MaxBody: small, JSON: s.reports.Put},
		{Method: "DELETE", Path: "/api/reports/*", Name: "report", Key: auth.Edit, JSON: s.reports.Delete},
		{Method: "GET", Path: reports.UnsubscribePath, Name: "unsubscribe", Key: auth.Open, HTTP: s.getUnsubscribe},
		{Method: "POST", Path: reports.UnsubscribePath, Name: "unsubscribe", Key: auth.Open, MaxBody: small, Node: leaderNode, HTTP: s.postUnsubscribe},

		// Parquet archive, exports and jobs.
		{Method: "GET", Path: "/api/raw", Name: "raw", Key: auth.Read, HTTP: s.getRaw},
		{Method: "GET", Path: icebergPath + "config", Name: "iceberg_config", Key: auth.Read, JSON: s.getIcebergConfig},
		{Method: "GET", Path: icebergPath + "namespaces", Name: "iceberg_namespaces", Key: auth.Read, JSON: s.getIcebergNamespaces},
		{Method: "GET", Path: icebergPath + "namespaces/" + icebergNamespace, Name: "iceberg_namespace", Key: auth.Read, JSON: s.getIcebergNamespace},
		{Method: "GET", Path: icebergTables, Name: "iceberg_tables", Key: auth.Read, JSON: s.getIcebergTables},
		{Method: "GET", Path: icebergTables + "/*", Name: "iceberg_table", Key: auth.Read, JSON: s.getIcebergTable},
		{Method: "GET", Path: "/api/exports", Name: "raw_exports", Key: auth.Read, JSON: s.exporting((*exports.Exports).List)},
		{Method: "POST", Path: "/api/exports", Name: "raw_exports", Key: auth.Admin, JSON: s.exporting((*exports.Exports).Create)},
		{Method: "POST", Path: "/api/exports/*/cancel", Name: "raw_export_cancel", Key: auth.Admin, JSON: s.exporting((*exports.Exports).Cancel)},
		{Method: "GET", Path: "/api/exports/*", Name: "raw_export", Key: auth.Read, JSON: s.exporting((*exports.Exports).Get)},
		{Method: "DELETE", Path: "/api/exports/*", Name: "raw_export", Key: auth.Admin, JSON: s.exporting((*exports.Exports).Remove)},
		{Method: "GET", Path: "/api/jobs", Name: "jobs", Key: auth.Read, JSON: s.jobs.List},
		{Method: "GET", Path: "/api/jobs/*", Name: "job", Key: auth.Read, JSON: s.jobs.Get},
		{Method: "PUT", Path: "/api/jobs/*", Name: "job", Key: auth.Admin, JSON: s.jobs.Put},
		{Method: "DELETE", Path: "/api/jobs/*", Name: "job", Key: auth.Admin, JSON: s.jobs.Cancel},

		// Keys and sessions.
		{Method: "GET", Path: "/api/sources", Name: "sources", Key: auth.Read, Node: thisNode, HTTP: s.getSources},
		{Method: "GET", Path: "/api/keys", Name: "keys", Key: auth.Admin, HTTP: s.listKeys},
		{Method: "POST", Path: "/api/keys", Name: "keys", Key: auth.Admin, MaxBody: small, HTTP: s.postKey},
		{Method: "DELETE", Path: "/api/keys/*", Name: "key", Key: auth.Admin, HTTP: s.deleteKey},
		{Method: "GET", Path: "/api/session", Name: "session", Key: auth.Open, HTTP: s.getSession},
		{Method: "POST", Path: "/api/session", Name: "session", Key: auth.Open, MaxBody: small, HTTP: s.postSession},
		{Method: "DELETE", Path: "/api/session", Name: "session", Key: auth.Open, HTTP: s.deleteSession},
		{Method: "GET", Path: "/api/session/provider", Name: "session_provider", Key: auth.Open, HTTP: s.getProvider},
		{Method: "GET", Path: callbackPath, Name: "session_callback", Key: auth.Open, Node: leaderNode, HTTP: s.getCallback},
		{Method: "POST", Path: "/api/session/passkey", Name: "session_passkey", Key: auth.Open, MaxBody: small, HTTP: s.postPasskey},
		{Method: "POST", Path: "/api/session/invitation", Name: "session_invitation", Key: auth.Open, MaxBody: small, HTTP: s.postInvitation},

		// Members, and what each of them can change about their own account.
		{Method: "GET", Path: "/api/members", Name: "members", Key: auth.Admin, JSON: s.members.List},
		{Method: "POST", Path: "/api/members/*/reset", Name: "member_reset", Key: auth.Admin, MaxBody: small, JSON: s.members.Reset},
		{Method: "PUT", Path: "/api/members/*", Name: "member", Key: auth.Admin, MaxBody: small, JSON: s.members.Put},
		{Method: "DELETE", Path: "/api/members/*", Name: "member", Key: auth.Admin, JSON: s.members.Delete},
		{Method: "GET", Path: "/api/projects", Name: "projects", Key: auth.Open, HTTP: s.getProjects},
		{Method: "PUT", Path: "/api/projects/*", Name: "project", Key: auth.Admin, MaxBody: small, JSON: s.putProject},
		{Method: "DELETE", Path: "/api/projects/*", Name: "project", Key: auth.Admin, JSON: s.deleteProject},
		{Method: "PUT", Path: "/api/roles/*", Name: "role", Key: auth.Admin, MaxBody: small, JSON: s.members.PutRole},
		{Method: "DELETE", Path: "/api/roles/*", Name: "role", Key: auth.Admin, JSON: s.members.DeleteRole},
		{Method: "POST", Path: "/api/invitations", Name: "invitations", Key: auth.Admin, MaxBody: small, JSON: s.members.Invite},
		{Method: "DELETE", Path: "/api/invitations/*", Name: "invitation", Key: auth.Admin, JSON: s.members.Revoke},
		{Method: "GET", Path: "/api/account", Name: "account", Key: auth.Read, Restricted: true, JSON: s.members.Account},
		{Method: "PUT", Path: "/api/account", Name: "account", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.PutAccount},
		{Method: "POST", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.StartTwoFactor},
		{Method: "PUT", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.ConfirmTwoFactor},
		{Method: "DELETE", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.StopTwoFactor},
		{Method: "POST", Path: "/api/account/passkeys", Name: "passkeys", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.StartPasskey},
		{Method: "PUT", Path: "/api/account/passkeys", Name: "passkeys", Key: auth.Read, Restricted: true, Node: leaderNode, MaxBody: small, JSON: s.members.AddPasskey},
		{Method: "DELETE", Path: "/api/account/passkeys/*", Name: "passkey", Key: auth.Read, Restricted: true, Node: leaderNode, JSON: s.members.DeletePasskey},
		{Method: "DELETE", Path: "/api/account/sessions/*", Name: "account_session", Key: auth.Read, Restricted: true, Node: leaderNode, JSON: s.members.EndSession},

		{Method: "GET", Path: "/api/audit", Name: "audit", Key: auth.Admin, HTTP: s.getAudit},

		// Cluster. A node that joins has a token, or an admin key; the handler checks them.
		{Method: "GET", Path: "/api/cluster", Name: "cluster", Key: auth.Read, Node: thisNode, BeforeReady: true, JSON: s.membersAPI.Get},
		{Method: "POST", Path: "/api/cluster/join", Name: "cluster_join", Key: auth.Open, Node: leaderNode, HTTP: s.postJoin},
		{Method: "POST", Path: "/api/cluster/verify", Name: "cluster_verify", Key: auth.Admin, JSON: s.membersAPI.Verify},
		{Method: "POST", Path: "/api/cluster/token", Name: "cluster_token", Key: auth.Admin, JSON: s.membersAPI.Token},
		{Method: "POST", Path: "/api/cluster/transfer", Name: "cluster_transfer", Key: auth.Admin, JSON: s.membersAPI.Transfer},
		{Method: "POST", Path: "/api/cluster/nodes/*/promote", Name: "node_promote", Key: auth.Admin, JSON: s.membersAPI.Promote},
		{Method: "POST", Path: "/api/cluster/nodes/*/demote", Name: "node_demote", Key: auth.Admin, JSON: s.membersAPI.Demote},
		{Method: "DELETE", Path: "/api/cluster/nodes/*", Name: "node", Key: auth.Admin, JSON: s.membersAPI.Remove},

		// Administration of this node.
		{Method: "GET", Path: "/api/admin/doctor", Name: "doctor", Key: auth.Admin, Node: thisNode, BeforeReady: true, HTTP: s.getDoctor},
		{Method: "GET", Path: "/api/admin/pprof/*", Name: "pprof", Key: auth.Admin, Node: thisNode, BeforeReady: true, HTTP: s.getPprof},
		{Method: "POST", Path: "/api/admin/flush", Name: "flush", Key: auth.Admin, Node: thisNode, HTTP: s.postFlush},
		{Method: "POST", Path: "/api/admin/compact", Name: "compact", Key: auth.Admin, Node: thisNode, HTTP: s.postCompact},
		{Method: "POST", Path: "/api/admin/verify", Name: "verify", Key: auth.Admin, Node: thisNode, MaxBody: small, HTTP: s.postVerify},
		{Method: "POST", Path: "/api/admin/backup", Name: "backup", Key: auth.Admin, Node: thisNode, MaxBody: small, HTTP: s.postBackup},
		{Method: "POST", Path: "/api/admin/replay", Name: "replay", Key: auth.Admin, JSON: s.replay.Events},
		{Method: "POST", Path: "/api/admin/replay/persons", Name: "replay_persons", Key: auth.Admin, JSON: s.replay.Persons},
		{Method: "POST", Path: "/api/admin/replay/governance", Name: "replay_governance", Key: auth.Admin, JSON: s.replay.Governance},

		// Monitoring and description.
		{Method: "GET", Path: "/metrics", Name: "metrics", Key: auth.Read, Node: thisNode, BeforeReady: true, HTTP: s.getMetrics},
		{Method: "GET", Path: "/healthz", Name: "health", Key: auth.Open, HTTP: s.getHealth},
		{Method: "GET", Path: "/readyz", Name: "ready", Key: auth.Open, HTTP: s.getReady},
		{Method: "GET", Path: "/openapi.yaml", Name: "openapi", Key: auth.Open, HTTP: s.getOpenAPI},
		{Method: "GET", Path: "/", Name: "root", Key: auth.Open, HTTP: s.getRoot},
	}
	for _, path := range web.Paths() {
		table = append(table, route{Method: "GET", Path: path, Name: path[1:], Key: auth.Open, HTTP: serveDashboardFile(path)})
	}
	table = append(table, route{Method: "GET", Path: web.ChunkPath + "*", Name: "ui/chunks", Key: auth.Open, Param: eventName, HTTP: getDashboardChunk})
	return append(table, s.scriptRoutes()...)
}

// scriptRoutes serve the SDK for websites.
func (s *Server) scriptRoutes() []route {
	script := s.opts.Script
	if script == nil {
		return nil
	}
	serve := func(ctx *fasthttp.RequestCtx, to target) error { return script.Serve(ctx, to.param) }
	return []route{
		{Method: "GET", Path: script.Path(), Name: "script", Key: auth.Open, HTTP: serve},
		{Method: "GET", Path: script.Pattern(), Name: "script_by_hash", Key: auth.Open, Param: eventName, HTTP: serve},
	}
}

func getDashboardChunk(ctx *fasthttp.RequestCtx, to target) error {
	if !web.Serve(ctx, web.ChunkPath+to.param) {
		return fail(fasthttp.StatusNotFound, "not_found", "the dashboard has no file %q; reload the page", quoted(to.param))
	}
	return nil
}

func serveDashboardFile(path string) func(*fasthttp.RequestCtx, target) error {
	return func(ctx *fasthttp.RequestCtx, _ target) error {
		web.Serve(ctx, path)
		return nil
	}
}
