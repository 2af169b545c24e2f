package compat

import "strings"

// rootPrefixes are the beginnings of root paths that only clients of a vendor use. A newer client may
// have further paths there.
var rootPrefixes = []struct{ prefix, vendor string }{
	{"/i/", "posthog"},
	{"/s/", "posthog"},
	{"/e/", "posthog"},
	{"/array/", "posthog"},
	{"/static/", "posthog"},
	{"/flags/", "posthog"},
	{"/decide/", "posthog"},
	{"/capture/", "posthog"},
	{"/v1/", "segment"},
	{"/v2/", "segment"},
	{"/beacon/", "segment"},
	{"/pixel/", "segment"},
	{"/sourceConfig/", "segment"},
	{"/2/", "amplitude"},
	{"/3/", "amplitude"},
	{"/httpapi", "amplitude"},
	{"/identify", "amplitude"},
	{"/groupidentify", "amplitude"},
	{"/track", "mixpanel"},
	{"/import", "mixpanel"},
	{"/engage", "mixpanel"},
	{"/groups", "mixpanel"},
	{"/record", "mixpanel"},
	{"/com.snowplowanalytics.", "snowplow"},
}

// VendorOf returns the name of the protocol that a path without a handler probably belongs to, or "".
// shown is the path for the log, without parts that may be keys or ids.
func (m *Mounted) VendorOf(path []byte) (vendor, shown string) {
	if m == nil || len(path) > maxPathBytes {
		return "", ""
	}
	p := oneSlash(string(path))
	for i := range m.all {
		if strings.HasPrefix(p, m.all[i].prefix+"/") {
			return m.all[i].Name(), maskPath(p)
		}
	}
	for _, root := range rootPrefixes {
		if strings.HasPrefix(p, root.prefix) {
			return root.vendor, maskPath(p)
		}
	}
	return "", ""
}

// A part of a path that isn't masked has at most so many characters, and digits among them.
const (
	maxPlainPart   = 24
	maxPlainDigits = 2
)

// maskPath replaces the parts of a path that may be keys or ids.
func maskPath(path string) string {
	parts := strings.Split(path, "/")
	for i, part := range parts {
		digits := 0
		for _, c := range part {
			if c >= '0' && c <= '9' {
				digits++
			}
		}
		isPlain := len(part) <= maxPlainPart && strings.Trim(part, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
		if !isPlain || digits > maxPlainDigits {
			parts[i] = "*"
		}
	}
	return strings.Join(parts, "/")
}
