package engines

import (
	"errors"
	"fmt"

	"spoor/engine/query/sqlgen"
)

// The document with the Setting of a project.
const (
	SettingKind = "engine"
	SettingName = "queries"
)

// Native is the name of the engine of the server.
const Native = "spoor"

// maxAgeDays bounds Setting.OlderThanDays.
const maxAgeDays = 36_500

// Setting says which queries go to another engine: those beyond one of the limits. 0 is no limit.
type Setting struct {
	Engine string `json:"engine"`
	// OlderThanDays is about the beginning of the time range.
	OlderThanDays int `json:"older_than_days,omitzero"`
	// MoreThanEvents is about the events with the names in the query, on the days that it reads.
	MoreThanEvents int64 `json:"more_than_events,omitzero"`
}

// Check returns an error if the setting is not valid.
func (s *Setting) Check() error {
	d := sqlgen.Dialect(s.Engine)
	switch {
	case s.OlderThanDays < 0 || s.OlderThanDays > maxAgeDays || s.MoreThanEvents < 0:
		return fmt.Errorf("the age must be 1 to %d days, and the number of events positive", maxAgeDays)
	case s.Engine == Native:
		return nil
	case d != sqlgen.DuckDB && d != sqlgen.ClickHouse:
		return fmt.Errorf("unknown engine %.40q; use duckdb, clickhouse or spoor", s.Engine)
	case s.OlderThanDays == 0 && s.MoreThanEvents == 0:
		return errors.New("give an age, a number of events, or both, beyond which queries go to the engine")
	}
	return nil
}
