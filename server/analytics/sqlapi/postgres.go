package sqlapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"spoor/engine/query/sql"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/postgres"
)

const (
	// maxPostgresConns is how many clients of PostgreSQL can be connected. Pools of BI tools keep some open.
	maxPostgresConns = 200
	sqlAction        = "sql.run"
)

// ServePostgres serves clients of PostgreSQL until Shutdown. They sign in with a read key as the password. The database is the
// name of the project, and any other name stands for the default one, for which project returns nil.
func (a *API) ServePostgres(ln net.Listener, project func(name string) *API) error {
	signIn := func(database, _, password string, from netip.Addr) (postgres.Database, error) {
		return cmp.Or(project(database), a).openDatabase(password, from)
	}
	door, err := postgres.New(postgres.Options{TLS: a.env.HTTP.TLS, Now: a.env.Now, SignIn: signIn, Logger: a.env.Log})
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	stop := context.AfterFunc(a.env.HTTP.Accepting(), func() {
		_ = ln.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = door.Shutdown(ctx)
	})
	defer stop()
	if err := door.Serve(netutil.LimitListener(&patientListener{ln, a.env.HTTP.WriteTimeout}, maxPostgresConns)); err != nil && a.env.HTTP.Accepting().Err() == nil {
		return fmt.Errorf("serve PostgreSQL at %s: %w", ln.Addr(), err)
	}
	return nil
}

// patientListener gives clients a time to read each part of a result.
type patientListener struct {
	net.Listener
	timeout time.Duration
}

type patientConn struct {
	net.Conn
	timeout time.Duration
}

func (l *patientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err //nolint:wrapcheck // the caller looks for net.ErrClosed
	}
	return &patientConn{conn, l.timeout}, nil
}

func (c *patientConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err //nolint:wrapcheck // as net.Conn does
	}
	return c.Conn.Write(b) //nolint:wrapcheck // as net.Conn does
}

// openDatabase checks the password of a client of PostgreSQL.
func (a *API) openDatabase(password string, from netip.Addr) (postgres.Database, error) {
	key, verdict := a.env.HTTP.Keys.Admit(auth.Read, []byte(password))
	switch {
	case verdict == auth.Denied:
		return nil, errors.New("this is a write key; the password must be a read key")
	case verdict == auth.Missing || verdict == auth.Unknown:
		return nil, errors.New("the password must be a read key of this server; create one with spoor key create or in the dashboard")
	case key == nil && !from.IsLoopback():
		return nil, errors.New("without keys, only programs on the server's machine can read; create a key")
	}
	who := &httpd.Caller{Key: key, Address: from}
	if a.env.HTTP.CheckRate(key, from) != nil {
		return nil, errors.New("too many connections with this key; try again later")
	}
	return &database{API: a, who: who}, nil
}

// database is the default project or another one, as a client of PostgreSQL sees it.
type database struct {
	*API
	who *httpd.Caller
}

func (d *database) isAllowed() bool { return d.env.HTTP.Keys.Holds(d.who.Key) }

// OnRevoke implements postgres.Database. Access also ends with the project.
func (d *database) OnRevoke(end func()) (stop func()) {
	allowed, unwatch := d.env.HTTP.WhileAllowed(d.env.HTTP.Context(), d.isAllowed)
	keep := context.AfterFunc(allowed, end)
	return func() {
		keep()
		unwatch()
	}
}

// Run implements postgres.Database. The time limit of queries is for the first row: clients may read many.
func (d *database) Run(ctx context.Context, statement sql.Statement, readsData bool, use func(row []any) error) (err error) {
	if !d.isAllowed() {
		return httpd.ErrRevoked
	}
	a := d.API
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(a.env.HTTP.QueryTimeout, func() { cancel(context.DeadlineExceeded) })
	defer limit.Stop()
	turn, err := a.env.HTTP.StartQuery(ctx, d.who.Client())
	if err != nil {
		return err
	}
	if a.env.HTTP.Audit != nil && readsData {
		defer func() { a.env.HTTP.Audit.Add(d.record(err)) }()
	}
	isFirst := true
	err = turn.Run(ctx, func(ctx context.Context) error {
		return a.runner.SQL.Stream(ctx, statement, func(row []any) error {
			if isFirst {
				isFirst = false
				limit.Stop()
			}
			return use(row)
		})
	})
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// record returns what the audit log says of a statement.
func (d *database) record(err error) audit.Record {
	r := audit.Record{Action: sqlAction, Actor: d.who.Actor(), Address: d.who.Address.String(), Outcome: audit.OK}
	if r.Actor.Kind == audit.Unknown {
		r.Actor.Kind = audit.Local
	}
	if err != nil {
		r.Outcome = audit.Failed
	}
	return r
}

// Tables implements postgres.Database.
func (d *database) Tables() ([]postgres.Table, error) {
	fields, err := d.runner.Fields()
	if err != nil {
		return nil, err
	}
	var tables []postgres.Table
	for _, t := range sql.Tables() {
		table := postgres.Table{Name: t.Name, About: t.About}
		for _, c := range t.Columns {
			table.Columns = append(table.Columns, postgres.Stored(c))
		}
		tables = append(tables, table)
	}
	for _, f := range fields {
		if trait, isTrait := strings.CutPrefix(f.Field, "user."); isTrait {
			addColumn(&tables[1], postgres.Property(trait, f.Kinds))
		}
		addColumn(&tables[0], postgres.Property(strings.TrimPrefix(f.Field, "properties."), f.Kinds))
	}
	return append(tables, d.views()...), nil
}

func addColumn(to *postgres.Table, c postgres.Column) {
	isKnown := slices.ContainsFunc(to.Columns, func(known postgres.Column) bool { return strings.EqualFold(known.Name, c.Name) })
	if !isKnown {
		to.Columns = append(to.Columns, c)
	}
}

// views returns the saved queries that can be written as SQL, as tables.
func (d *database) views() (views []postgres.Table) {
	for _, q := range d.saved.All() {
		if text, err := d.translate(q.Query); err == nil {
			views = append(views, postgres.Table{Name: q.Name, About: cmp.Or(q.Description, q.Query), Query: text})
		}
	}
	return views
}
