package ingest

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
)

// Result is what became of the events of a request.
type Result struct {
	Accepted       int // stored events
	Identified     int // stored identify calls, see AddIdentified
	Duplicates     int // events whose eventId was stored before
	WithoutConsent int // items in Rejected that were dropped because the person did not consent
	// CallsWithoutConsent are the identify calls among them.
	CallsWithoutConsent int
	Rejected            []Rejection
	Assigned            []Assigned
	Repaired            [len(event.RepairNames)]int // stored items with repaired values, by kind
	Index               uint64                      // log entry after which all of it is visible; 0 if nothing was stored

	texts []byte // the eventIds of Rejected and Assigned
}

// Rejection is an event or identify call that was not stored.
type Rejection struct {
	Index      int // position in the body
	Offset     int // of the byte with the mistake, from the start of the body
	Code       string
	Message    string
	DeadLetter bool // the event was stored as a dead letter
	id         span
}

// Assigned is an event that came without an eventId and got one.
type Assigned struct {
	Index int // position in the body
	id    span
}

// span is a range of Result.texts.
type span struct{ off, n int }

// maxQuotedID is how much of a rejected eventId a response repeats, in bytes.
const maxQuotedID = 100

// RejectedID returns the eventId of Rejected[i], cut to 100 bytes.
func (r *Result) RejectedID(i int) []byte { return r.text(r.Rejected[i].id) }

// AssignedID returns the eventId that Assigned[i] got.
func (r *Result) AssignedID(i int) []byte { return r.text(r.Assigned[i].id) }

func (r *Result) text(s span) []byte { return r.texts[s.off : s.off+s.n] }

func (r *Result) keepString(text []byte) span {
	off := len(r.texts)
	r.texts = append(r.texts, text...)
	return span{off, len(text)}
}

// reset empties the result and keeps its memory, unless that is unusually large.
func (r *Result) reset() {
	const maxKept = 1024 // entries
	const idBytes = 36
	if cap(r.Rejected) > maxKept || cap(r.Assigned) > maxKept || cap(r.texts) > maxKept*idBytes {
		*r = Result{}
		return
	}
	clear(r.Rejected)
	*r = Result{Rejected: r.Rejected[:0], Assigned: r.Assigned[:0], texts: r.texts[:0]}
}

// AddIdentified counts identify calls that were committed at a log entry. positions are their places in
// the body. refused returns why a call was rejected, or nil.
func (r *Result) AddIdentified(positions []int, refused func(call int) *event.Reject, index uint64) {
	r.Index = max(r.Index, index)
	for i, position := range positions {
		if why := refused(i); why != nil {
			r.Rejected = append(r.Rejected, Rejection{Index: position, Code: why.Code, Message: why.Message})
		} else {
			r.Identified++
		}
	}
	r.sortRejected()
}

func (r *Result) sortRejected() {
	slices.SortFunc(r.Rejected, func(a, b Rejection) int { return a.Index - b.Index })
}

// refusedRow is a valid event that the log did not store.
type refusedRow struct {
	row        int // among the valid events of the request
	why        *event.Reject
	deadLetter bool
}

// addRefused adds refused rows to the rejected events. A row number counts valid events only, so its
// position in the body follows from the other items: those rejected before, and identified, the
// positions of identify calls.
func (r *Result) addRefused(refused []refusedRow, identified []int) {
	if len(refused) == 0 {
		return
	}
	slices.SortFunc(refused, func(a, b refusedRow) int { return a.row - b.row })
	others := slices.Clone(identified)
	for i := range r.Rejected {
		others = append(others, r.Rejected[i].Index)
	}
	slices.Sort(others)
	passed := 0
	for _, x := range refused {
		index := x.row + passed
		for passed < len(others) && others[passed] <= index {
			passed++
			index++
		}
		r.Rejected = append(r.Rejected, Rejection{
			Index: index, Code: x.why.Code, Message: x.why.Message,
			DeadLetter: x.deadLetter,
		})
	}
	r.sortRejected()
}

