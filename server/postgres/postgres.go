// Package postgres lets programs that know PostgreSQL read the events of a store: psql, drivers, notebooks and tools for
// charts.
//
// A statement comes through the wire protocol and PostgreSQL's own parser. The translator writes it for the SQL engine of the
// store, which runs SQLite on virtual tables, and finds the type of each column, which clients want to know before the first
// row. Rows are streamed. Nothing can be written.
package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	wire "github.com/jeroenrinzema/psql-wire"
	"github.com/jeroenrinzema/psql-wire/codes"
	wireerrors "github.com/jeroenrinzema/psql-wire/errors"
	"github.com/jeroenrinzema/psql-wire/pkg/buffer"
	"github.com/jeroenrinzema/psql-wire/pkg/types"

	"spoor/engine/query/sql"
)

// version is the version of PostgreSQL whose behavior clients can expect.
const version = "16.0"

// maxStatementBytes bounds the text of a statement. Each connection has a buffer of this size.
const maxStatementBytes = 256 << 10

// Database is what a client has signed in to.
type Database interface {
	// Tables returns the tables and views.
	Tables() ([]Table, error)
	// Run passes each row of a statement to use. readsData is false if it only asks which tables there are.
	Run(ctx context.Context, s sql.Statement, readsData bool, use func(row []any) error) error
	// OnRevoke has end called as soon as the client has lost its access, unless stop was called before.
	OnRevoke(end func()) (stop func())
}

// Options configure a Server.
type Options struct {
	TLS *tls.Config // nil: connections are not encrypted
	// SignIn returns the database for a password, or an error for the client.
	SignIn func(database, user, password string, from netip.Addr) (Database, error)
	Logger *slog.Logger // default: discard
	// SignInTimeout is how long a client has to sign in. Default: 10 s.
	SignInTimeout time.Duration
	Now           func() time.Time
}

// Server serves clients of PostgreSQL.
type Server struct {
	opts Options
	wire *wire.Server

	mu       sync.Mutex
	sessions map[int32]*session // by process ID, for requests to cancel a statement
	last     int32
}

// session is a connection of a client.
type session struct {
	db             Database
	database, user string
	id, secret     int32
	status         types.ServerStatus
	unwatch        func() // ends db.OnRevoke

	mu       sync.Mutex
	settings map[string]string
	cancel   context.CancelFunc // of the running statement; nil if there is none
}

type sessionKey struct{}

func sessionOf(ctx context.Context) *session { s, _ := ctx.Value(sessionKey{}).(*session); return s }

// New returns a server. Call Serve to start it.
func New(opts Options) (*Server, error) {
	s := &Server{opts: opts, sessions: map[int32]*session{}}
	options := []wire.OptionFn{
		wire.SessionAuthStrategy(s.authenticate),
		wire.Logger(slog.New(slog.DiscardHandler)), // its messages contain statements
		wire.Version(version),
		wire.MessageBufferSize(maxStatementBytes),
		wire.BackendKeyData(func(ctx context.Context) (int32, int32) { c := sessionOf(ctx); return c.id, c.secret }),
		wire.CancelRequest(s.cancel),
		wire.CloseConn(s.closed),
		wire.TxStatus(func(ctx context.Context) types.ServerStatus { return sessionOf(ctx).status }),
		wire.GlobalParameters(wire.Parameters{
			"client_encoding": "UTF8", "server_encoding": "UTF8", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "integer_datetimes": "on",
			"TimeZone": "UTC", "standard_conforming_strings": "on", "default_transaction_read_only": "on", "in_hot_standby": "off",
		}),
	}
	if opts.TLS != nil {
		options = append(options, wire.TLSConfig(opts.TLS))
	}
	var err error
	if s.wire, err = wire.NewServer(s.prepare, options...); err != nil {
		return nil, fmt.Errorf("prepare the PostgreSQL protocol: %w", err)
	}
	return s, nil
}

