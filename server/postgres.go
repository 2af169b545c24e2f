package server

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

	"spoor/engine/query"
	"spoor/engine/query/sql"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/postgres"
)

const (
	// maxPostgresConns is how many clients of PostgreSQL can be connected. Pools of BI tools keep some open.
	maxPostgresConns = 200
	sqlAction        = "sql.run"
)

// ServePostgres serves clients of PostgreSQL until Shutdown. They sign in with a read key as the password. The database is the
// name of the project, and any other name stands for the default one.
func (s *Server) ServePostgres(ln net.Listener) error {
	door, err := postgres.New(postgres.Options{TLS: s.opts.TLS, Now: s.opts.Now, SignIn: s.openDatabase, Logger: s.log})
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	stop := context.AfterFunc(s.accepting, func() {
		_ = ln.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = door.Shutdown(ctx)
	})
	defer stop()
	if err := door.Serve(netutil.LimitListener(&patientListener{ln, s.opts.WriteTimeout}, maxPostgresConns)); err != nil && s.accepting.Err() == nil {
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
func (s *Server) openDatabase(name, _, password string, from netip.Addr) (postgres.Database, error) {
	if s.opts.Projects != nil {
		if project := s.opts.Projects.Find(name); project != nil {
			return project.openDatabase(name, "", password, from)
		}
	}
	key, verdict := s.opts.Keys.Admit(auth.Read, []byte(password))
	switch {
	case verdict == auth.Denied:
		return nil, errors.New("this is a write key; the password must be a read key")
	case verdict == auth.Missing || verdict == auth.Unknown:
		return nil, errors.New("the password must be a read key of this server; create one with spoor key create or in the dashboard")
	case key == nil && !from.IsLoopback():
		return nil, errors.New("without keys, only programs on the server's machine can read; create a key")
	}
	who := &caller{key: key, address: from}
	if s.rates.Wait(key, from, s.opts.Elapsed()) > 0 {
		return nil, errors.New("too many connections with this key; try again later")
	}
	s.rates.Spend(key, from, 1, s.opts.Elapsed())
	return &database{server: s, who: who}, nil
}

// database is the default project or another one, as a client of PostgreSQL sees it.
type database struct {
	server *Server
	who    *caller
}

// Run implements postgres.Database. The time limit of queries is for the first row: clients may read many.
func (d *database) Run(ctx context.Context, statement sql.Statement, readsData bool, use func(row []any) error) (err error) {
	s := d.server
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(s.opts.QueryTimeout, func() { cancel(context.DeadlineExceeded) })
	defer limit.Stop()
	done, err := s.admission.StartQuery(ctx, d.who.id())
	if err != nil {
		return err
	}
	defer done()
	s.metrics.queries.Inc()
	if s.audit != nil && readsData {
		defer func() { s.audit.Add(d.record(err)) }()
	}
	isFirst := true
	err = s.back.SQL.Stream(ctx, statement, func(row []any) error {
		if isFirst {
			isFirst = false
			limit.Stop()
		}
		return use(row)
	})
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// record returns what the audit log says of a statement.
func (d *database) record(err error) audit.Record {
	r := audit.Record{Action: sqlAction, Actor: d.who.actor(), Address: d.who.address.String(), Outcome: audit.OK}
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
	fields, err := d.server.back.QueryEditor.Fields()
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
	for _, doc := range d.server.back.Documents.Documents(query.QueryDocument) {
		q, err := readSavedQuery(doc)
		if err != nil {
			continue
		}
		if text, err := d.server.back.SQL.TranslateQuery(q.Query); err == nil {
			views = append(views, postgres.Table{Name: q.Name, About: cmp.Or(q.Description, q.Query), Query: text})
		}
	}
	return views
}
