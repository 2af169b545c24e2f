// Package platform has what every feature of the product is built on.
//
// A feature is one package with a constructor that takes an Env. The constructor opens the feature's collections, and adds its
// routes, with their permissions and audit actions, and its background jobs. server/features.go calls all constructors.
// Features that need each other get each other as arguments, and call typed functions.
package platform

import (
	"errors"
	"io"
	"log/slog"
	"time"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/jobs"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
)

// Env is what a server offers to its features. There is one for each project.
type Env struct {
	HTTP      *httpd.Server
	Store     *store.Store // nil in a collector
	Documents *docstore.Store
	Tasks     *tasks.Runner
	Jobs      *jobs.Jobs // long work that users can watch and cancel

	Log    *slog.Logger
	Now    func() time.Time
	Random io.Reader

	Project      string // "" for the default one
	DashboardURL string // for links in messages; "" if it is unknown

	erasers []Eraser
	grants  []func() []api.Grant
}

// Eraser discards the copies of tracked persons' data that a feature holds outside of documents, in files or memory. It is
// called on each node after each deletion, with the log index of the latest one, until it returns nil. The error says what is
// still there.
type Eraser func(deletion uint64) error

// OnErasure adds an eraser. Only constructors may call it.
func (e *Env) OnErasure(erase Eraser) { e.erasers = append(e.erasers, erase) }

// Erase calls all erasers.
func (e *Env) Erase(deletion uint64) (err error) {
	for _, erase := range e.erasers {
		err = errors.Join(err, erase(deletion))
	}
	return err
}

// AddGrants adds a list of what members have created that gives access. Only constructors may call it.
func (e *Env) AddGrants(list func() []api.Grant) { e.grants = append(e.grants, list) }

// Grants returns the content of all such lists.
func (e *Env) Grants() (all []api.Grant) {
	for _, list := range e.grants {
		all = append(all, list()...)
	}
	return all
}

// IfLeader returns a function that writes metrics only while this node leads, for those that only the leader knows.
func (e *Env) IfLeader(write func(io.Writer)) func(io.Writer) {
	return func(out io.Writer) {
		if e.Store.Leads() {
			write(out)
		}
	}
}
