package operations

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/engine/value"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/httpd"
)

// getAudit returns a page of the audit log. Its lines are sent as they are stored, because their hashes cover
// every byte.
func (a *API) getAudit(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if a.env.HTTP.Audit == nil {
		return api.Fail(fasthttp.StatusNotFound, "not_found", "this server keeps no audit log")
	}
	filter, err := readAuditFilter(ctx.QueryArgs(), a.env.Now())
	if err != nil {
		return err
	}
	if err := a.env.HTTP.Audit.Flush(a.env.HTTP.Context()); err != nil { // so that one sees what one has just done
		a.env.Log.Debug("records of the audit log wait", "error", err)
	}
	reading, stop := a.env.HTTP.WhilePresent(ctx, a.env.HTTP.QueryTimeout)
	defer stop()
	page, err := a.env.HTTP.Audit.Search(reading, filter)
	if err != nil {
		return err
	}
	ids := map[string]string{}
	if ctx.QueryArgs().GetBool("users") {
		if ids, err = a.env.HTTP.Audit.UsersOf(reading, page.Lines); err != nil {
			return err
		}
	}
	users, err := json.Marshal(ids, json.Deterministic(true))
	if err != nil {
		return err
	}
	body := append([]byte(`{"records":[`), bytes.Join(page.Lines, []byte(","))...)
	members, err := json.Marshal(a.env.HTTP.Audit.MembersOf(page.Lines), json.Deterministic(true))
	if err != nil {
		return err
	}
	body = fmt.Appendf(body, `],"next":%d,"members":%s,"users":%s,"first":%d,"last":%d,"head":%q}`, page.Next, members, users, page.Where.First,
		page.Where.Next-1, page.Where.Head)
	httpd.Respond(ctx, body)
	return nil
}

// defaultAuditPage is how many records a page has unless the client says otherwise.
const defaultAuditPage = 100

func readAuditFilter(args *fasthttp.Args, now time.Time) (f audit.Filter, err error) {
	text := func(name string) string { return string(args.Peek(name)) }
	f = audit.Filter{
		Actor: text("actor"), Action: text("action"), Object: text("object"), User: text("user"), Address: text("address"),
		Outcome: audit.Outcome(text("outcome")), Text: text("q"),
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
				return f, api.Fail(fasthttp.StatusBadRequest, "bad_argument", "%s must be the number of a record, not %q", number.name,
					api.Quoted(text(number.name)))
			}
		}
	}
	f.Ascending = args.Has("after")
	f.Limit, err = api.ReadCount("limit", text("limit"), defaultAuditPage, audit.MaxPage, "bad_limit")
	return f, err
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
	return time.Time{}, api.Fail(fasthttp.StatusBadRequest, "bad_time",
		"%q is not a time; write a date such as 2026-05-01, an RFC 3339 time, or 24h or 7d for the time until now", api.Quoted(text))
}
