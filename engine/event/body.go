package event

import (
	"bytes"
)

// Item is the result for one event of a body.
type Item struct {
	Index      int         // index of the event in the body, from 0, without blank lines
	Row        int         // row in the batch, or -1 if the event was rejected
	Assigned   bool        // whether it got a new eventId; see Decoder.EventID
	ID         []byte      // eventId of a rejected event, as far as it was read; valid during the callback
	Raw        []byte      // its JSON; shares memory with the body
	DeadLetter *DeadLetter // set if a rejected event becomes a dead letter; valid during the callback
	Reject     *Reject     // nil if the event was accepted; the offset is relative to the body
	Repairs    Repairs     // what was changed so that the event is valid; then Raw does not share memory
}

// AddAll reads a body with many events in place. It accepts a JSON array, an object with such an
// array as member "batch" (its member "sentAt" becomes Origin.SentAt; other members are validated
// and ignored), and NDJSON. A leading byte order mark is skipped. The format is detected from the
// first bytes.
//
// each is called after every event, in order. It may call EventID, Full and Seal. Once the decoder
// is Full, further events are rejected with CodeBatchFull, so callers with long bodies call Seal.
//
// In NDJSON, any error affects only its line. In an array, an invalid event is rejected alone, but
// invalid JSON ends the body. If AddAll returns an error (a *Reject, or the error of each), no
// event of this body remains in the decoder; the caller must discard batches that each has sealed.
func (d *Decoder) AddAll(body []byte, source string, newID func() [16]byte, each func(Item) error) error {
	d.setSource(source)
	r := bodyReader{d: d, body: body, newID: newID, each: each, rows: d.b.Rows()}
	d.data = body
	d.rej = nil
	p := space(body, skipBOM(body))
	var err error
	switch {
	case p < len(body) && body[p] == '[':
		var end int
		if end, err = r.array(p); err == nil {
			err = r.end(end)
		}
	case p < len(body) && body[p] == '{' && isWrapper(body, p):
		if sent, ok := sentAt(body, p); ok {
			d.origin.SentAt = sent
		}
		var end int
		if end, err = r.wrapper(p); err == nil {
			err = r.end(end)
		}
	default:
		err = r.lines(skipBOM(body))
	}
	if err != nil {
		r.undo()
	}
	return err
}

type bodyReader struct {
	d     *Decoder
	body  []byte
	newID func() [16]byte
	each  func(Item) error
	index int
	rows  int // rows in the batch before the body's first event
}

// undo removes the body's events from the batch.
func (r *bodyReader) undo() {
	if r.d.Rows() > r.rows {
		r.d.Rollback(r.rows)
	}
}

// verdict passes the result for the event in body[start:end] to each.
func (r *bodyReader) verdict(start, end, row int, assigned bool) error {
	d := r.d
	item := Item{Index: r.index, Row: row, Assigned: assigned, Raw: r.body[start:end], Repairs: d.repaired.kinds}
	if d.repaired.end > 0 {
		item.Raw = d.repaired.json
	}
	if row < 0 {
		item.Reject, item.DeadLetter = d.rej, d.deadLetter
		if d.ev.id.n > 0 {
			item.ID = d.text(d.ev.id)
		}
	}
	r.index++
	err := r.each(item)
	if d.repaired.end > 0 {
		d.repaired = repaired{}
		d.data = r.body
	}
	if d.sealed {
		r.rows = 0 // each has started a new batch
	}
	return err
}

// array reads the events of the array at p and returns the index after it.
func (r *bodyReader) array(p int) (int, error) {
	d, b := r.d, r.body
	p = space(b, p+1)
	if p < len(b) && b[p] == ']' {
		return p + 1, nil
	}
	for {
		end, err := r.item(p)
		if err != nil {
			return 0, err
		}
		p = space(b, end)
		switch {
		case p < len(b) && b[p] == ',':
			p = space(b, p+1)
		case p < len(b) && b[p] == ']':
			return p + 1, nil
		default:
			d.rej = nil
			d.malformed(p, "expected a comma or the end of the array after an event")
			return 0, d.rej
		}
	}
}

// item reads an event of an array and returns the index after it.
func (r *bodyReader) item(p int) (end int, err error) {
	d := r.d
	row, assigned := -1, false
	if end = d.read(p, false); end >= 0 {
		row, assigned = d.commit(p, r.newID)
	} else {
		if end = d.repaired.end; end > 0 {
			return end, r.verdict(p, end, row, assigned)
		}
		if d.rej.Code == CodeMalformed {
			return 0, d.rej
		}
		if end = skipValue(r.body, p); end < 0 {
			d.rej = nil
			d.malformed(len(r.body), "unterminated array")
			return 0, d.rej
		}
	}
	return end, r.verdict(p, end, row, assigned)
}

