package event

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"spoor/engine/value"
	"spoor/segment/batch"
)

// Repairs is a set of kinds of values that were repaired, so that an event could be stored.
type Repairs uint16

// Kinds of repairs. RepairNames has their names.
const (
	RepairedNaN       Repairs = 1 << iota // NaN or Infinity, stored as text
	RepairedNumber                        // too large or too long for a number, stored as text
	RepairedUTF8                          // half an emoji, or another encoding
	RepairedControl                       // a control character that was not escaped
	RepairedDuplicate                     // the last of several members with one name counts
	RepairedDepth                         // nested too deeply, stored as text
	RepairedTime                          // other digits or calendar, or a date that stands for none
)

// RepairNames are the names of the kinds of repairs, in the order of their bits.
var RepairNames = [...]string{
	"not_a_number", CodeNumberRange, CodeInvalidUTF8, "control_character", CodeDuplicateKey, CodeTooDeep,
	CodeBadTimestamp,
}

// JSON returns the names of the kinds as a JSON array.
func (kinds Repairs) JSON() []byte {
	list := []byte{'['}
	for i, name := range RepairNames {
		if kinds&(1<<i) != 0 {
			list = append(strconv.AppendQuote(list, name), ',')
		}
	}
	return append(bytes.TrimSuffix(list, []byte{','}), ']')
}

// Where an event keeps which values were repaired, and a timestamp that was replaced.
const (
	markRepaired = "context.spoor.repaired"
	markSentTime = "context.spoor.sentTimestamp"
)

// repaired is the result of a repair.
type repaired struct {
	kinds    Repairs
	json     []byte // the event, valid
	end      int    // index after the event in the input
	sentTime []byte // a timestamp that was removed from the event
	badTime  bool   // whether sentTime is a time that nobody can read
}

// readRepaired reads the rejected event at p again, with invalid values repaired. If it returns -1,
// the event can't be stored.
func (d *Decoder) readRepaired(p int, alone bool) int {
	fixed, ok := d.repair(p)
	if !ok || alone && space(d.data, fixed.end) < len(d.data) {
		return -1
	}
	first := d.rej
	d.data = fixed.json
	next := d.readValid(0, true)
	d.repaired = fixed
	if next < 0 {
		d.rej = first
		return -1
	}
	if d.ev.name.n == 0 && fixed.badTime { // perhaps an identify call, which has no dead letter
		d.rej = first
		return -1
	}
	return fixed.end
}

// repair repairs the rejected object at p. ok is false if that is impossible, or no remedy.
func (d *Decoder) repair(p int) (fixed repaired, ok bool) {
	if p >= len(d.data) || d.data[p] != '{' {
		return fixed, false
	}
	switch d.rej.Code {
	case CodeMalformed, CodeInvalidUTF8, CodeNumberTooLong, CodeNumberRange, CodeDuplicateKey, CodeTooDeep,
		CodeBadTimestamp:
	default:
		return fixed, false
	}
	r := repairer{limits: &d.limits, in: d.data[:min(len(d.data), p+d.limits.EventBytes)]}
	r.end = r.object(p, 1)
	r.json = r.out
	return r.repaired, r.end >= 0 && (r.kinds != 0 || r.badTime)
}

// markRepairs records in the event what was repaired.
func (d *Decoder) markRepairs() {
	if kinds := d.repaired.kinds; kinds != 0 {
		if i := d.draft.Find(markRepaired); i >= 0 && d.draft.Kind(i) == batch.KindJSON { // of Repair
			for kind, name := range RepairNames {
				if bytes.Contains(d.draft.Text(i), []byte(name)) {
					kinds |= 1 << kind
				}
			}
		}
		d.draft.RemoveAt(markRepaired)
		if d.draft.AddString(markRepaired, nil) {
			d.draft.SetJSON(len(d.leaves)-1, kinds.JSON())
		}
	}
	if len(d.repaired.sentTime) > 0 {
		d.draft.RemoveAt(markSentTime)
		d.draft.AddString(markSentTime, d.repaired.sentTime)
	}
}

// Repair returns a JSON object of another format than that of events as valid JSON, with the same repairs
// except those of times. Strings of the members in ids stay different. ok is false if that is impossible.
func Repair(object []byte, ids map[string]bool) (valid []byte, kinds Repairs, ok bool) {
	limits := DefaultLimits()
	p := space(object, 0)
	if p >= len(object) || object[p] != '{' || len(object) > limits.EventBytes {
		return nil, 0, false
	}
	r := repairer{limits: &limits, in: object, foreignIDs: ids, isForeign: true}
	if end := r.object(p, 1); end < 0 || space(object, end) < len(object) {
		return nil, 0, false
	}
	return r.out, r.kinds, true
}

