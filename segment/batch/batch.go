// Package batch holds events in columns on their way from the collector to a segment. A Builder
// fills a Batch row by row, a log entry carries its encoded form, Apply decodes it, and the
// memtable keeps it until a flush writes its rows to a segment.
//
// A batch has no schema: every leaf of the JSON becomes a value in the column (path, kind). Nothing
// in a batch depends on the node that built it, so every replica decodes the same rows.
package batch

import "encoding/binary"

// Kind is the type of a column's values. If events disagree on the type of a path, it has one
// column per kind. A row has a value in at most one of them.
type Kind uint8

// Kinds are written to disk and must not change.
const (
	KindString    Kind = 1 // UTF-8 text
	KindNumber    Kind = 2 // a float64 whose shortest decimal form equals the number that was sent
	KindInt       Kind = 3 // an int64 that a float64 cannot hold exactly
	KindNumString Kind = 4 // any other number, as the original text
	KindBool      Kind = 5
	KindNull      Kind = 6 // an explicit null
	KindJSON      Kind = 7 // an array, an empty object, or a subtree beyond the flattening limits, as compact JSON
)

// String returns the name of the kind in JSON.
func (k Kind) String() string {
	switch k {
	case KindString:
		return "string"
	case KindNumber:
		return "number"
	case KindInt:
		return "integer"
	case KindNumString:
		return "decimal"
	case KindBool:
		return "boolean"
	case KindNull:
		return "null"
	case KindJSON:
		return "json"
	}
	return "unknown"
}

// HasBytes reports whether values of the kind are byte strings (see Column.Text).
func (k Kind) HasBytes() bool { return k == KindString || k == KindNumString || k == KindJSON }

// Limits of a batch. The decoder rejects batches beyond them.
const (
	MaxRows      = 1 << 16
	MaxColumns   = 1 << 14
	MaxBytes     = 8 << 20 // encoded size
	MaxPathBytes = 1024    // of a column path with escapes
)

// ID is an eventId in 16 bytes. The canonical text of a UUID (36 lower-case characters) is stored
// as the UUID, big endian in Hi and Lo. For any other id, Lo is its xxhash64 and Hi is
// offset<<16|length into Batch.IDBytes. Batch.IDIsString distinguishes the two.
type ID struct{ Hi, Lo uint64 }

// Batch is the columnar form of events. All slices over rows have N elements. A batch is immutable
// after its Builder or the decoder returns it.
type Batch struct {
	N int // number of rows

	// ReceivedAt is when the leader sealed the batch, in microseconds since the Unix epoch, a
	// multiple of 1000. Events without a timestamp use it as their time.
	ReceivedAt int64

	IDs        []ID
	IDIsString []bool // nil if every id is a UUID
	IDBytes    []byte // strings of the other ids

	Names Codes // eventName
	Users Codes // userId; may be absent
	Anons Codes // anonymousId; may be absent

	Times []int64 // event time: microseconds since the Unix epoch

	// Shapes records what else is needed to return an event exactly as it was sent: how its
	// timestamp was written, and which optional members were null or empty. Only package event
	// creates and reads these strings. Usually all rows share one.
	Shapes  Codes
	Sources Codes // source of the write key; absent without a key

	// Columns are sorted by (Path, Kind). A row has a value in at most one column of a path.
	Columns []Column
}

// Codes is an optional text per row, encoded with a dictionary: 0 is absent, and c is Dict.At(c-1).
type Codes struct {
	Row  []uint32
	Dict Strings
}

// At returns the string of a row. ok is false if it is absent. The bytes must not be modified.
func (c *Codes) At(row int) (str []byte, ok bool) {
	code := c.Row[row]
	if code == 0 {
		return nil, false
	}
	return c.Dict.At(int(code - 1)), true
}

// Column holds the values of one path and kind.
type Column struct {
	// Path is the path from the event's top level, joined by dots: properties.price,
	// context.device.model. A backslash escapes dots and backslashes in keys. See JoinPath.
	Path string
	Kind Kind

	// Rows are the rows with a value, in ascending order. nil means every row has one.
	Rows []uint32

	// Exactly one of these holds the values, in the order of Rows.
	Codes []uint32  // kinds with text: value i is Dict.At(Codes[i]), or Dict.At(i) if Codes is nil
	Dict  Strings   // kinds with text
	Nums  []float64 // KindNumber
	Ints  []int64   // KindInt
	Bools []bool    // KindBool
}

// Len returns the number of rows with a value, in a batch of n rows.
func (c *Column) Len(n int) int {
	if c.Rows == nil {
		return n
	}
	return len(c.Rows)
}

// Row returns the row of value i.
func (c *Column) Row(i int) int {
	if c.Rows == nil {
		return i
	}
	return int(c.Rows[i])
}

// Text returns value i of a kind with text. The bytes must not be modified.
func (c *Column) Text(i int) []byte {
	if c.Codes != nil {
		i = int(c.Codes[i])
	}
	return c.Dict.At(i)
}

// Strings is a list of byte strings in one buffer.
type Strings struct {
	Off   []uint32 // one more than the number of strings, or empty
	Bytes []byte
}