// wrapper reads the object around the events.
func (r *bodyReader) wrapper(p int) (int, error) {
	d, b := r.d, r.body
	seen := false
	d.rej = nil
	d.keys.begin()
	d.scratch = d.scratch[:0]
	names := map[string]bool{} // a request has few members
	p = space(b, p+1)
	for {
		if p >= len(b) || b[p] != '"' {
			return 0, r.broken(p, "expected a member name in quotes")
		}
		s, next := d.str(p + 1)
		if next < 0 {
			return 0, d.rej
		}
		name := string(d.text(s))
		if int(s.n) > d.limits.KeyBytes || len(names) >= d.limits.Keys {
			d.fail(CodeTooManyKeys, p, "too many or too long members next to batch")
			return 0, d.rej
		}
		if names[name] {
			d.duplicate(p, name)
			return 0, d.rej
		}
		names[name] = true
		v := d.colon(next)
		if v < 0 {
			return 0, d.rej
		}
		if name == wrapperMember && b[v] == '[' {
			seen = true
			var err error
			if p, err = r.array(v); err != nil {
				return 0, err
			}
			d.rej = nil
		} else if p = d.jsonValue(v, 1); p < 0 {
			return 0, d.rej
		}
		var last bool
		if p, last = d.comma(p); p < 0 {
			return 0, d.rej
		}
		if last {
			break
		}
	}
	if !seen {
		return 0, r.broken(p, "batch must be an array of events")
	}
	return p, nil
}

func (r *bodyReader) broken(p int, what string) error {
	r.d.rej = nil
	r.d.malformed(p, what)
	return r.d.rej
}

// end checks that only white space follows.
func (r *bodyReader) end(p int) error {
	if p = space(r.body, p); p < len(r.body) {
		return r.broken(p, "unexpected text after the end of the batch")
	}
	return nil
}

// lines reads one event per line.
func (r *bodyReader) lines(p int) error {
	d, b := r.d, r.body
	for p < len(b) {
		end := len(b)
		if i := bytes.IndexByte(b[p:], '\n'); i >= 0 {
			end = p + i
		}
		start := space(b[:end], p)
		if start < end {
			if err := r.line(start, end); err != nil {
				return err
			}
		}
		p = end + 1
	}
	d.data = b
	return nil
}

func (r *bodyReader) line(start, end int) error {
	d := r.d
	d.data = r.body[:end]
	row, assigned := -1, false
	if end-start > d.limits.EventBytes {
		d.rej = nil
		d.deadLetter = nil
		d.ev = fields{}
		d.fail(CodeEventTooLarge, start, "the line has %d bytes, the limit for an event is %d", end-start,
			d.limits.EventBytes)
	} else if next := d.read(start, true); next >= 0 {
		if next = space(r.body[:end], next); next < end {
			d.malformed(next, "unexpected text after the event; write one event per line")
		} else {
			row, assigned = d.commit(start, r.newID)
		}
	}
	return r.verdict(start, end, row, assigned)
}

const wrapperMember = "batch"

// isWrapper reports whether the object at p wraps a batch: it has an array as member batch before
// any member that identifies an event.
func isWrapper(b []byte, p int) bool {
	p = space(b, p+1)
	for p < len(b) && b[p] == '"' {
		end, _ := scanString(b, p+1)
		if end < 0 {
			return false
		}
		name := b[p+1 : end]
		if p = space(b, end+1); p >= len(b) || b[p] != ':' {
			return false
		}
		p = space(b, p+1)
		if string(name) == wrapperMember {
			return p < len(b) && b[p] == '['
		}
		if m := members[string(name)]; m != memberOther && m != memberContext {
			return false
		}
		if p = skipValue(b, p); p < 0 {
			return false
		}
		if p = space(b, p); p >= len(b) || b[p] != ',' {
			return false
		}
		p = space(b, p+1)
	}
	return false
}

// sentAt returns the member sentAt of the object around a batch, wherever it is. It does not
// validate the rest.
func sentAt(b []byte, p int) (micros int64, ok bool) {
	if !bytes.Contains(b, []byte(`"sentAt"`)) {
		return 0, false
	}
	for p = space(b, p+1); p < len(b) && b[p] == '"'; p = space(b, p+1) {
		end, _ := scanString(b, p+1)
		if end < 0 {
			break
		}
		name := b[p+1 : end]
		if p = space(b, end+1); p >= len(b) || b[p] != ':' {
			break
		}
		p = space(b, p+1)
		if string(name) == "sentAt" && p < len(b) && b[p] == '"' {
			if end, _ = scanString(b, p+1); end < 0 {
				break
			}
			return ParseTime(b[p+1 : end])
		}
		if p = skipValue(b, p); p < 0 {
			break
		}
		if p = space(b, p); p >= len(b) || b[p] != ',' {
			break
		}
	}
	return 0, false
}

// skipValue returns the index after the value at p, or -1 if it is incomplete. It only considers
// quotes and brackets, to find the end of a rejected event of any depth in constant memory.
func skipValue(b []byte, p int) int {
	depth := 0
	for p < len(b) {
		switch b[p] {
		case '"':
			end, _ := scanString(b, p+1)
			if end < 0 {
				return -1
			}
			p = end + 1
		case '{', '[':
			depth++
			p++
			continue
		case '}', ']':
			if depth == 0 {
				return p // the end of the enclosing value
			}
			depth--
			p++
		case ' ', '\n', '\r', '\t', ',', ':':
			if depth == 0 {
				return p
			}
			p++
			continue
		default:
			p++
			if depth == 0 {
				continue
			}
		}
		if depth == 0 {
			return p
		}
	}
	if depth == 0 {
		return p
	}
	return -1
}
