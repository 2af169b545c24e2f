package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	enginelog "spoor/engine/audit"
	"spoor/server/core/audit"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// AuditCmd groups the commands for the audit log.
type AuditCmd struct {
	List   auditList   `cmd:"" default:"withargs" help:"Show who did what, newest first."`
	Export auditExport `cmd:"" help:"Write all records as JSON lines, oldest first."`
	Verify auditVerify `cmd:"" help:"Check that no record was changed, removed or added later."`
}

// auditFilter is shared by the commands that read records.
type auditFilter struct {
	Since   string `help:"Only records from this time on: a date, a time, or a duration such as 24h or 7d." placeholder:"TIME"`
	Until   string `help:"Only records before this time." placeholder:"TIME"`
	Actor   string `help:"Only what this key or person did, by ID or name. unknown means requests without a valid key." placeholder:"NAME"`
	Action  string `help:"Only this action, such as dashboard.delete, or dashboard for all actions on dashboards." placeholder:"ACTION"`
	Object  string `help:"Only records about the object with this name or title." placeholder:"NAME"`
	User    string `help:"Only records about the user with this ID." placeholder:"ID"`
	Outcome string `help:"Only requests with this outcome: ok, denied or failed." enum:",ok,denied,failed" default:"" placeholder:"OUTCOME"`
	Users   bool   `help:"Show the IDs of users. It takes about a second for a million users, and deleted users have none."`
}

func (f *auditFilter) args() url.Values {
	args := nonEmpty(map[string]string{
		"from": f.Since, "to": f.Until, "actor": f.Actor, "action": f.Action, "object": f.Object, "user": f.User, "outcome": f.Outcome,
	})
	if f.Users {
		args.Set("users", "1")
	}
	return args
}

// auditPage is a response of GET /api/audit.
type auditPage struct {
	Records []json.RawMessage
	Next    uint64
	Members map[string]string
	Users   map[string]string
}

// eachAuditPage calls f with all pages. next is the parameter that continues a search.
func eachAuditPage(ctx context.Context, env *environment, args url.Values, next string, f func(*auditPage) (more bool, err error)) error {
	for {
		var page auditPage
		if err := env.call(ctx, client.Request{Path: "/api/audit", Args: args}, &page); err != nil {
			return err
		}
		more, err := f(&page)
		if err != nil || !more || page.Next == 0 {
			return err
		}
		args.Set(next, strconv.FormatUint(page.Next, 10))
	}
}

type auditList struct {
	auditFilter
	Limit int  `help:"Maximum number of records." default:"50" placeholder:"N"`
	JSON  bool `help:"Print JSON, one record per line." name:"json"`
}

// Help implements kong.HelpProvider.
func (auditList) Help() string {
	return examples("Needs an admin key.", "spoor audit --action dashboard.delete", "spoor audit --since 24h --actor anna",
		"spoor audit --user customer-4711", "spoor audit --outcome denied --json")
}

// Run implements the command.
func (x *auditList) Run(ctx context.Context, env *environment) error {
	args, left := x.args(), x.Limit
	args.Set("limit", strconv.Itoa(max(1, min(left, audit.MaxPage))))
	rows := [][]string{{"TIME", "WHO", "ACTION", "WHAT", "FROM", "RESULT"}}
	err := eachAuditPage(ctx, env, args, "before", func(page *auditPage) (bool, error) {
		for _, line := range page.Records[:min(len(page.Records), left)] {
			if x.JSON {
				env.printf("%s\n", line)
				continue
			}
			var r audit.Record
			if err := json.Unmarshal(line, &r); err != nil {
				return false, err
			}
			rows = append(rows, auditRow(&r, page))
		}
		left -= len(page.Records)
		return left > 0, nil
	})
	if err != nil || x.JSON {
		return err
	}
	return env.list(rows, "No records match.")
}

func auditRow(r *audit.Record, page *auditPage) []string {
	what := cmp.Or(r.Title, page.Members[r.Object], r.Object, page.Users[r.User], r.User)
	if len(r.Changes) > 0 && !r.New {
		what += " (" + strings.Join(r.Changes, ", ") + ")"
	}
	result := string(r.Outcome)
	if r.Error != "" {
		result += ": " + r.Error
	}
	if r.Count > 1 {
		result += fmt.Sprintf(", %d times", r.Count)
	}
	return []string{
		time.Time(r.Time).Local().Format(time.DateTime), cmp.Or(r.Actor.Name, page.Members[r.Actor.ID], r.Actor.ID, r.Actor.Kind), r.Action,
		strings.TrimSpace(what), r.Address, result,
	}
}

type auditExport struct{ auditFilter }