// Serve serves the connections of ln until Shutdown.
func (s *Server) Serve(ln net.Listener) error {
	go func() { _, _ = parse("select 1") }() // the first client need not wait until the parser is compiled
	return s.wire.Serve(signInListener{ln, cmp.Or(s.opts.SignInTimeout, 10*time.Second), cmp.Or(s.opts.Logger, slog.New(slog.DiscardHandler))})
}

// signInListener closes connections that do not sign in, so that strangers cannot keep all of them.
type signInListener struct {
	net.Listener
	timeout time.Duration
	log     *slog.Logger
}

func (l signInListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err //nolint:wrapcheck // the caller looks for net.ErrClosed
	}
	_ = conn.SetReadDeadline(time.Now().Add(l.timeout)) // fails only if it is closed
	return clientConn{conn, l.log}, nil
}

type clientConn struct {
	net.Conn
	log *slog.Logger
}

// Close also stops a panic, so that it ends one connection instead of the server. The library starts the goroutine of a
// connection itself, and this is the only function of ours that it defers there.
func (c clientConn) Close() error {
	if p := recover(); p != nil {
		// The library's reader panics on a negative length, which is the client's mistake.
		if stack := string(debug.Stack()); !strings.Contains(stack, "buffer.(*Reader).GetBytes") {
			c.log.Error("a connection of a PostgreSQL client panicked", "panic", fmt.Sprint(p), "stack", stack)
		}
	}
	return c.Conn.Close() //nolint:wrapcheck // as net.Conn does
}

// clientAddr leads signIn to the connection, of which the library passes on only the address.
type clientAddr struct {
	net.Addr
	conn net.Conn
}

func (c clientConn) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c.Conn} }

// Shutdown cancels running statements and closes all connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	for _, c := range s.sessions {
		c.stop()
	}
	s.mu.Unlock()
	return s.wire.Shutdown(ctx)
}

// authenticate asks for the password, and tells the client why it is refused.
func (s *Server) authenticate(ctx context.Context, w *buffer.Writer, r *buffer.Reader) (context.Context, error) {
	ctx, err := wire.ClearTextPassword(s.signIn)(ctx, w, r)
	if err != nil {
		err = errors.Join(err, wire.WriteUnterminatedError(w, wireerrors.WithSeverity(err, wireerrors.LevelFatal)))
	}
	return ctx, err
}

func (s *Server) signIn(ctx context.Context, database, user, password string) (context.Context, bool, error) {
	var from netip.Addr
	client := wire.RemoteAddress(ctx).(clientAddr)
	if tcp, ok := client.Addr.(*net.TCPAddr); ok {
		from = tcp.AddrPort().Addr().Unmap()
	}
	database = cmp.Or(database, user)
	db, err := s.opts.SignIn(database, user, password, from)
	if err != nil {
		return ctx, false, failure(codes.InvalidPassword, "%s", err)
	}
	_ = client.conn.SetReadDeadline(time.Time{}) // pools keep idle connections
	c := &session{db: db, database: database, user: user, status: types.ServerIdle, settings: map[string]string{}}
	c.unwatch = db.OnRevoke(func() { // open portals end with the connection
		_ = client.conn.Close()
		c.stop()
	})
	s.mu.Lock()
	s.last++
	c.id, c.secret = s.last, newSecret()
	s.sessions[c.id] = c
	s.mu.Unlock()
	return context.WithValue(ctx, sessionKey{}, c), true, nil
}

func (s *Server) closed(ctx context.Context) error {
	if c := sessionOf(ctx); c != nil {
		c.unwatch()
		c.stop()
		s.mu.Lock()
		delete(s.sessions, c.id)
		s.mu.Unlock()
	}
	return nil
}

// cancel stops the running statement of another connection, which has told its secret to the client.
func (s *Server) cancel(_ context.Context, id, secret int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.sessions[id]; c != nil && c.secret == secret {
		c.stop()
	}
	return nil
}

