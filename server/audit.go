package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
)

// auditRule says how the audit log records the requests of a route.
type auditRule struct {
	action string
	// many: programs send such requests by the thousand, so their records wait and are counted together.
	many bool
}

// auditRules has every route that changes something, except events and links of ids, and every route that
// shows single users or events. Requests to /api/query are recorded if their query does.
var auditRules = map[string]auditRule{
	"GET /api/users/*":                    {action: "user.view"},
	"GET /api/users/*/copy":               {action: "user.copy"},
	"GET /api/persons/*":                  {action: "user.view_profile", many: true},
	"POST /api/persons":                   {action: "user.view_profile", many: true},
	"PUT /api/features/*":                 {action: "feature.save"},
	"DELETE /api/features/*":              {action: "feature.delete"},
	"POST /api/features/*/preview":        {action: "feature.preview"},
	"POST /api/training-sets":             {action: "training_set.export"},
	"POST /api/privacy/requests":          {action: "privacy.request"},
	"POST /api/privacy/requests/*/finish": {action: "privacy.finish"},
	"GET /api/users/*/consent":            {action: "user.view_consent"},
	"PUT /api/users/*/consent":            {action: "user.consent"},
	"POST /api/users/*/allow":             {action: "user.allow"},
	"DELETE /api/users/*":                 {action: "user.delete"},
	"POST /api/query/persons":             {action: "user.list"},
	"POST /api/query/users":               {action: "user.list"},
	"POST /api/sql":                       {action: "sql.run"},
	"POST /api/events/export":             {action: "event.export"},
	"GET /api/live/events":                {action: "event.watch"},
	"GET /api/dlq":                        {action: "dead_letter.view"},
	"DELETE /api/dlq":                     {action: "dead_letter.delete"},
	"POST /api/dlq/replay":                {action: "dead_letter.replay"},
	"GET /api/erasures/journal":           {action: "deletion.export"},
	"POST /api/erasures":                  {action: "deletion.create"},
	"PUT /api/query/engine":               {action: "engine.save"},
	"PUT /api/retention":                  {action: "retention.save"},
	"POST /api/exports":                   {action: "export.create"},
	"POST /api/exports/*/cancel":          {action: "export.cancel"},
	"DELETE /api/exports/*":               {action: "export.delete"},
	"POST /api/imports":                   {action: "import.create"},
	"POST /api/imports/sample":            {action: "import.sample"},
	"PUT /api/imports/*/content":          {action: "import.upload", many: true},
	"POST /api/imports/*/preview":         {action: "import.preview", many: true},
	"POST /api/imports/*/start":           {action: "import.start"},
	"POST /api/imports/*/cancel":          {action: "import.cancel"},
	"GET /api/imports/*/rejects":          {action: "import.view_rejects"},
	"DELETE /api/imports/*":               {action: "import.delete"},
	"PUT /api/policy":                     {action: "policy.save"},
	"PUT /api/schemas/*":                  {action: "schema.save"},
	"DELETE /api/schemas/*":               {action: "schema.delete"},
	"PUT /api/queries/*":                  {action: "query.save"},
	"DELETE /api/queries/*":               {action: "query.delete"},
	"PUT /api/boards/*":                   {action: "dashboard.save"},
	"DELETE /api/boards/*":                {action: "dashboard.delete"},
	"PUT /api/boards/*/link":              {action: "dashboard.share"},
	"DELETE /api/boards/*/link":           {action: "dashboard.unshare"},
	"POST /api/boards/*/comments":         {action: "dashboard.comment"},
	"DELETE /api/boards/*/comments":       {action: "dashboard.delete_comment"},
	"PUT /api/flags/*":                    {action: "flag.save"},
	"GET /api/flags/*/check":              {action: "flag.check"},
	"POST /api/flags/*/undo":              {action: "flag.undo"},
	"DELETE /api/flags/*":                 {action: "flag.delete"},
	"PUT /api/topics/*":                   {action: "topic.save"},
	"DELETE /api/topics/*":                {action: "topic.delete"},
	"POST /api/annotations":               {action: "annotation.create"},
	"PUT /api/annotations/*":              {action: "annotation.save"},
	"DELETE /api/annotations/*":           {action: "annotation.delete"},
	"PUT /api/alerts/*":                   {action: "alert.save"},
	"DELETE /api/alerts/*":                {action: "alert.delete"},
	"POST /api/channels/*/test":           {action: "channel.test"},
	"PUT /api/channels/*":                 {action: "channel.save"},
	"DELETE /api/channels/*":              {action: "channel.delete"},
	"PUT /api/metrics/*":                  {action: "metric.save"},
	"DELETE /api/metrics/*":               {action: "metric.delete"},
	"POST /api/destinations/*/test":       {action: "destination.test"},
	"POST /api/destinations/*/replay":     {action: "destination.replay"},
	"PUT /api/destinations/*":             {action: "destination.save"},
	"DELETE /api/destinations/*":          {action: "destination.delete"},
	"POST /api/reports/*/test":            {action: "report.send"},
	"PUT /api/reports/*":                  {action: "report.save"},
	"DELETE /api/reports/*":               {action: "report.delete"},
	"POST /unsubscribe":                   {action: "report.unsubscribe"},
	"PUT /api/jobs/*":                     {action: "job.report", many: true},
	"DELETE /api/jobs/*":                  {action: "job.cancel"},
	"POST /api/keys":                      {action: "key.create"},
	"DELETE /api/keys/*":                  {action: "key.revoke"},
	"POST /api/session":                   {action: "session.sign_in"},
	"DELETE /api/session":                 {action: "session.sign_out"},
	"GET /api/session/callback":           {action: "session.sign_in"},
	"PUT /api/members/*":                  {action: "member.save"},
	"DELETE /api/members/*":               {action: "member.delete"},
	"POST /api/members/*/reset":           {action: "member.reset_password"},
	"POST /api/invitations":               {action: "member.invite"},
	"DELETE /api/invitations/*":           {action: "member.revoke_invitation"},
	"PUT /api/roles/*":                    {action: "role.save"},
	"DELETE /api/roles/*":                 {action: "role.delete"},
	"PUT /api/projects/*":                 {action: "project.save"},
	"DELETE /api/projects/*":              {action: "project.delete"},
	"PUT /api/account":                    {action: "account.save"},
	"POST /api/account/two-factor":        {action: "account.start_two_factor"},
	"PUT /api/account/two-factor":         {action: "account.add_two_factor"},
	"DELETE /api/account/two-factor":      {action: "account.remove_two_factor"},
	"POST /api/account/passkeys":          {action: "account.start_passkey"},
	"PUT /api/account/passkeys":           {action: "account.add_passkey"},
	"DELETE /api/account/passkeys/*":      {action: "account.remove_passkey"},
	"DELETE /api/account/sessions/*":      {action: "account.end_session"},
	"POST /api/cluster/join":              {action: "node.join"},
	"POST /api/cluster/verify":            {action: "cluster.verify"},
	"POST /api/cluster/token":             {action: "cluster.create_token"},
	"POST /api/cluster/transfer":          {action: "cluster.transfer"},
	"POST /api/cluster/nodes/*/promote":   {action: "node.promote"},
	"POST /api/cluster/nodes/*/demote":    {action: "node.demote"},
	"DELETE /api/cluster/nodes/*":         {action: "node.remove"},
	"POST /api/admin/flush":               {action: "server.flush"},
	"POST /api/admin/compact":             {action: "server.compact"},
	"POST /api/admin/verify":              {action: "server.verify"},
	"POST /api/admin/backup":              {action: "server.backup"},
	"POST /api/admin/replay":              {action: "replay.events", many: true},
	"POST /api/admin/replay/persons":      {action: "replay.users", many: true},
	"POST /api/admin/replay/governance":   {action: "replay.settings", many: true},
	"GET /api/audit":                      {action: "audit.view"},
}

