package value

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Pattern describes a set of strings to systems that have regular expressions, but other rules for comparing values:
// SDKs that evaluate flags, and SQL engines. It uses only syntax that RE2, JavaScript and Java share.
type Pattern struct {
	Match  string // "" for every string
	Except string // "" for none
}

// Pattern returns the strings that the comparison holds for, if the operand is a number, or the version of a release in
// an order. Of the strings that are written like numbers, it knows those without an exponent, and takes all their digits
// as they are, where Compare rounds after about 16.
func (o *Operand) Pattern() (p Pattern, ok bool) {
	if o.IsVersion() {
		return o.versionPattern(), o.version.prerelease == nil
	}
	n, ok := o.Number.(float64)
	if !ok || o.isString {
		return p, false
	}
	equal, further := decimalPatterns(math.Abs(n))
	sign, away := "", Greater // the operator for numbers that are further from 0
	switch {
	case n < 0:
		sign, away = "-", Less
	case n == 0:
		equal = "-?" + equal
	}
	whole := func(alternatives ...string) string { return "^" + sign + anyOf(alternatives...) + "$" }
	if !o.Op.IsOrder() {
		return Pattern{Match: whole(equal)}, true
	}
	return o.Op.pattern(away, `^-?(?:0|[1-9][0-9]*)(?:[.][0-9]+)?$`, whole(further), whole(further, equal)), true
}

// pattern returns the part of all strings for which an order holds, given those for which a strict order holds, and the
// same with the equal ones.
func (o Op) pattern(strict Op, all, beyond, beyondOrEqual string) Pattern {
	switch {
	case o == strict:
		return Pattern{Match: beyond}
	case o.Holds(1) == strict.Holds(1):
		return Pattern{Match: beyondOrEqual}
	case o.Holds(0):
		return Pattern{Match: all, Except: beyond}
	}
	return Pattern{Match: all, Except: beyondOrEqual}
}

// decimalPatterns match the decimals without a sign that equal n, and those above it.
func decimalPatterns(n float64) (equal, above string) {
	whole, fraction, _ := strings.Cut(floatDigits(n), ".")
	equal = whole + `(?:[.]0+)?`
	if fraction != "" {
		equal = whole + "[.]" + fraction + "0*"
	}
	fractions := append(digitsAbove(fraction, false), fraction+"0*[1-9]")
	return equal, wholeAbove(whole) + `[0-9]*(?:[.][0-9]+)?|` + whole + "[.]" + anyOf(fractions...) + "[0-9]*"
}

func (o *Operand) versionPattern() Pattern {
	const (
		endOfRelease = `(?:[.]0+)*(?:$|[^0-9.-]|[.](?:$|[^0-9]))`
		otherAbove   = `[^\x00-9v]|v(?:$|[^0-9])` // strings that are not versions, and come after all digits
	)
	parts := strings.Split(string(o.version.numbers), ".")
	for len(parts) > 1 && strings.Trim(parts[len(parts)-1], "0") == "" {
		parts = parts[:len(parts)-1]
	}
	above := `(?:0+[.])*0*[1-9]`
	for i, part := range slices.Backward(parts) {
		parts[i] = "0*" + cmp.Or(strings.TrimLeft(part, "0"), "0")
		above = anyOf("0*"+wholeAbove(part), parts[i]+"[.]"+above)
	}
	above = otherAbove + "|v?" + above
	equal := "v?" + strings.Join(parts, "[.]") + endOfRelease
	return o.Op.pattern(Greater, "", "^"+anyOf(above), "^"+anyOf(above, equal))
}

// wholeAbove matches the beginning of the whole numbers above one, if they have no zeros in front.
func wholeAbove(digits string) string {
	digits = strings.TrimLeft(digits, "0")
	return anyOf(append(digitsAbove(digits, true), fmt.Sprintf("[1-9][0-9]{%d}", len(digits)))...)
}

// digitsAbove match digits that first differ from the given ones by a higher digit. With sameLength, they must be as many.
func digitsAbove(digits string, sameLength bool) (alternatives []string) {
	for i, digit := range digits {
		if digit == '9' {
			continue
		}
		one := fmt.Sprintf("%s[%c-9]", digits[:i], digit+1)
		if left := len(digits) - i - 1; sameLength && left > 0 {
			one += fmt.Sprintf("[0-9]{%d}", left)
		}
		alternatives = append(alternatives, one)
	}
	return alternatives
}

func anyOf(alternatives ...string) string { return "(?:" + strings.Join(alternatives, "|") + ")" }