// ValidString returns its argument if that is UTF-8, and otherwise reads it as Latin-1.
func ValidString(text []byte) []byte {
	r := repairer{}
	return r.validString(text)
}

// NormalizeTime returns a time in any format with ASCII digits, and without the Buddhist calendar if it begins
// with the year.
func NormalizeTime(text string) string {
	return string(fromBuddhist(withASCIIDigits([]byte(text))))
}

// CanRepairTime reports whether a timestamp that is not valid can be repaired.
func CanRepairTime(text []byte) bool {
	fixed, ok := readableTime(text)
	return ok || StandsForNoTime(string(fixed))
}

// readableTime returns a time in the form that events have. ok is false if nobody can read it.
func readableTime(text []byte) (fixed []byte, ok bool) {
	fixed = withASCIIDigits(text)
	if !isReadableTime(fixed) {
		fixed = fromNamedForm(fromBuddhist(fixed))
	}
	return fixed, isReadableTime(fixed)
}

// repairer rewrites an event that is not valid as valid JSON. It accepts what widespread JSON writers
// produce, and nothing whose structure is in doubt.
type repairer struct {
	repaired
	limits *Limits
	in     []byte
	out    []byte
	text   []byte // the last string
	isID   bool   // the next strings are ids, which must stay different

	isForeign  bool            // the object is not an event
	foreignIDs map[string]bool // names of its ids
}

// value rewrites the value at p and returns the index after it, or -1. depth counts the enclosing
// objects and arrays.
func (r *repairer) value(p, depth int) int {
	if p >= len(r.in) {
		return -1
	}
	switch c := r.in[p]; {
	case c == '"':
		next := r.string(p + 1)
		if next >= 0 {
			r.out = appendString(r.out, r.text)
		}
		return next
	case (c == '{' || c == '[') && depth >= r.limits.Depth:
		end := skipValue(r.in, p)
		if end >= 0 {
			r.kinds |= RepairedDepth
			r.out = appendString(r.out, r.validString(r.in[p:end]))
		}
		return end
	case c == '{':
		return r.object(p, depth+1)
	case c == '[':
		return r.array(p, depth+1)
	}
	return r.scalar(p)
}

func (r *repairer) array(p, depth int) int {
	r.out = append(r.out, '[')
	p = space(r.in, p+1)
	if p < len(r.in) && r.in[p] == ']' {
		r.out = append(r.out, ']')
		return p + 1
	}
	for {
		if p = r.value(p, depth); p < 0 {
			return -1
		}
		if p = space(r.in, p); p >= len(r.in) {
			return -1
		}
		switch r.in[p] {
		case ',':
			r.out = append(r.out, ',')
			p = space(r.in, p+1)
		case ']':
			r.out = append(r.out, ']')
			return p + 1
		default:
			return -1
		}
	}
}

// object rewrites the object at p. Each member ends with a comma until the object ends. An earlier
// member with the same name is overwritten with spaces.
func (r *repairer) object(p, depth int) int {
	type extent struct{ from, to int }
	r.out = append(r.out, '{')
	p = space(r.in, p+1)
	if p < len(r.in) && r.in[p] == '}' {
		r.out = append(r.out, '}')
		return p + 1
	}
	earlier := map[string]extent{}
	for {
		if p >= len(r.in) || r.in[p] != '"' {
			return -1
		}
		if p = r.string(p + 1); p < 0 {
			return -1
		}
		name := string(r.text)
		if p = space(r.in, p); p >= len(r.in) || r.in[p] != ':' {
			return -1
		}
		p = space(r.in, p+1)
		if same, ok := earlier[name]; ok {
			r.kinds |= RepairedDuplicate
			copy(r.out[same.from:same.to], bytes.Repeat([]byte{' '}, same.to-same.from))
		}
		from := len(r.out)
		r.out = append(appendString(r.out, []byte(name)), ':')
		if p = r.member(p, name, from, depth); p < 0 {
			return -1
		}
		if len(r.out) > from {
			r.out = append(r.out, ',')
		}
		earlier[name] = extent{from, len(r.out)}
		if p = space(r.in, p); p >= len(r.in) {
			return -1
		}
		switch r.in[p] {
		case ',':
			p = space(r.in, p+1)
		case '}':
			r.out = append(bytes.TrimSuffix(bytes.TrimRight(r.out, " "), []byte{','}), '}')
			return p + 1
		default:
			return -1
		}
	}
}

