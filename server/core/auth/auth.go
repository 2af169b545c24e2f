// Package auth decides who may do what. A write key sends events and gets the values of flags; it can be public in
// websites and apps. A read key runs queries. An admin key can do everything.
//
// On the path of an event or query it comes first: Keyring finds the key of a request and checks its
// role, and Limits checks its rate. Only hashes of keys are stored. Keys in the log are valid, or
// revoked, as soon as this node has applied the log entry.
package auth

import (
	"encoding/base64"
	"fmt"
	"net"
	"strings"
)

// Role is what a key or a member can do. There are no keys with the role Edit, and no members with the role Collect.
type Role uint8

// Roles.
const (
	Open    Role = iota // no key needed
	Write               // send events
	Read                // run queries
	Edit                // run queries, and change what is shown: dashboards, saved queries, alerts, reports
	Admin               // everything
	Collect             // get the settings of collectors
)

func (r Role) String() string {
	return [...]string{"open", "write", "read", "edit", "admin", "collect"}[r]
}

// Allows reports whether somebody with this role can do what needs another one.
func (r Role) Allows(need Role) bool {
	return need == Open || r == need || r == Admin || r == Edit && need == Read
}

// ParseRole returns the role of a key by its name.
func ParseRole(name string) (Role, error) {
	for _, r := range []Role{Write, Read, Collect, Admin} {
		if r.String() == name {
			return r, nil
		}
	}
	return Open, fmt.Errorf("unknown kind of key %.40q; use write, read, collect or admin", name)
}

// Verdict is the result of checking the key of a request.
type Verdict uint8

// Verdicts.
const (
	Granted Verdict = iota
	Missing         // the request has no key
	Unknown         // the key does not exist
	Denied          // the key has another role
)

// IsLoopback reports whether only this machine can reach address, a host and port. It returns false for
// names other than localhost, which may resolve to any address.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return ip != nil && ip.IsLoopback()
}

// IsLocalName reports whether a Host header is an IP address or localhost, and not a name whose owner can
// point it at any address.
func IsLocalName(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	name = strings.Trim(name, "[]")
	return strings.EqualFold(name, "localhost") || net.ParseIP(name) != nil
}

// FromAuthorization returns the key in an Authorization header: the token of Bearer, or the user name of
// Basic.
func FromAuthorization(header []byte) []byte {
	scheme, credentials, ok := strings.Cut(string(header), " ")
	if !ok {
		return nil
	}
	credentials = strings.TrimSpace(credentials)
	switch {
	case strings.EqualFold(scheme, "Bearer"):
		return []byte(credentials)
	case strings.EqualFold(scheme, "Basic"):
		decoded, err := base64.StdEncoding.DecodeString(credentials)
		if err != nil {
			return nil
		}
		user, _, _ := strings.Cut(string(decoded), ":")
		return []byte(user)
	}
	return nil
}
