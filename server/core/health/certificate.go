package health

import (
	"crypto/x509"
	"fmt"
	"time"
)

// Certificate returns a certificate in use, or nil if there is none yet, and why it is not the newest one.
type Certificate func() (leaf *x509.Certificate, problem error)

// maxWarning is how long before its end a certificate is reported. Those with a short life are reported when a fifth
// is left, so that one that renews itself is reported only if that fails.
const maxWarning = 14 * 24 * time.Hour

// Expiry returns the end of the certificate in seconds since 1970, or 0 if there is none.
func (c Certificate) Expiry() float64 {
	leaf, _ := c()
	if leaf == nil {
		return 0
	}
	return float64(leaf.NotAfter.Unix())
}

// Check reports a certificate that has expired, is about to, or could not be renewed. use says who sees it.
func (c Certificate) Check(use string, now time.Time) Check {
	check := Check{Name: "certificate", Status: OK}
	leaf, problem := c()
	if leaf == nil {
		check.Status = Problem
		check.Message = fmt.Sprintf("for %s: %v", use, problem)
		check.Fix = "Read the server's log."
		return check
	}
	left := leaf.NotAfter.Sub(now)
	day := leaf.NotAfter.UTC().Format("2006-01-02 15:04 UTC")
	check.Message = fmt.Sprintf("for %s, valid until %s", use, day)
	const renew = "Renew it. Files can be replaced without a restart; for ACME, read the server's log."
	switch {
	case left <= 0:
		check.Status = Problem
		check.Message = fmt.Sprintf("for %s, EXPIRED on %s", use, day)
		check.Fix = renew
	case problem != nil:
		check.Status = Problem
		check.Message = fmt.Sprintf("for %s, still the old one until %s: %v", use, day, problem)
		check.Fix = "Replace certificate and key with a pair that fits; for ACME, read the server's log."
	case left < min(maxWarning, leaf.NotAfter.Sub(leaf.NotBefore)/5):
		check.Status = Warning
		check.Message = fmt.Sprintf("for %s, expires on %s", use, day)
		check.Fix = renew
	}
	return check
}