func (c *session) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancel != nil {
		c.cancel()
	}
}

// start returns the context of a statement.
func (c *session) start(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	c.mu.Lock()
	c.cancel = cancel
	c.mu.Unlock()
	return ctx, cancel
}

var settings = map[string]string{
	"server_version": version, "server_version_num": "160000", "search_path": "public, saved", "timezone": "UTC", "transaction_isolation": "repeatable read",
	"default_transaction_isolation": "repeatable read", "transaction_read_only": "on", "standard_conforming_strings": "on", "client_encoding": "UTF8", "server_encoding": "UTF8",
	"datestyle": "ISO, MDY", "max_identifier_length": "63", "lc_collate": "C", "lc_ctype": "C", "bytea_output": "hex", "statement_timeout": "0", "max_index_keys": "32",
}

func (c *session) setting(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	name = strings.ToLower(name)
	if value, ok := c.settings[name]; ok {
		return value
	}
	return settings[name]
}

// maxSettings is how many settings a session can have.
const maxSettings = 100

func (c *session) set(name, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if name = strings.ToLower(name); len(c.settings) < maxSettings && name != "timezone" && len(value) < 1000 { // times are always in UTC
		c.settings[name] = value
	}
}

// prepare parses the statements of a client.
func (s *Server) prepare(ctx context.Context, query wire.Query) (wire.PreparedStatements, error) {
	c := sessionOf(ctx)
	if c.status == types.ServerTransactionFailed && !endsTransaction(query.Query) {
		return nil, failure(codeAborted, "current transaction is aborted, commands ignored until end of transaction block")
	}
	prepared, err := s.prepareAll(c, query)
	if err != nil {
		c.failed()
		return nil, explain(err)
	}
	return prepared, nil
}

func endsTransaction(text string) bool {
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 0 {
		return false
	}
	switch strings.TrimRight(words[0], ";") {
	case "rollback", "commit", "end", "abort":
		return true
	}
	return false
}

func (c *session) failed() {
	if c.status == types.ServerTransactionBlock {
		c.status = types.ServerTransactionFailed
	}
}