const (
	queryAction   = "query.run_for_users" // a query whose result shows single users or events
	previewAction = "change.preview"      // a request with dryRun, which changes nothing
	deniedAction  = "request.denied"      // to a route without a rule
)

// Keys of values that a request carries.
type (
	pendingKey struct{} // its *audit.Pending
	manyKey    struct{} // set if its rule says many
	relayedKey struct{} // set if the leader served it, and has recorded it
	problemKey struct{} // why signing in failed, if the response is a redirect
)

func pendingOf(ctx *fasthttp.RequestCtx) *audit.Pending {
	p, _ := ctx.UserValue(pendingKey{}).(*audit.Pending)
	return p
}

// newAuditLog returns nil if the server keeps no audit log.
func (s *Server) newAuditLog() *audit.Log {
	if s.opts.Audit == nil || s.back.Audit == nil {
		return nil
	}
	opts := *s.opts.Audit
	opts.Log, opts.Now, opts.Random = s.log, s.opts.Now, s.opts.Random
	opts.Leads, opts.Send = s.checkLeads, s.sendRecords
	opts.Node = s.back.Status.Cluster().Node
	opts.Members = func() (names []audit.Name) {
		for _, m := range s.members.All() {
			names = append(names, audit.Name{ID: m.ID, Name: m.Display(), Email: m.Email})
		}
		return names
	}
	return audit.New(s.back.Audit, opts)
}

