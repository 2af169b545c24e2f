package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// A signed user ID is the ID, a dot, and the HMAC-SHA256 of the ID in hexadecimal:
//
//	u42.9f2c…
//
// The signature is part of the ID, so that it passes through the SDKs of all products, and stays with each event in a queue.

// SplitSigned returns the parts of a signed user ID. ok is false if it does not have that form.
func SplitSigned(signed []byte) (userID []byte, signature [sha256.Size]byte, ok bool) {
	dot := len(signed) - hex.EncodedLen(sha256.Size) - 1
	if dot < 1 || signed[dot] != '.' {
		return nil, signature, false
	}
	_, err := hex.Decode(signature[:], signed[dot+1:])
	return signed[:dot], signature, err == nil
}

// Verifier returns a function that checks a signed user ID and returns the ID, or nil if k is nil or does not verify identities.
// During a rotation, both keys of a name accept both secrets, so that pages and backends need not change at the same moment.
func (r *Keyring) Verifier(k *Key) func(signed []byte) (userID []byte, ok bool) {
	if k == nil || !k.VerifiesIdentity {
		return nil
	}
	var secrets [][]byte
	list := r.current().list
	at, _ := slices.BinarySearchFunc(list, k.Name, func(k *Key, name string) int { return strings.Compare(k.Name, name) })
	for ; at < len(list) && list[at].Name == k.Name; at++ {
		if secret := list[at].IdentitySecret; secret != "" {
			secrets = append(secrets, []byte(secret))
		}
	}
	return func(signed []byte) ([]byte, bool) {
		userID, signature, ok := SplitSigned(signed)
		return userID, ok && slices.ContainsFunc(secrets, func(secret []byte) bool {
			mac := hmac.New(sha256.New, secret)
			mac.Write(userID)
			return hmac.Equal(mac.Sum(nil), signature[:])
		})
	}
}
