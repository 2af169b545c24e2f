package event

import "bytes"

// Verifier returns the user ID that a signed one begins with. ok is false if the signature is missing or wrong.
type Verifier func(signed []byte) (userID []byte, ok bool)

// UnverifiedHelp is the message of CodeUnverified.
const UnverifiedHelp = "this key verifies identities: a userId must be signed by your backend, as ID.SIGNATURE, and traits need such a userId"

// Verify makes the decoder reject events and identify calls whose userId v does not accept, and traits without a userId. It
// removes the signature, so that nothing after the decoder sees it. nil accepts everything as it is.
func (d *Decoder) Verify(v Verifier) { d.verify = v }

// verifyUser reports whether the current event may claim its userId.
func (d *Decoder) verifyUser() bool {
	if d.verify == nil || d.ev.user.n == 0 {
		return true
	}
	signed := d.text(d.ev.user)
	userID, ok := d.verify(signed)
	if !ok { // a placeholder next to an anonymousId claims nothing, and is removed later
		return d.hasBothIDs() && d.limits.Placeholders.Contains(signed)
	}
	d.ev.user.n = uint32(len(userID))
	if bytes.Equal(d.text(d.ev.anon), signed) {
		d.ev.anon.n = d.ev.user.n
	}
	return true
}
