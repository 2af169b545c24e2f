package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"spoor/engine/audit"
)

// Filter selects records. Empty fields match everything.
type Filter struct {
	From, To time.Time // [From, To)
	Actor    string    // ID or name of the key or person
	Action   string    // such as dashboard.delete, or dashboard for all actions on dashboards
	Object   string    // name or title
	User     string    // id of a user
	Address  string
	Outcome  Outcome
	Text     string // anywhere in the names above, or the id of a user

	After     uint64 // only records with a higher number
	Before    uint64 // only records with a lower number; 0 for no end
	Ascending bool   // the oldest first
	Limit     int
}

// MaxPage is the maximum of Filter.Limit.
const MaxPage = 1000

// Page is a part of the log.
type Page struct {
	Lines [][]byte // as they are stored
	// Next continues the search, as After or Before; 0 at the end.
	Next  uint64
	Where audit.Position
}

// Search returns a page of records.
func (l *Log) Search(ctx context.Context, f Filter) (Page, error) {
	page := Page{Where: l.store.AuditLog().Where()}
	match, err := l.matcher(&f)
	if err != nil {
		return page, err
	}
	in := audit.Range{After: f.After, Before: f.Before}
	if !f.From.IsZero() {
		in.From = f.From.UnixMicro()
	}
	if !f.To.IsZero() {
		in.To = f.To.UnixMicro()
	}
	read := l.store.AuditLog().Newest
	if f.Ascending {
		read = l.store.AuditLog().Oldest
	}
	last := uint64(0)
	err = read(in, func(seq uint64, line []byte) bool {
		if ctx.Err() != nil {
			return false
		}
		if !match(line) {
			return true
		}
		if len(page.Lines) == f.Limit {
			page.Next = last
			return false
		}
		page.Lines = append(page.Lines, slices.Clone(line))
		last = seq
		return true
	})
	if err == nil {
		err = ctx.Err()
	}
	return page, err
}

// UsersOf returns the ids of the users in lines, by what stands for them there. Ids of deleted users are
// missing.
func (l *Log) UsersOf(ctx context.Context, lines [][]byte) (map[string]string, error) {
	hidden := map[string]bool{}
	for _, line := range lines {
		var r Record
		if json.Unmarshal(line, &r) == nil && r.User != "" {
			hidden[r.User] = true
		}
	}
	return l.Users(ctx, hidden)
}

// MembersOf returns the names of the members in lines, by their ID.
func (l *Log) MembersOf(lines [][]byte) map[string]string {
	names := map[string]string{}
	for _, m := range l.opts.Members() {
		if slices.ContainsFunc(lines, func(line []byte) bool { return bytes.Contains(line, []byte(`"`+m.ID+`"`)) }) {
			names[m.ID] = m.Name
		}
	}
	return names
}

// membersNamed returns the IDs of members whose name or address matches.
func (l *Log) membersNamed(matches func(name string) bool) (ids []string) {
	for _, m := range l.opts.Members() {
		if matches(m.Name) || matches(m.Email) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// matcher returns a function that tells whether a line matches a filter.
func (l *Log) matcher(f *Filter) (func(line []byte) bool, error) {
	user, textUser := "", ""
	var err error
	if f.User != "" {
		if user, err = l.pseudonymOf(f.User); err != nil {
			return nil, err
		}
	}
	if f.Text != "" {
		if textUser, err = l.pseudonymOf(f.Text); err != nil {
			return nil, err
		}
	}
	text := strings.ToLower(f.Text)
	var actors, named []string // IDs of members with these names
	if f.Actor != "" {
		actors = l.membersNamed(func(name string) bool { return strings.EqualFold(name, f.Actor) })
	}
	if text != "" {
		named = l.membersNamed(func(name string) bool { return strings.Contains(strings.ToLower(name), text) })
	}
	isPlain := len(named) == 0 && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`"\<>&`, r) })
	return func(line []byte) bool {
		// Most lines need not be decoded.
		if !bytes.Contains(line, []byte(user)) || !bytes.Contains(line, []byte(`"action":"`+f.Action)) {
			return false
		}
		if isPlain && !bytes.Contains(bytes.ToLower(line), []byte(text)) && !bytes.Contains(line, []byte(textUser)) {
			return false
		}
		var r Record
		if json.Unmarshal(line, &r) != nil {
			return false
		}
		at := time.Time(r.Time)
		switch {
		case !f.From.IsZero() && at.Before(f.From), !f.To.IsZero() && !at.Before(f.To),
			f.Actor != "" && !strings.EqualFold(r.Actor.ID, f.Actor) && !strings.EqualFold(r.Actor.Name, f.Actor) && r.Actor.Kind != f.Actor && !slices.Contains(actors, r.Actor.ID),
			f.Action != "" && r.Action != f.Action && !strings.HasPrefix(r.Action, f.Action+"."),
			f.Object != "" && !strings.EqualFold(r.Object, f.Object) && !strings.EqualFold(r.Title, f.Object),
			f.Address != "" && r.Address != f.Address,
			f.Outcome != "" && r.Outcome != f.Outcome,
			user != "" && r.User != user:
			return false
		case text == "" || r.User != "" && r.User == textUser, slices.Contains(named, r.Actor.ID), slices.Contains(named, r.Object):
			return true
		}
		return slices.ContainsFunc([]string{r.Action, r.Actor.Name, r.Actor.ID, r.Object, r.Title, r.User, r.Address, r.Error},
			func(value string) bool { return strings.Contains(strings.ToLower(value), text) })
	}, nil
}

// pseudonymOf accepts the id of a user, or what stands for it in records.
func (l *Log) pseudonymOf(id string) (string, error) {
	if strings.HasPrefix(id, "u_") && len(id) == 2+2*pseudonymBytes {
		return id, nil
	}
	if !l.documents.Has(userKey) {
		return "nobody", nil // no record is about a user
	}
	return l.Pseudonym(id)
}
