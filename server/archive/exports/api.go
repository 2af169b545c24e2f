package exports

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"spoor/server/archive"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// Status is an export and its progress.
type Status struct {
	Name  string `json:"name"`
	Index uint64 `json:"index"` // log index of its last change
	Definition
	EventNames []string `json:"eventNames,omitempty"` // event names; empty means all
	// Progress is running, waiting (for the next period), done, canceled, removing or failed (and
	// retrying).
	Progress string `json:"progress"`
	// As known to the leader:
	Done    int    `json:"done"`           // number of completed periods
	Due     int    `json:"due"`            // number of periods that have ended
	Events  int64  `json:"events"`         // in the files
	Bytes   int64  `json:"bytes"`          // of the files
	Last    string `json:"last,omitempty"` // latest completed period
	Erasing bool   `json:"erasing"`        // whether deletions are pending in its files
	Error   string `json:"error,omitempty"`
}

// Register adds the feature to a server. x is nil if it has no archive; the definitions that a rebuild restores then wait for one.
func Register(env *platform.Env, x *Exports) {
	docstore.Open(env.Documents, &spec)
	routes := []httpd.Route{
		{Method: "GET", Path: "/api/exports", Name: "raw_exports", Key: auth.Read, JSON: x.List},
		{Method: "POST", Path: "/api/exports", Name: "raw_exports", Key: auth.Admin, Audit: "export.create", JSON: x.Create},
		{Method: "POST", Path: "/api/exports/*/cancel", Name: "raw_export_cancel", Key: auth.Admin, Versioned: true, Audit: "export.cancel", JSON: x.Cancel},
		{Method: "GET", Path: "/api/exports/*", Name: "raw_export", Key: auth.Read, JSON: x.Get},
		{Method: "DELETE", Path: "/api/exports/*", Name: "raw_export", Key: auth.Admin, Versioned: true, Audit: "export.delete", JSON: x.Remove},
	}
	for i := range routes {
		if x == nil {
			routes[i].JSON = func(*api.Request) (any, error) { return nil, archive.ErrNone(http.StatusConflict) }
		}
	}
	env.HTTP.Add(routes)
}

// definition reads a document.
func (x *Exports) definition(name string) (d Definition, index uint64, err error) {
	index = x.definitions.Version(name)
	found, err := x.definitions.Get(name)
	return *cmp.Or(found, &d), index, err
}

// List returns all exports, sorted by name.
func (x *Exports) List(*api.Request) (any, error) {
	list := []Status{}
	for _, doc := range x.definitions.AllStored() {
		s, err := x.status(doc.Name)
		if err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	return map[string][]Status{"exports": list}, nil
}

// Get returns an export.
func (x *Exports) Get(c *api.Request) (any, error) {
	c.Version = new(x.definitions.Version(c.Name))
	return x.status(c.Name)
}

// create is the body of a request to create an export.
type create struct {
	Name string `json:"name"`
	Definition
}

// Create starts an export, or a schedule of exports. Repeating a request has no effect.
func (x *Exports) Create(c *api.Request) (any, error) {
	var r create
	if err := api.Decode(c.Body, &r, "bad_export", `the body must be an export, for example {"name":"may","from":"2026-05-01","to":"2026-06-01","format":"parquet"}`); err != nil {
		return nil, err
	}
	if err := checkName(r.Name); err != nil {
		return nil, err
	}
	d := &r.Definition
	if d.State != "" {
		return nil, bad("state cannot be set here; use POST /api/exports/%s/cancel", r.Name)
	}
	if d.Format == "" {
		d.Format = "ndjson"
	}
	old, _, err := x.definition(r.Name)
	there := err == nil
	if err := x.complete(d, &old, c.Now); err != nil {
		return nil, err
	}
	p, err := planOf(d)
	if err != nil {
		return nil, err
	}
	first := period{from: p.from, to: p.from.Add(time.Second)}
	spec := p.spec(&first)
	spec.Limit = 1
	// validates the condition
	if err := x.store.Export(c.Reading, spec, func([]byte) error { return nil }); err != nil {
		return nil, err
	}
	if there {
		if !same(&old, d) {
			return nil, api.Fail(http.StatusConflict, "name_taken",
				"there is another export named %.100q; choose another name, or remove it first, including its files",
				r.Name)
		}
		if old.State == "" {
			return x.status(r.Name)
		}
	} else if x.definitions.Len() >= MaxExports {
		return nil, api.Fail(http.StatusConflict, "too_many_exports", "there are already %d exports; remove one first",
			MaxExports)
	}
	if c.Index, err = x.definitions.Put(c.Context, r.Name, d); err != nil {
		return nil, err
	}
	x.wake()
	return x.status(r.Name)
}

// complete sets missing times. A repeated request gets the times of the first one.
func (x *Exports) complete(d, old *Definition, now time.Time) error {
	if d.From == "" {
		if d.From = old.From; d.From == "" {
			first, err := x.firstDay(now)
			if err != nil {
				return err
			}
			d.From = first.Format(time.DateOnly)
		}
	}
	if d.To == "" && d.Every == "" {
		if d.To = old.To; d.To == "" {
			d.To = now.UTC().Truncate(time.Second).Format(time.RFC3339)
		}
	}
	return nil
}

func same(a, b *Definition) bool {
	return a.From == b.From && a.To == b.To && a.Every == b.Every && a.Window == b.Window && a.Delay == b.Delay &&
		a.Late == b.Late && a.Format == b.Format && a.Where == b.Where &&
		slices.Equal(a.Events, b.Events) && slices.Equal(a.Columns, b.Columns)
}

// Cancel stops an export and keeps its files.
func (x *Exports) Cancel(c *api.Request) (any, error) { return x.become(c, StateCanceled) }

// Remove stops an export and deletes its files.
func (x *Exports) Remove(c *api.Request) (any, error) { return x.become(c, stateRemoved) }

func (x *Exports) become(c *api.Request, state string) (any, error) {
	_, err := x.definitions.Save(c, func(*Definition) (*Definition, error) {
		d, err := x.definitions.Get(c.Name)
		if err == nil && d.State != stateRemoved {
			d.State = state
		}
		return d, err
	})
	if err != nil {
		return nil, err
	}
	x.wake()
	return x.status(c.Name)
}

func (x *Exports) status(name string) (s Status, err error) {
	s.Name = name
	if s.Definition, s.Index, err = x.definition(name); err != nil {
		return s, err
	}
	p, err := planOf(&s.Definition)
	if err != nil {
		return s, err
	}
	s.EventNames = s.Definition.Events
	x.mu.Lock()
	known := x.progress[name]
	x.mu.Unlock()
	now := x.opts.Now()
	p.periods(now, func(period) bool { s.Due++; return s.Due < MaxPeriods })
	s.Done = known.done
	s.Events = known.events
	s.Bytes = known.bytes
	s.Last = known.last
	erasures := x.from.DB.LastDeletion()
	s.Erasing = known.erasing || known.done > 0 && erasures != known.erasures
	s.Error = known.failed
	switch {
	case s.State == stateRemoved:
		s.Progress = "removing"
	case s.State == StateCanceled:
		s.Progress = "canceled"
	case s.Error != "":
		s.Progress = "failed"
	case s.Done < s.Due:
		s.Progress = "running"
	case p.ended(now):
		s.Progress = "done"
	default:
		s.Progress = "waiting"
	}
	return s, nil
}
