package event

import (
	"math"
	"strconv"

	"spoor/engine/value"
	"spoor/segment/batch"
)

// Leaf is a column value of an event.
type Leaf struct {
	Path string // as in batch.Column
	Kind batch.Kind
	Text []byte  // kinds with text
	Num  float64 // KindNumber
	Int  int64   // KindInt
	Bool bool    // KindBool
}

// Row is a stored event.
type Row struct {
	ID          []byte // the eventId
	UserID      []byte // nil if absent
	AnonymousID []byte // nil if absent
	Name        []byte
	Time        int64  // microseconds since the Unix epoch
	Shape       []byte // from the batch; nil for rows that were not sent as JSON
	Leaves      []Leaf // sorted by Path, one per path

	// Added by the store, and omitted if zero or nil.
	ReceivedAt int64
	Person     []byte
	Source     []byte

	// BelongsTo is the key of the person if the ids do not tell it; see person.Graph.BelongsTo. It is not part of the JSON.
	BelongsTo []byte
}

// AppendJSON appends the event as compact JSON: equal to what was sent, with its eventId and what
// the store adds. For many events, an Encoder is faster.
func AppendJSON(dst []byte, e *Row) []byte { return appendJSON(dst, e, appendLeaves) }

func appendJSON(dst []byte, e *Row, appendLeaves func(dst []byte, leaves []Leaf) []byte) []byte {
	s, extra, ok := parseShape(e.Shape)
	if !ok {
		empty := s.empty
		s, extra = plainShape(e.Time), nil
		s.empty = empty
	}
	looksLikeSeconds := e.Time != 0 && math.Abs(float64(e.Time)) < value.MaxUnixSeconds*microsPerMilli
	if s.form.kind == timeInteger && looksLikeSeconds {
		s.form = plainShape(e.Time).form // earlier versions stored small milliseconds
	}
	dst = appendString(append(dst, `{"eventId":`...), e.ID)
	if e.UserID != nil {
		dst = appendString(append(dst, `,"userId":`...), e.UserID)
	}
	if e.AnonymousID != nil {
		dst = appendString(append(dst, `,"anonymousId":`...), e.AnonymousID)
	}
	dst = appendString(append(dst, `,"eventName":`...), e.Name)
	switch s.form.kind {
	case timeText:
		dst = append(dst, `,"timestamp":"`...)
		dst = append(appendTime(dst, e.Time, &s.form, extra), '"')
	case timeInteger:
		dst = append(dst, `,"timestamp":`...)
		dst = strconv.AppendInt(dst, e.Time/microsPerMilli, 10)
	}
	for i, empty := range s.empty {
		if empty == notEmpty {
			continue
		}
		dst = append(append(append(dst, ',', '"'), emptyNames[i]...), '"', ':')
		if empty == nullMember {
			dst = append(dst, "null"...)
		} else {
			dst = append(dst, emptyStrings[i]...)
		}
	}
	dst = appendLeaves(dst, e.Leaves)
	if e.ReceivedAt != 0 {
		dst = append(dst, `,"receivedAt":"`...)
		f := timeForm{zone: 'Z', places: 3}
		dst = append(appendTime(dst, e.ReceivedAt, &f, nil), '"')
	}
	if e.Person != nil {
		dst = appendString(append(dst, `,"person":`...), e.Person)
	}
	if e.Source != nil {
		dst = appendString(append(dst, `,"source":`...), e.Source)
	}
	return append(dst, '}')
}

// appendLeaves appends the members for leaves, each after a comma. The leaves of an object are
// adjacent, because no other path shares their prefix. open is the prefix of the previous leaf,
// without its last dot.
func appendLeaves(dst []byte, leaves []Leaf) []byte {
	return appendMembers(dst, leaves, appendValue)
}

