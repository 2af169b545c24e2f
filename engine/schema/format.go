package schema

import (
	"net/mail"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"time"

	"spoor/segment/batch"
)

// formats are the values of the keyword format that are checked. JSON Schema says to ignore others.
var formats = map[string]func(text string) bool{
	"date-time": func(text string) bool { return isTime(time.RFC3339, text) },
	"date":      func(text string) bool { return isTime(time.DateOnly, text) },
	"time":      func(text string) bool { return isTime("15:04:05Z07:00", text) },
	"email": func(text string) bool {
		address, err := mail.ParseAddress(text)
		return err == nil && address.Address == text
	},
	"uri": func(text string) bool {
		link, err := url.Parse(text)
		return err == nil && link.IsAbs()
	},
	"uri-reference": func(text string) bool {
		_, err := url.Parse(text)
		return err == nil
	},
	"uuid": func(text string) bool {
		_, ok := batch.ParseUUID([]byte(strings.ToLower(text)))
		return ok
	},
	"ipv4": func(text string) bool {
		address, err := netip.ParseAddr(text)
		return err == nil && address.Is4()
	},
	"ipv6": func(text string) bool {
		address, err := netip.ParseAddr(text)
		return err == nil && address.Is6() && address.Zone() == ""
	},
	"hostname": hostname.MatchString,
}

var hostname = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?)(\.[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?)*$`)

func isTime(layout, text string) bool {
	_, err := time.Parse(layout, text)
	return err == nil
}

// hasFormat reports whether a string has the format of a field. Personal data that was redacted before,
// such as "[email]" in a dead letter, has any format.
func (f *field) hasFormat(text []byte) bool {
	isRedacted := len(text) > 2 && text[0] == '[' && text[len(text)-1] == ']'
	return isRedacted || formats[f.format](string(text))
}