// AppendJSON appends the response to a batch, always as valid UTF-8:
//
//	{"accepted":n,"duplicates":n,"rejected":[{"index","eventId","code","message","deadLetter"}],
//	 "repaired":{"not_a_number":n},"assigned":[{"index","eventId"}]}
//
// The eventId of a rejected event is included as far as it could be read. deadLetter is true or absent.
// repaired and assigned are absent if they are empty.
func (r *Result) AppendJSON(dst []byte) []byte {
	dst = r.appendCounts(dst)
	if len(r.Assigned) > 0 {
		dst = append(dst, `,"assigned":[`...)
		for i := range r.Assigned {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = strconv.AppendInt(append(dst, `{"index":`...), int64(r.Assigned[i].Index), 10)
			dst = appendString(append(dst, `,"eventId":`...), r.AssignedID(i))
			dst = append(dst, '}')
		}
		dst = append(dst, ']')
	}
	return append(dst, '}')
}

// AppendOneJSON appends the response to a single event: the counts, and the eventId if it was assigned.
func (r *Result) AppendOneJSON(dst []byte) []byte {
	dst = r.appendCounts(dst)
	if len(r.Assigned) > 0 {
		dst = appendString(append(dst, `,"eventId":`...), r.AssignedID(0))
	}
	return append(dst, '}')
}

// AppendErrorJSON appends the response to a request that failed as a whole: an error, then the counts.
func (r *Result) AppendErrorJSON(dst []byte, code, message string) []byte {
	dst = appendString(append(dst, `{"error":{"code":`...), []byte(code))
	dst = appendString(append(dst, `,"message":`...), []byte(message))
	dst = append(dst, `},`...)
	counts := len(dst)
	dst = r.appendCounts(dst)
	dst = append(dst[:counts], dst[counts+1:]...) // without its opening brace
	return append(dst, '}')
}

func (r *Result) appendCounts(dst []byte) []byte {
	dst = strconv.AppendInt(append(dst, `{"accepted":`...), int64(r.Accepted+r.Identified), 10)
	dst = strconv.AppendInt(append(dst, `,"duplicates":`...), int64(r.Duplicates), 10)
	dst = append(dst, `,"rejected":[`...)
	for i := range r.Rejected {
		x := &r.Rejected[i]
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(append(dst, `{"index":`...), int64(x.Index), 10)
		if x.id.n > 0 {
			dst = appendString(append(dst, `,"eventId":`...), trimPartialRune(r.RejectedID(i)))
		}
		dst = appendString(append(dst, `,"code":`...), []byte(x.Code))
		dst = appendString(append(dst, `,"message":`...), []byte(x.Message))
		if x.DeadLetter {
			dst = append(dst, `,"deadLetter":true`...)
		}
		dst = append(dst, '}')
	}
	dst = append(dst, ']')
	if r.Repaired != [len(event.RepairNames)]int{} {
		dst = r.appendRepaired(dst)
	}
	return dst
}

func (r *Result) appendRepaired(dst []byte) []byte {
	dst = append(dst, `,"repaired":{`...)
	for i, n := range r.Repaired {
		if n > 0 {
			dst = append(appendString(dst, []byte(event.RepairNames[i])), ':')
			dst = append(strconv.AppendInt(dst, int64(n), 10), ',')
		}
	}
	dst[len(dst)-1] = '}'
	return dst
}

// AddRepairs counts what was repaired in a stored item.
func (r *Result) AddRepairs(kinds event.Repairs) {
	for i := range r.Repaired {
		if kinds&(1<<i) != 0 {
			r.Repaired[i]++
		}
	}
}

// trimPartialRune removes an incomplete rune at the end of a text that was cut.
func trimPartialRune(text []byte) []byte {
	for i := len(text) - 1; i >= 0 && i >= len(text)-utf8.UTFMax; i-- {
		if !utf8.RuneStart(text[i]) {
			continue
		}
		if !utf8.FullRune(text[i:]) {
			return text[:i]
		}
		break
	}
	return text
}

// appendString appends text as a JSON string. Invalid UTF-8 is replaced.
func appendString(dst, text []byte) []byte {
	dst, _ = jsontext.AppendQuote(dst, text)
	return dst
}