// startAudit starts writing records. stop writes the rest.
func (s *Server) startAudit() (stop func()) {
	if s.audit == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.audit.Run(ctx)
	}()
	return func() {
		cancel()
		<-ended
	}
}

// beginAudit starts the record of an admitted request.
func (s *Server) beginAudit(ctx *fasthttp.RequestCtx, to *target) {
	if rule := to.audit; rule != nil && s.audit != nil {
		s.beginRecord(ctx, rule.action, to)
		if rule.many {
			ctx.SetUserValue(manyKey{}, true)
		}
	}
}

func (s *Server) beginRecord(ctx *fasthttp.RequestCtx, action string, to *target) {
	r := audit.Record{Action: action, Actor: s.actorOf(ctx), Address: s.clientAddress(ctx).String()}
	if isDryRun(ctx) {
		r.Action = previewAction
	}
	userID := ""
	if to.Param == personID {
		userID = to.param
	} else {
		r.Object = to.param
	}
	ctx.SetUserValue(pendingKey{}, s.audit.Begin(r, userID))
}

func isDryRun(ctx *fasthttp.RequestCtx) bool { return len(ctx.QueryArgs().Peek("dryRun")) > 0 }

// auditQuery records a query whose result shows single users or events.
func (s *Server) auditQuery(ctx *fasthttp.RequestCtx, text string) {
	if s.audit != nil && pendingOf(ctx) == nil && showsUsers(text) {
		s.beginRecord(ctx, queryAction, &target{route: &route{}})
	}
}

// showsUsers reports whether the result of a query names people, or depends on the id of one.
func showsUsers(text string) bool {
	q, err := parser.Parse(text)
	if err != nil { // SQL, which has no syntax tree of ours
		return strings.Contains(text, "userId") || strings.Contains(text, "anonymousId")
	}
	return q.ListsPeople() || q.Dependencies()&parser.OnIDs != 0
}