// member rewrites the value of a member that starts at r.out[from].
func (r *repairer) member(p int, name string, from, depth int) int {
	if r.isForeign {
		outer := r.isID
		r.isID = r.foreignIDs[name]
		defer func() { r.isID = outer }()
		return r.value(p, depth)
	}
	if depth == 1 {
		switch members[name] {
		case memberTimestamp:
			return r.timestamp(p, from)
		case memberEventID, memberUserID, memberAnonymousID:
			r.isID = true
			defer func() { r.isID = false }()
		}
	}
	return r.value(p, depth)
}

// scalar rewrites a number or literal.
func (r *repairer) scalar(p int) int {
	end := p
	for end < len(r.in) && !strings.ContainsRune(",]} \t\r\n", rune(r.in[end])) {
		end++
	}
	token := r.in[p:end]
	switch string(token) {
	case "true", "false", "null":
		r.out = append(r.out, token...)
		return end
	}
	if isNumber(token) {
		_, err := strconv.ParseFloat(string(token), 64)
		if err == nil && len(token) <= r.limits.NumberBytes {
			r.out = append(r.out, token...)
			return end
		}
		r.kinds |= RepairedNumber
		r.out = appendString(r.out, token)
		return end
	}
	switch strings.ToLower(strings.TrimLeft(string(token), "+-")) {
	case "nan", "inf", "infinity":
		r.kinds |= RepairedNaN
		r.out = appendString(r.out, token)
		return end
	}
	return -1
}

// isNumber reports whether a string is a JSON number.
func isNumber(text []byte) bool {
	text = bytes.TrimPrefix(text, []byte{'-'})
	i := digitsEnd(text, 0)
	if i == 0 || text[0] == '0' && i > 1 {
		return false
	}
	if i < len(text) && text[i] == '.' {
		dot := i
		if i = digitsEnd(text, i+1); i == dot+1 {
			return false
		}
	}
	if i < len(text) && text[i]|0x20 == 'e' {
		i++
		if i < len(text) && (text[i] == '+' || text[i] == '-') {
			i++
		}
		exponent := i
		if i = digitsEnd(text, i); i == exponent {
			return false
		}
	}
	return i == len(text)
}

// string reads the string whose first byte is at p into r.text. It returns the index after the closing
// quote, or -1.
func (r *repairer) string(p int) int {
	text := r.text[:0]
	for p < len(r.in) {
		c := r.in[p]
		switch {
		case c == '"':
			r.text = r.validString(text)
			return p + 1
		case c < ' ':
			r.kinds |= RepairedControl
		case c == '\\':
			if p+1 >= len(r.in) {
				return -1
			}
			if r.in[p+1] == 'u' {
				char, size := unicodeEscape(r.in[p:])
				switch {
				case size == 0:
					return -1
				case char < 0:
					r.kinds |= RepairedUTF8
					text = r.appendLost(text, r.in[p:p+size])
				default:
					text = utf8.AppendRune(text, char)
				}
				p += size
				continue
			}
			i := strings.IndexByte(`"\/bfnrt`, r.in[p+1])
			if i < 0 {
				return -1
			}
			text = append(text, "\"\\/\b\f\n\r\t"[i])
			p += 2
			continue
		}
		text = append(text, c)
		p++
	}
	return -1
}

// appendLost appends what takes the place of a character that can't be read. In ids, its code is kept:
// two ids must not become equal.
func (r *repairer) appendLost(dst, sent []byte) []byte {
	if !r.isID {
		return utf8.AppendRune(dst, utf8.RuneError)
	}
	if sent[0] == '\\' {
		return append(dst, sent...)
	}
	quoted := strconv.AppendQuoteToASCII(nil, string(sent))
	return append(dst, quoted[1:len(quoted)-1]...)
}

// firstLatin1 is the first printable character of Latin-1 beyond ASCII.
const firstLatin1 = 0xa0

// validString returns a string in UTF-8. Single bytes that are no UTF-8 are read as Latin-1, unless other
// characters of the text are UTF-8; then the text was damaged.
func (r *repairer) validString(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	r.kinds |= RepairedUTF8
	isUTF8 := false
	for rest := text; len(rest) > 0 && !isUTF8; {
		_, size := utf8.DecodeRune(rest)
		isUTF8 = size > 1
		rest = rest[size:]
	}
	out := make([]byte, 0, len(text)+len(text)/4)
	for len(text) > 0 {
		char, size := utf8.DecodeRune(text)
		if char != utf8.RuneError || size > 1 {
			out = append(out, text[:size]...)
			text = text[size:]
			continue
		}
		size = partialRune(text)
		if size == 1 && !isUTF8 && text[0] >= firstLatin1 {
			out = utf8.AppendRune(out, rune(text[0]))
		} else {
			out = r.appendLost(out, text[:size])
		}
		text = text[size:]
	}
	return out
}

