package postgres

import (
	"regexp"
	"strconv"
	"strings"
)

// utcZone matches the names of UTC, and offsets of zero.
var utcZone = regexp.MustCompile(`(?i)^((etc/)?(utc|uct|gmt|universal|zulu|greenwich)|z|(etc/)?(utc|gmt|<[+-]00(:00)?>)?[+-]?0+([:.]0+)*)$`)

// checkSetting refuses a time zone other than UTC. Without effect, it would give days and hours that look right, but are not
// the client's.
func checkSetting(name, value string) error {
	if !strings.EqualFold(name, "timezone") || utcZone.MatchString(value) {
		return nil
	}
	return failure(codeUnsupported, "time zone %.100q is not supported: times are always in UTC. Set the time zone of the client to UTC, "+
		"and write timestamp at time zone 'UTC' at time zone 'Europe/Berlin' for local times", value)
}

// settingValue returns an argument of SET as a text.
func settingValue(arg node) string {
	switch {
	case arg.kind == "TypeCast": // interval '+00:00' hour to minute
		return settingValue(arg.child("arg"))
	case arg.has("ival"):
		return strconv.FormatInt(arg.child("ival").number("ival"), 10)
	case arg.has("fval"):
		return arg.child("fval").text("fval")
	}
	return arg.child("sval").text("sval")
}
