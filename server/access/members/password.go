package members

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/alexedwards/argon2id"

	"spoor/server/core/api"
)

const (
	minPasswordRunes = 10
	maxPasswordBytes = 1000
	// maxHashing limits the memory for passwords to 38 MiB.
	maxHashing = 2
)

// hashParams are those that OWASP recommends for Argon2id.
var hashParams = &argon2id.Params{Memory: 19 << 10, Iterations: 2, Parallelism: 1, SaltLength: 16, KeyLength: 32}

// unknownHash is compared with if there is no such account, so that the time reveals nothing.
var unknownHash = sync.OnceValue(func() string {
	hash, err := argon2id.CreateHash(rand.Text(), hashParams)
	if err != nil {
		panic(err) // the parameters are constant, and crypto/rand never fails
	}
	return hash
})

// checkPassword follows NIST SP 800-63B: length counts, and no rules about kinds of characters.
func checkPassword(password, email string) error {
	runes := []rune(password)
	different := map[rune]bool{}
	for _, r := range runes {
		different[r] = true
	}
	user, _, _ := strings.Cut(email, "@")
	lower := strings.ToLower(password)
	switch {
	case len(runes) < minPasswordRunes:
		return api.Fail(http.StatusBadRequest, "weak_password", "the password must have at least %d characters", minPasswordRunes)
	case len(password) > maxPasswordBytes:
		return api.Fail(http.StatusBadRequest, "weak_password", "the password is longer than %d bytes", maxPasswordBytes)
	case len(different) < 5 || strings.HasPrefix(lower, "password") || strings.HasPrefix(lower, "1234567") || strings.HasPrefix(lower, "qwerty"):
		return api.Fail(http.StatusBadRequest, "weak_password", "this password is easy to guess; use a few words that do not belong together")
	case len(user) > 3 && strings.Contains(lower, user):
		return api.Fail(http.StatusBadRequest, "weak_password", "the password must not contain your email address")
	}
	return nil
}

func (s *Members) startHashing(ctx context.Context) (done func(), err error) {
	select {
	case s.hashing <- struct{}{}:
		return func() { <-s.hashing }, nil
	case <-ctx.Done():
		return nil, api.Fail(http.StatusServiceUnavailable, "overloaded", "too many people sign in at once; try again")
	}
}

func (s *Members) hash(ctx context.Context, password string) (string, error) {
	done, err := s.startHashing(ctx)
	if err != nil {
		return "", err
	}
	defer done()
	hash, err := argon2id.CreateHash(password, hashParams)
	if err != nil {
		return "", fmt.Errorf("hash a password: %w", err)
	}
	return hash, nil
}

// isPassword reports whether a member has this password. It takes as long for nil.
func (s *Members) isPassword(ctx context.Context, m *Member, password string) (bool, error) {
	done, err := s.startHashing(ctx)
	if err != nil {
		return false, err
	}
	defer done()
	if m == nil || m.Password == "" {
		_, err := argon2id.ComparePasswordAndHash("", unknownHash())
		return false, err
	}
	return argon2id.ComparePasswordAndHash(password[:min(len(password), maxPasswordBytes+1)], m.Password)
}
