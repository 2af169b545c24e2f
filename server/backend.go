package server

import (
	"spoor/server/analytics/alerts"
	"spoor/server/analytics/boards"
	"spoor/server/analytics/features"
	"spoor/server/analytics/flags"
	"spoor/server/analytics/metrics"
	"spoor/server/core/audit"
	"spoor/server/delivery/feed"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/replay"
)

// Backend holds the parts of a node that the handlers use. Each handler names the methods that it
// needs, so that a test can replace one part and keep the others.
type Backend struct {
	Events      ingest.Log
	Persons     Persons
	Documents   Documents
	Queries     Queries
	SQL         SQL
	QueryEditor QueryEditor
	Exporter    Exporter

	Governance governance.Store
	Erasure    governance.ErasureStore
	Boards     boards.Store
	Feed       feed.Store
	Alerts     alerts.Store
	Metrics    metrics.Store
	Features   features.Store
	Flags      flags.Persons
	Replay     replay.Log

	Status      NodeStatus
	Storage     Storage
	Audit       audit.Store // nil: there is no audit log
	Maintenance Maintenance
	Checks      Checks
}
