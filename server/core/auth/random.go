package auth

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
)

// RandomBytes reads n bytes from crypto/rand, or from what a test has instead. Like rand.Read, it panics if that fails.
func RandomBytes(from io.Reader, n int) []byte {
	secret := make([]byte, n)
	if _, err := io.ReadFull(from, secret); err != nil {
		panic(fmt.Errorf("read random bytes: %w", err))
	}
	return secret
}

// NewID returns 16 hexadecimal digits that name a new object. They are no secret.
func NewID(from io.Reader) string { return hex.EncodeToString(RandomBytes(from, 8)) }

// NewToken returns a secret of 256 bits that can be part of a URL or a cookie.
func NewToken(from io.Reader) string {
	return base64.RawURLEncoding.EncodeToString(RandomBytes(from, 32))
}

// Hash returns the SHA-256 of a random secret in hexadecimal, which is stored in its place.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}