// Help implements kong.HelpProvider.
func (auditExport) Help() string {
	return examples("Check the file later with spoor audit verify FILE.", "spoor audit export > audit.jsonl",
		"spoor audit export --since 2026-01-01 --until 2026-04-01 | gzip > audit-q1.jsonl.gz")
}

// Run implements the command.
func (x *auditExport) Run(ctx context.Context, env *environment) error {
	out := bufio.NewWriter(env.Stdout)
	args := x.args()
	if x.Users {
		return errors.New("--users: exports contain records as they are stored; use spoor audit list --users")
	}
	err := eachAuditRecord(ctx, env, args, func(line []byte) error {
		_, err := fmt.Fprintf(out, "%s\n", line)
		return err
	})
	return errors.Join(err, out.Flush())
}

func eachAuditRecord(ctx context.Context, env *environment, args url.Values, f func(line []byte) error) error {
	args.Set("after", "0")
	args.Set("limit", strconv.Itoa(audit.MaxPage))
	return eachAuditPage(ctx, env, args, "after", func(page *auditPage) (bool, error) {
		for _, line := range page.Records {
			if err := f(line); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

type auditVerify struct {
	File   string `arg:"" optional:"" help:"File of spoor audit export or spoor serve --audit-file. - is standard input. Without it, the log of the server is checked." placeholder:"FILE"`
	Expect string `help:"A record that an earlier check printed. It must still be there, unchanged." placeholder:"NUMBER:HASH"`
}

// Help implements kong.HelpProvider.
func (auditVerify) Help() string {
	return examples("Each record contains the hash of the one before it. So a changed, inserted or reordered record breaks the chain, and a missing one leaves a gap. Records that are missing at the end leave no trace: note the last record that this command prints, and give it to the next check with --expect.\n\nThe exit code is 1 if the chain is broken. A file needs no server.",
		"spoor audit verify audit.jsonl", "spoor audit verify", "spoor audit verify --expect 4711:9f86d081884c7d65...")
}

var errExpectedMissing = errors.New("the expected record is missing: records were removed from the end, or the log was replaced")

// Run implements the command.
func (x *auditVerify) Run(ctx context.Context, env *environment) error {
	expected, hash, _ := strings.Cut(x.Expect, ":")
	number, err := strconv.ParseUint(cmp.Or(expected, "0"), 10, 64)
	if err != nil || x.Expect != "" && len(hash) != 2*len(enginelog.Hash{}) {
		return fmt.Errorf("--expect must be NUMBER:HASH as an earlier check printed it, not %q", x.Expect)
	}
	v := new(enginelog.Verifier)
	found := x.Expect == ""
	check := func(line []byte) error {
		if err := v.Line(line); err != nil {
			return fmt.Errorf("the audit log is not intact: %w", err)
		}
		if v.Last == number && x.Expect != "" {
			if found = v.Head == hash; !found {
				return fmt.Errorf("the audit log is not intact: record %d is another one than expected: the log was replaced", number)
			}
		}
		return nil
	}
	if x.File == "" {
		err = eachAuditRecord(ctx, env, url.Values{}, check)
	} else {
		err = eachLineOf(env, x.File, check)
	}
	if err != nil {
		return err
	}
	if x.File == "" && v.Missing > 0 {
		return fmt.Errorf("the audit log is not intact: %d records after record %d are missing", v.Gaps[0].Before-v.Gaps[0].After-1, v.Gaps[0].After)
	}
	if v.Records == 0 {
		return errors.New("there are no records")
	}
	if !found && number < v.First && x.File == "" {
		return fmt.Errorf("record %d has expired; the oldest one is %d", number, v.First)
	}
	if !found {
		return errExpectedMissing
	}
	return printVerified(env.Stdout, v)
}

func eachLineOf(env *environment, file string, f func(line []byte) error) error {
	in, err := env.input(file)
	if err != nil {
		return err
	}
	defer in.Close()
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 4*enginelog.MaxRecordBytes)
	for lines.Scan() {
		if err := f(lines.Bytes()); err != nil {
			return err
		}
	}
	return lines.Err()
}

func printVerified(out io.Writer, v *enginelog.Verifier) error {
	text := fmt.Sprintf("%s unchanged and in order, from %d to %d.\n", countOf(int64(v.Records), "record"), v.First, v.Last)
	if v.Missing > 0 {
		text += fmt.Sprintf("%s missing between them, the first after record %d. That is normal for a filtered export; in a complete copy, they were removed.\n",
			render.Count(int64(v.Missing)), v.Gaps[0].After)
	}
	text += fmt.Sprintf("Last record: %d:%s\n", v.Last, v.Head)
	_, err := io.WriteString(out, text)
	return err
}
