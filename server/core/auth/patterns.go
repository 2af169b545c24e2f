package auth

import (
	"bytes"
	"fmt"
	"net/url"
	"strings"
)

// matches reports whether text matches a pattern, in which * matches any text. It needs no memory, and time
// proportional to the product of both lengths at most.
func matches(pattern string, text []byte) bool {
	p := 0
	t := 0
	star := -1   // position of the last * in pattern
	starEnd := 0 // end of the text that it matches so far
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star = p
			starEnd = t
			p++
		case p < len(pattern) && pattern[p] == text[t]:
			p++
			t++
		case star >= 0: // let the * match one byte more
			starEnd++
			p = star + 1
			t = starEnd
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}

// anySubdomain matches one or more labels at the start of a host name.
const anySubdomain = "*."

// checkOrigin returns an error unless a browser could send the pattern as an Origin header: a scheme, a host in
// lower case, and a port unless it is the default. The host can start with "*.".
func checkOrigin(pattern string) error {
	origin := strings.Replace(pattern, "://"+anySubdomain, "://", 1)
	u, err := url.Parse(origin)
	isOrigin := err == nil && u.Scheme != "" && u.Host != "" && u.Scheme+"://"+u.Host == origin
	if !isOrigin || strings.Contains(origin, "*") || strings.ToLower(pattern) != pattern ||
		len(pattern) > MaxPatternBytes {
		return fmt.Errorf("%.100q is not an origin; write https://shop.example, https://shop.example:8443 or https://*.shop.example", pattern)
	}
	return nil
}

// matchesOrigin compares a pattern with an origin that a browser has sent.
func matchesOrigin(pattern string, origin []byte) bool {
	scheme, host, ok := strings.Cut(pattern, "://")
	if !ok {
		return false
	}
	sent, ok := bytes.CutPrefix(origin, []byte(scheme+"://"))
	if !ok {
		return false
	}
	domain, hasSubdomains := strings.CutPrefix(host, anySubdomain)
	if !hasSubdomains {
		return string(sent) == host
	}
	subdomain, ok := bytes.CutSuffix(sent, []byte("."+domain))
	return ok && len(subdomain) > 0 && !bytes.ContainsAny(sent, "/@")
}

// OriginOf returns the origin of a page: the Origin header or, without one, the start of the Referer header.
func OriginOf(origin, referer []byte) []byte {
	if len(origin) > 0 {
		return origin
	}
	host := bytes.Index(referer, []byte("://"))
	if host < 0 {
		return nil
	}
	host += len("://")
	if end := bytes.IndexAny(referer[host:], "/?#"); end >= 0 {
		return referer[:host+end]
	}
	return referer
}