// Len returns the number of strings.
func (t *Strings) Len() int { return max(len(t.Off)-1, 0) }

// At returns string i. The bytes must not be modified.
func (t *Strings) At(i int) []byte { return t.Bytes[t.Off[i]:t.Off[i+1]:t.Off[i+1]] }

// Append adds a string and returns its index.
func (t *Strings) Append(str []byte) int {
	if len(t.Off) == 0 {
		t.Off = append(t.Off, 0)
	}
	t.Bytes = append(t.Bytes, str...)
	t.Off = append(t.Off, uint32(len(t.Bytes)))
	return len(t.Off) - 2
}

// Reset removes all strings and keeps the memory.
func (t *Strings) Reset() { t.Off, t.Bytes = t.Off[:0], t.Bytes[:0] }

// IDString appends the eventId of a row, as it was sent, to dst.
func (b *Batch) IDString(dst []byte, row int) []byte {
	id := b.IDs[row]
	if b.IDIsString != nil && b.IDIsString[row] {
		off := id.Hi >> 16
		return append(dst, b.IDBytes[off:off+id.Hi&0xffff]...)
	}
	return AppendUUID(dst, id)
}

const hexDigits = "0123456789abcdef"

// AppendUUID appends the canonical text of id.
func AppendUUID(dst []byte, id ID) []byte {
	for shift := 60; shift >= 0; shift -= 4 {
		if shift == 28 || shift == 12 {
			dst = append(dst, '-')
		}
		dst = append(dst, hexDigits[id.Hi>>shift&15])
	}
	for shift := 60; shift >= 0; shift -= 4 {
		if shift == 60 || shift == 44 {
			dst = append(dst, '-')
		}
		dst = append(dst, hexDigits[id.Lo>>shift&15])
	}
	return dst
}

// ParseUUID parses the canonical text of a UUID: 36 bytes, lower case, any version. ok is false for
// any other string.
func ParseUUID(str []byte) (id ID, ok bool) {
	if len(str) != 36 || str[8] != '-' || str[13] != '-' || str[18] != '-' || str[23] != '-' {
		return ID{}, false
	}
	be := binary.BigEndian
	w0, bad0 := hexWord(be.Uint64(str))
	w1, bad1 := hexWord(uint64(be.Uint32(str[9:]))<<32 | uint64(be.Uint32(str[14:])))
	w2, bad2 := hexWord(uint64(be.Uint32(str[19:]))<<32 | uint64(be.Uint32(str[24:])))
	w3, bad3 := hexWord(be.Uint64(str[28:]))
	return ID{Hi: w0<<32 | w1, Lo: w2<<32 | w3}, bad0|bad1|bad2|bad3 == 0
}

// hexWord parses eight lower-case hexadecimal digits at once; the first one becomes the highest
// byte. bad is nonzero if one of them is invalid.
func hexWord(x uint64) (v, bad uint64) {
	const each = 0x0101010101010101
	deadLetter := x >> 6 & each                         // set for a to f, clear for 0 to 9
	v = x&(each*0x0f) + deadLetter*9                    // the value of each digit in its byte
	bad = x&(each*0xf0) ^ (each*0x30 + deadLetter*0x30) // '0' is 0x30, 'a' is 0x61
	bad |= (v+each*6)>>4&each ^ deadLetter              // letters must be 10 or more, digits less
	bad |= v & (each * 0xf0)                            // and none above 15
	v = (v | v>>4) & 0x00ff00ff00ff00ff
	v = (v | v>>8) & 0x0000ffff0000ffff
	return (v | v>>16) & 0xffffffff, bad
}

// Hash returns a uniformly distributed hash for filters and tables.
func (id ID) Hash(isString bool) uint64 {
	h := id.Lo
	if !isString {
		h ^= id.Hi * 0x9e3779b97f4a7c15
	}
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 32
	return h
}

// ExactInFloat reports whether a float64 can hold v exactly.
func ExactInFloat(v int64) bool { return v >= -1<<53 && v <= 1<<53 }

// JoinPath appends key to the path of its parent ("" for the top level).
func JoinPath(parent, key string) string {
	esc := make([]byte, 0, len(parent)+1+len(key))
	if parent != "" {
		esc = append(append(esc, parent...), '.')
	}
	for i := range len(key) {
		if key[i] == '.' || key[i] == '\\' {
			esc = append(esc, '\\')
		}
		esc = append(esc, key[i])
	}
	return string(esc)
}

// SplitPath returns the keys of a path.
func SplitPath(path string) []string {
	var keys []string
	var key []byte
	for i := 0; i < len(path); i++ {
		switch {
		case path[i] == '\\' && i+1 < len(path):
			i++
			key = append(key, path[i])
		case path[i] == '.':
			keys = append(keys, string(key))
			key = key[:0]
		default:
			key = append(key, path[i])
		}
	}
	return append(keys, string(key))
}

// MinTime and MaxTime limit event times to 1900-01-01 to 2200-01-01, in microseconds since the Unix
// epoch. The collector rejects other times, so that adding a conversion window cannot overflow.
const (
	MinTime = -2208988800 * 1e6
	MaxTime = 7258118400 * 1e6
)
