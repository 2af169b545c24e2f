package value

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
)

// version is a version number as apps report it. It follows Semantic Versioning 2.0 (https://semver.org), and is more
// lenient: a "v" in front is ignored, there can be any number of parts, missing parts are 0, and any suffix that does not
// begin with "-" is build metadata, as in "2.1.0 (417)".
type version struct {
	numbers    []byte // with the dots between them
	prerelease []byte // nil for a release
}

// versionLiteral is what a condition must be written like to compare versions. Values are read more leniently.
var versionLiteral = regexp.MustCompile(`^v?[0-9]+(\.[0-9]+)+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`)

// parseVersion reads a string that begins with a digit, or with "v" and a digit.
func parseVersion(s []byte) (v version, ok bool) {
	s = bytes.TrimPrefix(s, []byte("v"))
	end := leadingDigits(s)
	if end == 0 {
		return v, false
	}
	for end+1 < len(s) && s[end] == '.' && isDigit(s[end+1]) {
		end += 1 + leadingDigits(s[end+1:])
	}
	v.numbers = s[:end]
	if end < len(s) && s[end] == '-' {
		v.prerelease, _, _ = bytes.Cut(s[end:], []byte("+"))
	}
	return v, true
}

var dot = []byte(".")

func (v version) compare(o version) int {
	for a, b := v.numbers, o.numbers; len(a)+len(b) > 0; {
		var x, y []byte
		x, a, _ = bytes.Cut(a, dot)
		y, b, _ = bytes.Cut(b, dot)
		if order := compareDigits(x, y); order != 0 {
			return order
		}
	}
	if v.prerelease == nil || o.prerelease == nil { // a prerelease comes before its release
		return cmp.Compare(len(o.prerelease), len(v.prerelease))
	}
	return slices.CompareFunc(bytes.Split(v.prerelease[1:], dot), bytes.Split(o.prerelease[1:], dot), compareIdentifiers)
}

// compareIdentifiers orders two parts of a prerelease: numbers by value, and before all words.
func compareIdentifiers(a, b []byte) int {
	isNumber, isNumberToo := leadingDigits(a) == len(a), leadingDigits(b) == len(b)
	switch {
	case isNumber && isNumberToo:
		return compareDigits(a, b)
	case isNumber:
		return -1
	case isNumberToo:
		return 1
	}
	return bytes.Compare(a, b)
}

// compareDigits orders whole numbers of any length. No digits are 0.
func compareDigits(a, b []byte) int {
	a, b = bytes.TrimLeft(a, "0"), bytes.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), bytes.Compare(a, b))
}

// compareNatural orders strings by bytes, but runs of digits as whole numbers: "a9" comes before "a10".
func compareNatural(a, b []byte) int {
	x, y := a, b
	for len(x) > 0 && len(y) > 0 {
		m := leadingDigits(x)
		n := leadingDigits(y)
		if m == 0 || n == 0 {
			if x[0] != y[0] {
				return cmp.Compare(x[0], y[0])
			}
			x = x[1:]
			y = y[1:]
			continue
		}
		if c := compareDigits(x[:m], y[:n]); c != 0 {
			return c
		}
		x = x[m:]
		y = y[n:]
	}
	if len(x) != len(y) {
		return cmp.Compare(len(x), len(y))
	}
	return bytes.Compare(a, b) // they differ in leading zeros at most
}

func leadingDigits(s []byte) int {
	n := 0
	for n < len(s) && isDigit(s[n]) {
		n++
	}
	return n
}
