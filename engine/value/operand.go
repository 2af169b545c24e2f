package value

import (
	"bytes"
	"cmp"
	"time"
)

// Op is the operator of a comparison.
type Op uint8

// The comparisons.
const (
	Equal Op = iota
	NotEqual
	Less
	LessEqual
	Greater
	GreaterEqual
)

var opNames = [...]string{
	Equal: "=", NotEqual: "!=", Less: "<", LessEqual: "<=", Greater: ">", GreaterEqual: ">=",
}

// String is the operator as it is written.
func (o Op) String() string { return opNames[o] }

// IsOrder reports whether the operator is one of <, <=, > and >=.
func (o Op) IsOrder() bool { return o >= Less }

// Holds reports whether the result of a comparison satisfies the operator. NotEqual holds like Equal: callers negate the
// whole test, so that != is also true of missing values and of arrays without an equal element.
func (o Op) Holds(order int) bool {
	switch o {
	case Less:
		return order < 0
	case LessEqual:
		return order <= 0
	case Greater:
		return order > 0
	case GreaterEqual:
		return order >= 0
	}
	return order == 0
}

// Operand is the right side of a comparison, with everything that it can stand for.
//
// People send one property as a number from one place and as a string from another. So values of different types are
// compared where one meaning is usual:
//
//   - A string that is written like a number, or is "true" or "false", counts as that when the other side is a number or
//     a boolean.
//   - Two strings are equal only if all their bytes are.
//   - Two strings are ordered by time if both are times, else as versions if the operand is written like one and the
//     value begins like one, else by bytes with runs of digits as numbers.
//   - Booleans have no order. No other pair can be compared, which makes every operator but != false.
//
// A comparison with an array holds if it holds for an element. That is left to callers, which know how arrays are stored.
type Operand struct {
	Op Op
	// Number and Bool are the operand as a number and as a boolean; nil if it is none.
	Number, Bool any

	isString bool
	bytes    []byte
	version  *version
	time     *int64
	location *time.Location
}

// NewOperand prepares comparisons with a string, boolean or number. Times without a zone are in the location.
func NewOperand(op Op, literal any, location *time.Location) *Operand {
	o := &Operand{Op: op, location: location}
	switch v := literal.(type) {
	case bool:
		o.Bool = v
	case string:
		o.isString = true
		o.bytes = []byte(v)
		if IsNumber(o.bytes) {
			o.Number = ParseNumber(o.bytes)
		}
		if v == "true" || v == "false" {
			o.Bool = v == "true"
		}
		if t, ok := ParseTime(v); ok {
			o.time = new(t.Resolve(location))
		}
		if versionLiteral.MatchString(v) {
			parsed, _ := parseVersion(o.bytes)
			o.version = &parsed
		}
	default:
		o.Number = v
	}
	if op.IsOrder() {
		o.Bool = nil
	}
	return o
}

// IsVersion reports whether strings are ordered as versions.
func (o *Operand) IsVersion() bool { return o.version != nil && o.Op.IsOrder() }

// Accepts reports whether the comparison holds for a scalar; see Op.Holds for NotEqual.
func (o *Operand) Accepts(v any) bool {
	order, ok := o.Compare(v)
	return ok && o.Op.Holds(order)
}

// Compare orders a scalar relative to the operand. ok is false if the two cannot be compared.
func (o *Operand) Compare(v any) (order int, ok bool) {
	switch v := v.(type) {
	case string:
		return o.CompareString([]byte(v))
	case bool:
		if v == o.Bool {
			return 0, true
		}
		return 1, o.Bool != nil
	case float64, int64, BigInt:
		return CompareNumbers(v, o.Number), o.Number != nil
	}
	return 0, false
}

// CompareString is Compare for the bytes of a string.
func (o *Operand) CompareString(s []byte) (order int, ok bool) {
	switch {
	case o.isString && o.Op.IsOrder():
		return o.orderString(s), true
	case o.isString:
		return bytes.Compare(s, o.bytes), true
	case string(s) == "true" || string(s) == "false":
		return o.Compare(s[0] == 't')
	case o.Number != nil && IsNumber(s):
		return o.Compare(ParseNumber(s))
	}
	return 0, false
}

func (o *Operand) orderString(s []byte) int {
	if o.time != nil {
		if t, ok := ParseTime(string(s)); ok {
			return cmp.Compare(t.Resolve(o.location), *o.time)
		}
	}
	if o.version == nil {
		return compareNatural(s, o.bytes)
	}
	if v, ok := parseVersion(s); ok {
		return v.compare(*o.version)
	}
	return compareNatural(s, o.version.numbers)
}