func appendMembers(dst []byte, leaves []Leaf, appendValue func(dst []byte, l *Leaf) []byte) []byte {
	open, depth := "", 0 // the object that contains the last member
	comma := true        // whether the last byte is not an opening brace
	for i := range leaves {
		l := &leaves[i]
		for depth > 0 && !within(l.Path, open) {
			dst = append(dst, '}')
			open = parentPath(open)
			depth = depth - 1
			comma = true
		}
		rest := l.Path
		if depth > 0 {
			rest = rest[len(open)+1:]
		}
		for {
			if comma {
				dst = append(dst, ',')
			}
			end := partEnd(rest)
			dst = append(appendKey(dst, rest[:end]), ':')
			if end == len(rest) {
				break
			}
			dst = append(dst, '{')
			rest = rest[end+1:]
			open = l.Path[:len(l.Path)-len(rest)-1]
			depth = depth + 1
			comma = false
		}
		dst = appendValue(dst, l)
		comma = true
	}
	for range depth {
		dst = append(dst, '}')
	}
	return dst
}

// within reports whether path is below the object at path open.
func within(path, open string) bool {
	return len(path) > len(open) && path[len(open)] == '.' && path[:len(open)] == open
}

// partEnd returns the index of the first separator in path, or its length.
func partEnd(path string) int {
	for i := 0; i < len(path); i++ {
		switch path[i] {
		case '\\':
			i++
		case '.':
			return i
		}
	}
	return len(path)
}

// parentPath removes the last part.
func parentPath(path string) string {
	last := 0
	for i := partEnd(path); i < len(path); i += 1 + partEnd(path[i+1:]) {
		last = i
	}
	return path[:last]
}

// appendKey appends a part of a path as a JSON string.
func appendKey(dst []byte, part string) []byte {
	dst = append(dst, '"')
	plain := 0
	for plain < len(part) && part[plain] >= 0x20 && part[plain] != '"' && part[plain] != '\\' {
		plain++
	}
	dst = append(dst, part[:plain]...)
	for i := plain; i < len(part); i++ {
		c := part[i]
		if c == '\\' && i+1 < len(part) {
			i++
			c = part[i]
		}
		dst = appendChar(dst, c)
	}
	return append(dst, '"')
}

func appendValue(dst []byte, l *Leaf) []byte {
	switch l.Kind {
	case batch.KindString:
		return appendString(dst, l.Text)
	case batch.KindNumString, batch.KindJSON:
		return append(dst, l.Text...)
	case batch.KindNumber:
		return appendNumber(dst, l.Num)
	case batch.KindInt:
		return strconv.AppendInt(dst, l.Int, 10)
	case batch.KindBool:
		return strconv.AppendBool(dst, l.Bool)
	default:
		return append(dst, "null"...)
	}
}

// appendNumber appends the shortest form, as JavaScript does.
func appendNumber(dst []byte, v float64) []byte {
	abs := math.Abs(v)
	if abs < 1e15 && v == math.Trunc(v) {
		return strconv.AppendInt(dst, int64(v), 10)
	}
	if abs >= 1e-6 && abs < 1e21 {
		return strconv.AppendFloat(dst, v, 'f', -1, 64)
	}
	return strconv.AppendFloat(dst, v, 'e', -1, 64)
}

// appendString appends a JSON string and escapes only what must be escaped.
func appendString(dst, text []byte) []byte {
	dst = append(dst, '"')
	for {
		i := 0
		for i < len(text) && text[i] >= 0x20 && text[i] != '"' && text[i] != '\\' {
			i++
		}
		dst = append(dst, text[:i]...)
		if i == len(text) {
			return append(dst, '"')
		}
		dst = appendChar(dst, text[i])
		text = text[i+1:]
	}
}

func appendChar(dst []byte, c byte) []byte {
	switch {
	case c == '"' || c == '\\':
		return append(dst, '\\', c)
	case c == '\n':
		return append(dst, '\\', 'n')
	case c == '\r':
		return append(dst, '\\', 'r')
	case c == '\t':
		return append(dst, '\\', 't')
	case c < 0x20:
		const digits = "0123456789abcdef"
		return append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
	}
	return append(dst, c)
}
