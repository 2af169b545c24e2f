package source

import "time"

// Stage is a part of the work.
type Stage struct {
	Name    string  `json:"name"`
	MS      float64 `json:"ms"`
	Rows    int64   `json:"rows,omitempty"`    // decoded in it
	Workers int     `json:"workers,omitempty"` // goroutines that shared it
}

// StageRecorder measures the stages of a query. A nil recorder does nothing.
type StageRecorder struct {
	stages []Stage
	last   time.Time
	now    func() time.Time
}

// NewStageRecorder begins the first stage.
func NewStageRecorder(now func() time.Time) *StageRecorder {
	return &StageRecorder{last: now(), now: now}
}

// Stage ends a stage, which began when the previous one ended.
func (r *StageRecorder) Stage(name string, rows int64, workers int) {
	if r == nil {
		return
	}
	t := r.now()
	r.stages = append(r.stages, Stage{Name: name, MS: inMilliseconds(t.Sub(r.last)), Rows: rows, Workers: workers})
	r.last = t
}

// Stages returns the stages that have ended.
func (r *StageRecorder) Stages() []Stage { return r.stages }

func inMilliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