func (s *Server) prepareAll(c *session, query wire.Query) (wire.PreparedStatements, error) {
	statements, err := parse(query.Query)
	if err != nil {
		return nil, err
	}
	if len(statements) == 0 { // only a comment
		return wire.Prepared(tagged("", nil)), nil
	}
	var all wire.PreparedStatements
	for _, statement := range statements {
		p, err := s.prepareOne(c, statement, query.ParameterOIDs)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// tagged returns a statement without rows.
func tagged(tag string, run func()) *wire.PreparedStatement {
	return wire.NewStatement(func(_ context.Context, w wire.DataWriter, _ []wire.Parameter) error {
		if run != nil {
			run()
		}
		return w.Complete(tag)
	})
}

func (s *Server) prepareOne(c *session, statement statementNode, declared []uint32) (*wire.PreparedStatement, error) {
	n := statement.node
	switch n.kind {
	case "SelectStmt":
		return s.prepareSelect(c, n, declared)
	case "TransactionStmt":
		switch n.text("kind") {
		case "TRANS_STMT_BEGIN", "TRANS_STMT_START":
			return tagged("BEGIN", func() { c.status = types.ServerTransactionBlock }), nil
		case "TRANS_STMT_COMMIT":
			return tagged("COMMIT", func() { c.status = types.ServerIdle }), nil
		case "TRANS_STMT_ROLLBACK":
			return tagged("ROLLBACK", func() { c.status = types.ServerIdle }), nil
		case "TRANS_STMT_ROLLBACK_TO":
			return tagged("ROLLBACK", func() { c.status = types.ServerTransactionBlock }), nil
		case "TRANS_STMT_RELEASE":
			return tagged("RELEASE", nil), nil
		}
		return tagged("SAVEPOINT", nil), nil
	case "VariableSetStmt":
		value := ""
		for _, arg := range n.children("args") {
			value = settingValue(arg)
			if err := checkSetting(n.text("name"), value); err != nil {
				return nil, err
			}
		}
		return tagged("SET", func() { c.set(n.text("name"), value) }), nil
	case "VariableShowStmt":
		name := n.text("name")
		column := wire.Column{Name: name, Oid: Text.oid(), Width: -1}
		return wire.NewStatement(func(_ context.Context, w wire.DataWriter, _ []wire.Parameter) error {
			if err := w.Row([]any{c.setting(name)}); err != nil {
				return err
			}
			return w.Complete("SHOW")
		}, wire.WithColumns(wire.Columns{column})), nil
	case "DiscardStmt":
		return tagged("DISCARD ALL", nil), nil
	case "DeallocateStmt":
		return tagged("DEALLOCATE", nil), nil
	case "ClosePortalStmt":
		return tagged("CLOSE CURSOR", nil), nil
	case "InsertStmt", "UpdateStmt", "DeleteStmt", "CreateStmt", "DropStmt", "CreateTableAsStmt", "ViewStmt", "TruncateStmt", "AlterTableStmt", "IndexStmt", "MergeStmt":
		return nil, failure(codeReadOnly, "the tables are read-only; send events over HTTP to add some")
	}
	return nil, failure(codeUnsupported, "only SELECT is supported here")
}

// prepareSelect translates a SELECT statement. It runs as often as the client executes it.
func (s *Server) prepareSelect(c *session, n node, declared []uint32) (*wire.PreparedStatement, error) {
	tables := sync.OnceValues(c.db.Tables)
	translate := func(parameters []Type) (*translator, *translated, error) {
		t := &translator{find: tables, session: c, now: s.opts.Now().UTC()}
		t.out.parameters = parameters
		out, err := t.translate(n)
		return t, out, err
	}
	parameters := make([]Type, len(declared))
	for i, oid := range declared {
		parameters[i] = typeOfOID(oid)
	}
	_, first, err := translate(parameters)
	if err != nil {
		return nil, err
	}
	columns := make(wire.Columns, len(first.columns))
	for i, column := range first.columns {
		columns[i] = wire.Column{Name: column.Name, Oid: column.Type.oid(), Width: -1}
	}
	oids := make([]uint32, len(first.parameters))
	for i, typ := range first.parameters {
		oids[i] = typ.oid()
		if i < len(declared) && declared[i] != 0 {
			oids[i] = declared[i]
		}
	}
	run := func(ctx context.Context, w wire.DataWriter, given []wire.Parameter) error {
		args := make([]any, len(given))
		for i, p := range given {
			if p.Value() == nil || i >= len(oids) {
				continue
			}
			var err error
			if p.Format() == wire.TextFormat {
				args[i], err = readParameter(typeOfOID(oids[i]), string(p.Value()))
			} else if args[i], err = p.Scan(oids[i]); err == nil {
				args[i], err = sqliteValue(args[i])
			}
			if err != nil {
				return failure(codeBadValue, "parameter $%d: %s", i+1, err)
			}
		}
		t, out, err := translate(first.parameters) // now() is that of this execution
		if err != nil {
			return err
		}
		ctx, cancel := c.start(ctx)
		defer cancel()
		row := make([]any, len(out.columns))
		rows := 0
		err = c.db.Run(ctx, t.statement(out, args), out.data, func(values []any) error {
			for i, column := range out.columns {
				var err error
				if row[i], err = wireValue(column.Type, column.Name, values[i]); err != nil {
					return err
				}
			}
			rows++
			return w.Row(row)
		})
		if err != nil {
			c.failed()
			return explain(err)
		}
		return w.Complete(fmt.Sprintf("SELECT %d", rows))
	}
	return wire.NewStatement(run, wire.WithColumns(columns), wire.WithParameters(oids)), nil
}