// partialRune returns the length of the incomplete character at the start of a string, at least 1.
func partialRune(text []byte) int {
	for size := min(len(text), utf8.UTFMax-1); size > 1; size-- {
		if !utf8.FullRune(text[:size]) {
			return size
		}
	}
	return 1
}

// timestamp rewrites the timestamp at p, whose member starts at r.out[from]. It removes times that stand
// for none, so that the event gets the time of receipt.
func (r *repairer) timestamp(p, from int) int {
	start := len(r.out)
	next := r.value(p, 1)
	if next < 0 {
		return -1
	}
	text := bytes.Trim(r.out[start:], `"`)
	if r.in[p] == '"' {
		text = r.text
	}
	fixed, ok := readableTime(text)
	if ok {
		if !bytes.Equal(fixed, text) {
			r.kinds |= RepairedTime
			r.out = appendString(r.out[:start], fixed)
		}
		return next
	}
	if StandsForNoTime(string(fixed)) {
		r.kinds |= RepairedTime
	} else {
		r.badTime = true
	}
	if string(text) != "null" {
		r.sentTime = bytes.Clone(text[:min(len(text), maxTimestampBytes)])
		r.sentTime = bytes.ToValidUTF8(r.sentTime, nil)
	}
	r.out = r.out[:from]
	return next
}

const minUnixMicros = value.MinUnixSeconds * microsPerSecond

// isReadableTime reports whether a new event can have a timestamp as it is.
func isReadableTime(text []byte) bool {
	if ts, ok := parseTimestamp(text); ok {
		return !IsZeroTime(ts.time)
	}
	micros, ok := value.ParseUnixTime(text)
	return ok && max(micros, -micros) >= minUnixMicros
}

// IsZeroTime reports whether a time in microseconds is a Unix time of 0 or -1, as a clock in any zone may show it.
func IsZeroTime(micros int64) bool { return max(micros, -micros) < secondsPerDay*microsPerSecond }

// maxZeroMicros is the largest Unix time that stands for none: 1000, which is 1 after a conversion to milliseconds.
const maxZeroMicros = 1000 * microsPerSecond

// zeroTimePrefixes begin the zero times of MySQL (the year 0), and of Go and .NET (the year 1): as a date, as a Unix
// time in any unit, and as the overflow that Go returns for nanoseconds.
var zeroTimePrefixes = []string{"0000-", "0001-01-01", "-621355", "-6795364578871345152"}

// StandsForNoTime reports whether a string is what languages and databases write for a time that was never set. It is
// the one rule for the API, the SDKs of other products and imports.
func StandsForNoTime(text string) bool {
	switch strings.ToLower(strings.Trim(text, "+-")) {
	case "", "null", "nan", "inf", "infinity":
		return true
	}
	if micros, ok := value.ParseUnixTime([]byte(text)); ok {
		return max(micros, -micros) <= maxZeroMicros
	}
	if t, ok := value.ParseTime(text); ok && IsZeroTime(t.Micros) {
		return true
	}
	return slices.ContainsFunc(zeroTimePrefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// withASCIIDigits replaces the decimal digits of other scripts, such as Arabic.
func withASCIIDigits(text []byte) []byte {
	return bytes.Map(func(char rune) rune {
		if char < utf8.RuneSelf || !unicode.IsDigit(char) {
			return char
		}
		for _, digits := range unicode.Nd.R16 { // each range has all ten digits, perhaps several times
			if rune(digits.Lo) <= char && char <= rune(digits.Hi) {
				return '0' + (char-rune(digits.Lo))%10
			}
		}
		return char
	}, text)
}

// buddhistYears is how far the Thai calendar is ahead. Its years are beyond those that an event can have.
const buddhistYears = 543

func fromBuddhist(text []byte) []byte {
	const yearDigits = 4
	if digitsEnd(text, 0) != yearDigits {
		return text
	}
	year, _ := strconv.Atoi(string(text[:yearDigits]))
	if year < 1900+buddhistYears || year > 2199+buddhistYears {
		return text
	}
	return append(strconv.AppendInt(nil, int64(year-buddhistYears), 10), text[yearDigits:]...)
}

// fromNamedForm rewrites a time that names its zone as RFC 3339, and returns anything else unchanged.
func fromNamedForm(text []byte) []byte {
	if t, ok := value.ParseZonedTime(string(text)); ok {
		return t.AppendFormat(nil, time.RFC3339Nano)
	}
	return text
}