// actorOf returns who sent a request, whether or not it was admitted.
func (s *Server) actorOf(ctx *fasthttp.RequestCtx) audit.Actor {
	if actor := callerOf(ctx).actor(); actor.Kind != audit.Unknown {
		return actor
	}
	if member, _ := s.signedIn(ctx); member != nil {
		return (&caller{member: member}).actor()
	}
	if s.opts.Keys.IsOpen() {
		return audit.Actor{Kind: audit.Local}
	}
	authorization := auth.FromAuthorization(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	key, _ := s.opts.Keys.Identify(authorization, s.sessionKey(ctx))
	return (&caller{key: key}).actor()
}

// noteSignIn tells the audit log who has signed in.
func (s *Server) noteSignIn(ctx *fasthttp.RequestCtx, who *caller) {
	pendingOf(ctx).Edit(func(r *audit.Record) { r.Actor = who.actor() })
}

// noteFailedSignIn tells the audit log whose account somebody tried, if there is one.
func (s *Server) noteFailedSignIn(ctx *fasthttp.RequestCtx, email string) {
	if m := s.members.ByEmail(email); m != nil {
		pendingOf(ctx).Edit(func(r *audit.Record) { r.Object = m.ID })
	}
}

// finishAudit ends the record of a request, and waits until that of a change is stored. Requests that were
// refused are recorded whatever they are for.
func (s *Server) finishAudit(ctx *fasthttp.RequestCtx, found *endpoint) {
	if s.audit == nil {
		return
	}
	status := ctx.Response.StatusCode()
	refused := status == fasthttp.StatusUnauthorized || status == fasthttp.StatusForbidden
	p := pendingOf(ctx)
	if p == nil && !refused || ctx.UserValue(relayedKey{}) != nil {
		return
	}
	var rt *route
	if found.routes != nil {
		rt = found.routes.method(ctx.Method())
	}
	if p == nil {
		r := audit.Record{Action: deniedAction, Actor: s.actorOf(ctx), Address: s.clientAddress(ctx).String(), Object: found.metrics.name}
		if rt != nil && rt.audit != nil {
			r.Action, r.Object = rt.audit.action, ""
		}
		p = s.audit.Begin(r, "")
	}
	p.Edit(func(r *audit.Record) {
		if r.Actor.Kind == audit.Unknown { // a handler found out, as when somebody signs in
			r.Actor = s.actorOf(ctx)
		}
	})
	outcome, code := audit.OK, errorCodeOf(ctx, status)
	if problem, _ := ctx.UserValue(problemKey{}).(string); problem != "" {
		refused, code = true, problem
	}
	switch {
	case refused:
		outcome = audit.Denied
	case status >= http.StatusBadRequest:
		outcome = audit.Failed
	}
	p.Finish(outcome, code, rt != nil && rt.isAuditedChange() && !isDryRun(ctx))
}

// isAuditedChange reports whether the record of a request must be stored before the response.
func (r *route) isAuditedChange() bool {
	if r.audit == nil || r.audit.many {
		return false
	}
	return r.Method == "PUT" || r.Method == "DELETE" || r.Method == "POST" && (r.Key == auth.Admin || r.Key == auth.Edit)
}

// errorCodeOf returns the code in the response to a request that failed, or "".
func errorCodeOf(ctx *fasthttp.RequestCtx, status int) string {
	if status < http.StatusBadRequest || ctx.Response.IsBodyStream() {
		return ""
	}
	_, rest, _ := bytes.Cut(ctx.Response.Body(), []byte(`"code":"`))
	code, _, _ := bytes.Cut(rest, []byte{'"'})
	return quoted(code)
}

// changeContext is commitContext for a change: its log entry contains the record of the request, too, unless
// such records are counted together.
func (s *Server) changeContext(ctx *fasthttp.RequestCtx) (context.Context, context.CancelFunc) {
	wait, cancel := s.commitContext()
	if ctx.UserValue(manyKey{}) != nil {
		return wait, cancel
	}
	return audit.With(wait, pendingOf(ctx)), cancel
}

// auditRecordsPath is where nodes send their records to the leader, on the port for other nodes.
const auditRecordsPath = "/audit/records"

// sendRecords sends records to the leader.
func (s *Server) sendRecords(ctx context.Context, records []byte) error {
	var request fasthttp.RequestCtx
	request.Request.Header.SetMethod(http.MethodPost)
	request.Request.SetRequestURI(auditRecordsPath)
	request.Request.Header.SetHost("leader") // HTTP needs one
	err := s.forwarder.Forward(ctx, &request, records, s.clientAddress(&request))
	if status := request.Response.StatusCode(); err == nil && status != fasthttp.StatusOK {
		return fail(status, "failed", "the leader answered %d: %.200s", status, request.Response.Body())
	}
	return err
}

// receiveRecords stores the records of another node.
func (s *Server) receiveRecords(ctx *fasthttp.RequestCtx) error {
	if _, fromNode := routing.WasForwarded(ctx); !fromNode { // Handle also serves the clients of projects
		return fail(fasthttp.StatusForbidden, "forbidden", "only nodes of the cluster can write to the audit log")
	}
	if s.audit == nil || !s.opts.Cluster.IsLeader() {
		return ErrNotLeader
	}
	b, err := s.readBody(ctx, s.opts.MaxBodyBytes)
	if err != nil {
		return err
	}
	defer b.release()
	wait, cancel := s.commitContext()
	defer cancel()
	err = s.audit.Receive(wait, b.data)
	if errors.Is(err, audit.ErrMalformed) {
		return fail(fasthttp.StatusBadRequest, "bad_request", "%v", err)
	}
	if err != nil {
		return err
	}
	return respondJSON(ctx, struct{}{})
}

// getAudit returns a page of the audit log. Its lines are sent as they are stored, because their hashes cover
// every byte.
func (s *Server) getAudit(ctx *fasthttp.RequestCtx, _ target) error {
	if s.audit == nil {
		return fail(fasthttp.StatusNotFound, "not_found", "this server keeps no audit log")
	}
	filter, err := readAuditFilter(ctx.QueryArgs(), s.opts.Now())
	if err != nil {
		return err
	}
	if err := s.audit.Flush(s.ctx); err != nil { // so that one sees what one has just done
		s.log.Debug("records of the audit log wait", "error", err)
	}
	reading, stop := s.whilePresent(ctx, s.opts.QueryTimeout)
	defer stop()
	page, err := s.audit.Search(reading, filter)
	if err != nil {
		return err
	}
	ids := map[string]string{}
	if ctx.QueryArgs().GetBool("users") {
		if ids, err = s.audit.UsersOf(reading, page.Lines); err != nil {
			return err
		}
	}
	users, err := json.Marshal(ids, json.Deterministic(true))
	if err != nil {
		return err
	}
	body := append([]byte(`{"records":[`), bytes.Join(page.Lines, []byte(","))...)
	members, err := json.Marshal(s.audit.MembersOf(page.Lines), json.Deterministic(true))
	if err != nil {
		return err
	}
	body = fmt.Appendf(body, `],"next":%d,"members":%s,"users":%s,"first":%d,"last":%d,"head":%q}`, page.Next, members, users, page.Where.First,
		page.Where.Next-1, page.Where.Head)
	respond(ctx, body)
	return nil
}

// defaultAuditPage is how many records a page has unless the client says otherwise.
const defaultAuditPage = 100

func readAuditFilter(args *fasthttp.Args, now time.Time) (f audit.Filter, err error) {
	text := func(name string) string { return string(args.Peek(name)) }
	f = audit.Filter{
		Actor: text("actor"), Action: text("action"), Object: text("object"), User: text("user"), Address: text("address"),
		Outcome: audit.Outcome(text("outcome")), Text: text("q"), Limit: defaultAuditPage,
	}
	for _, time := range []struct {
		name string
		to   *time.Time
	}{{"from", &f.From}, {"to", &f.To}} {
		if text(time.name) != "" {
			if *time.to, err = readAuditTime(text(time.name), now); err != nil {
				return f, err
			}
		}
	}
	for _, number := range []struct {
		name string
		to   *uint64
	}{{"after", &f.After}, {"before", &f.Before}} {
		if text(number.name) != "" {
			if *number.to, err = strconv.ParseUint(text(number.name), 10, 64); err != nil {
				return f, fail(fasthttp.StatusBadRequest, "bad_argument", "%s must be the number of a record, not %q", number.name,
					quoted(text(number.name)))
			}
		}
	}
	f.Ascending = args.Has("after")
	if limit := text("limit"); limit != "" {
		if f.Limit, err = strconv.Atoi(limit); err != nil || f.Limit < 1 || f.Limit > audit.MaxPage {
			return f, fail(fasthttp.StatusBadRequest, "bad_limit", "limit must be a number from 1 to %d", audit.MaxPage)
		}
	}
	return f, nil
}

// readAuditTime reads a date, a time, or a duration before now such as 24h or 7d.
func readAuditTime(text string, now time.Time) (time.Time, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n >= 0 {
			return now.AddDate(0, 0, -n), nil
		}
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	if t, ok := value.ParseUTC(text); ok {
		return t, nil
	}
	return time.Time{}, fail(fasthttp.StatusBadRequest, "bad_time",
		"%q is not a time; write a date such as 2026-05-01, an RFC 3339 time, or 24h or 7d for the time until now", quoted(text))
}
