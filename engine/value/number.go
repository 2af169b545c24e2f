package value

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"spoor/segment/batch"
)

// BigInt is a whole number beyond int64 with more digits than a float64 holds. Such numbers are usually
// ids, so they are equal only if all digits are. Sums and averages use the nearest float64.
type BigInt struct {
	Digits string // decimal, with a sign if negative
	Num    float64
}

// MarshalJSON writes all digits.
func (b BigInt) MarshalJSON() ([]byte, error) { return []byte(b.Digits), nil }

// IsNumber reports whether a string is written like a number in JSON.
func IsNumber(s []byte) bool {
	return len(s) > 0 && (s[0] == '-' || isDigit(s[0])) && isDigit(s[len(s)-1]) && json.Valid(s)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// ParseNumber returns the value of a JSON number, or nil if it is out of range. Equal numbers get the same type however
// they were written. Whole numbers are exact, because many are IDs; others become the nearest float64.
func ParseNumber(s []byte) any {
	v, err := strconv.ParseFloat(string(s), 64)
	switch {
	case err != nil:
		return nil
	case math.Abs(v) < 1<<53:
		return v
	}
	if n, err := strconv.ParseInt(string(s), 10, 64); err == nil && !batch.ExactInFloat(n) {
		return n
	}
	if math.Abs(v) < 1<<63 {
		if batch.ExactInFloat(int64(v)) {
			return v
		}
		return int64(v)
	}
	digits, exponent, negative := Decimal(string(s))
	if exponent < 0 {
		return v
	}
	digits += strings.Repeat("0", exponent)
	if negative {
		digits = "-" + digits
	}
	if digits == floatDigits(v) {
		return v
	}
	return BigInt{Digits: digits, Num: v}
}

// NumberIn returns the number that a string is written like, or NaN.
func NumberIn(s []byte) float64 {
	if !IsNumber(s) {
		return math.NaN()
	}
	return Float(ParseNumber(s))
}

// Float returns a number as a float64, and NaN for a value of any other type.
func Float(value any) float64 {
	switch n := value.(type) {
	case float64:
		return n
	case int64:
		return float64(n)
	case BigInt:
		return n.Num
	}
	return math.NaN()
}

// Decimal returns a JSON number as digits times ten to the exponent,
// without zeros at either end of the digits. Zero has no digits.
func Decimal(text string) (digits string, exponent int, negative bool) {
	if text[0] == '-' {
		negative, text = true, text[1:]
	}
	if e := strings.IndexAny(text, "eE"); e >= 0 {
		exponent, _ = strconv.Atoi(text[e+1:])
		text = text[:e]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	exponent -= len(fraction)
	digits = strings.TrimLeft(whole+fraction, "0")
	n := len(digits)
	digits = strings.TrimRight(digits, "0")
	exponent += n - len(digits)
	if digits == "" {
		return "", 0, false
	}
	return digits, exponent, negative
}

// CompareNumbers orders two numbers exactly, whichever of the three types they have.
func CompareNumbers(a, b any) int {
	// Rounding to a float64 keeps the order, so only numbers that round to the same one need a closer look.
	x, y := Float(a), Float(b)
	if x != y || math.Abs(x) < 1<<53 {
		return cmp.Compare(x, y)
	}
	p, q := digitsOf(a), digitsOf(b)
	order := cmp.Or(cmp.Compare(len(p), len(q)), strings.Compare(p, q))
	if x < 0 {
		return -order
	}
	return order
}

// floatDigits writes a large float64 as it is exported: the fewest digits that identify it, then zeros.
func floatDigits(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// digitsOf writes a large whole number.
func digitsOf(number any) string {
	switch n := number.(type) {
	case BigInt:
		return n.Digits
	case int64:
		return strconv.FormatInt(n, 10)
	case float64:
		if math.Abs(n) < 1<<63 {
			return strconv.FormatInt(int64(n), 10)
		}
		return floatDigits(n)
	}
	return ""
}
