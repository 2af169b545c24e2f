package query

import (
	"spoor/engine/query/kinds"
	"spoor/engine/query/kinds/attribution"
	"spoor/engine/query/kinds/events"
	"spoor/engine/query/kinds/experiment"
	"spoor/engine/query/kinds/funnel"
	"spoor/engine/query/kinds/histogram"
	"spoor/engine/query/kinds/lifecycle"
	"spoor/engine/query/kinds/paths"
	"spoor/engine/query/kinds/retention"
	"spoor/engine/query/kinds/sessions"
	"spoor/engine/query/kinds/stickiness"
	"spoor/engine/query/kinds/top"
	"spoor/engine/query/kinds/trend"
	"spoor/engine/query/kinds/users"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// kindsOf has every kind of query.
var kindsOf = map[parser.Kind]kinds.Kind{
	parser.KindFunnel:      funnel.Kind,
	parser.KindTrend:       trend.Kind,
	parser.KindRetention:   retention.Kind,
	parser.KindSessions:    sessions.Kind,
	parser.KindPaths:       paths.Kind,
	parser.KindAttribution: attribution.Kind,
	parser.KindExperiment:  experiment.Kind,
	parser.KindTop:         top.Kind,
	parser.KindEvents:      events.Kind,
	parser.KindUsers:       users.Kind,
	parser.KindLifecycle:   lifecycle.Kind,
	parser.KindStickiness:  stickiness.Kind,
	parser.KindHistogram:   histogram.Kind,
}

// The results and their parts, under names that spare callers an import for each kind.
type (
	FunnelGroup       = funnel.Group
	FunnelPoint       = funnel.Point
	PreviousFunnel    = funnel.Previous
	FunnelResult      = funnel.Result
	FunnelStep        = funnel.Step
	TimeToConvert     = funnel.TimeToConvert
	TrendPoint        = trend.Point
	TrendResult       = trend.Result
	TrendSeries       = trend.Series
	RetentionCohort   = retention.Cohort
	RetentionGroup    = retention.Group
	PreviousRetention = retention.Previous
	RetentionResult   = retention.Result
	SessionsGroup     = sessions.Group
	SessionsPoint     = sessions.Point
	PreviousSessions  = sessions.Previous
	SessionsResult    = sessions.Result
	SessionsTotals    = sessions.SessionsTotals
	PathDropOff       = paths.DropOff
	PathsGroup        = paths.Group
	PathLink          = paths.Link
	PathsTotals       = paths.PathsTotals
	PathsResult       = paths.Result
	ChannelCosts      = attribution.ChannelCosts
	AttributionResult = attribution.Result
	Touchpoint        = attribution.Touchpoint
	Response          = experiment.Response
	ExperimentResult  = experiment.Result
	TopResult         = top.Result
	TopValue          = top.Value
	EventsResult      = events.Result
	UsersResult       = users.Result
	LifecycleGroup    = lifecycle.Group
	LifecyclePoint    = lifecycle.Point
	LifecycleResult   = lifecycle.Result
	StickinessDay     = stickiness.Day
	StickinessGroup   = stickiness.Group
	StickinessResult  = stickiness.Result
	HistogramBucket   = histogram.Bucket
	HistogramResult   = histogram.Result
)

// What all kinds share.
type (
	Result     = result.Result
	Common     = result.Common
	Stats      = result.Stats
	AsOf       = result.AsOf
	TimeRange  = result.TimeRange
	ResultCell = result.Cell
	Error      = result.Error
	Store      = source.Store
	Limits     = source.Limits
	Saved      = source.Saved
)

// Codes of errors, and the kind of the documents that hold saved queries.
const (
	ErrTooMuch    = result.ErrTooMuch
	ErrSmallGroup = result.ErrSmallGroup
	ErrHidden     = result.ErrHidden
	QueryDocument = source.QueryDocument
)

// CommonOf returns the part that every result has.
func CommonOf(r Result) *Common { return result.CommonOf(r) }
