package auth

import (
	"bytes"
	"crypto/sha256"
	"io"
	"sync"
	"time"
)

const (
	// SessionLife is how long a session lasts.
	SessionLife = 7 * 24 * time.Hour
	// MaxSessions is how many sessions a node has. The one that would end first makes room for a new one.
	MaxSessions = 10_000
)

// Sessions are the dashboard sessions of this node. A browser has a random token that stands for a key. The
// key is checked with every request, so revoking it ends its sessions. Sessions are in memory only. The zero
// value is ready to use, and safe for concurrent use.
type Sessions struct {
	mu   sync.Mutex
	open map[[sha256.Size]byte]session // by the hash of the token
}

type session struct {
	key  []byte // its text
	ends time.Time
}

// Open creates a session for a key and returns its token.
func (s *Sessions) Open(key []byte, now time.Time, random io.Reader) string {
	token := NewToken(random)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[[sha256.Size]byte]session{}
	}
	if len(s.open) >= MaxSessions {
		s.makeRoom(now)
	}
	s.open[sha256.Sum256([]byte(token))] = session{key: bytes.Clone(key), ends: now.Add(SessionLife)}
	return token
}

// makeRoom removes all sessions that have ended, or else the one that would end first.
func (s *Sessions) makeRoom(now time.Time) {
	var first [sha256.Size]byte
	var firstEnds time.Time
	for hash, x := range s.open {
		if !x.ends.After(now) {
			delete(s.open, hash)
			continue
		}
		if firstEnds.IsZero() || x.ends.Before(firstEnds) {
			first = hash
			firstEnds = x.ends
		}
	}
	if len(s.open) >= MaxSessions {
		delete(s.open, first)
	}
}

// Key returns the text of the key that a token stands for, or nil.
func (s *Sessions) Key(token []byte, now time.Time) []byte {
	if len(token) == 0 || len(token) > maxKeyBytes {
		return nil
	}
	hash := sha256.Sum256(token)
	s.mu.Lock()
	defer s.mu.Unlock()
	x, ok := s.open[hash]
	if !ok {
		return nil
	}
	if !x.ends.After(now) {
		delete(s.open, hash)
		return nil
	}
	return x.key
}

// Close ends a session.
func (s *Sessions) Close(token []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, sha256.Sum256(token))
}
