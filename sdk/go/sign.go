package spoor

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
)

// SignUserID returns what a page or an app sends as its user ID if its write key verifies identities: the ID, a dot, and the
// hexadecimal HMAC-SHA256 of the ID. secret is the identity secret of that key, which must stay in your backend. The server
// stores the ID without the signature.
func SignUserID(secret, userID string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(userID))
	return userID + "." + hex.EncodeToString(mac.Sum(nil))
}
