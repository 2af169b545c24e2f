package server

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/ingestion/compat"
)

// Salts of visitors are documents, so that all nodes have the same. Archives don't contain secrets.
const (
	saltKind   = "secret"
	saltPrefix = "visitors-" // then the day

	saltBytes    = 32
	visitorBytes = 16 // length of a hash; collisions do not occur in practice

	// saltDays is how long a salt is kept after its day has begun in UTC. The day ends later in the west.
	saltDays = 2
)

// saltName returns the name of the document with the salt of a day.
func saltName(day time.Time) string { return saltPrefix + day.Format(time.DateOnly) }

// visitors identifies visitors who don't want to be recognized, for a day.
type visitors struct{ create sync.Mutex }

// Visitor implements compat.Host.
func (h *compatHost) Visitor(ctx *fasthttp.RequestCtx, source string, v compat.Visitor) (id []byte, err error) {
	today := h.s.opts.Now().UTC().Truncate(24 * time.Hour)
	day := v.Day.UTC().Truncate(24 * time.Hour)
	if distance := day.Sub(today); distance.Abs() > 24*time.Hour {
		day = today // sent late, or by a wrong clock
	}
	salt, err := h.s.visitorSalt(day, today)
	if err != nil {
		return nil, err
	}
	if v.Address == "" {
		v.Address = callerOf(ctx).address.String()
	}
	if v.UserAgent == "" {
		v.UserAgent = string(ctx.UserAgent())
	}
	mac := hmac.New(sha256.New, salt)
	_, _ = fmt.Fprintf(mac, "%q %q %q", source, v.Address, v.UserAgent) // a hash returns no error
	return hex.AppendEncode([]byte("visitor-"), mac.Sum(nil)[:visitorBytes]), nil
}

// visitorSalt returns the salt of a day. It creates it if necessary, and deletes old ones.
func (s *Server) visitorSalt(day, today time.Time) ([]byte, error) {
	name := saltName(day)
	if d, ok := s.back.Documents.Document(saltKind, name); ok {
		return d.Value, nil
	}
	s.visitors.create.Lock()
	defer s.visitors.create.Unlock()
	if d, ok := s.back.Documents.Document(saltKind, name); ok {
		return d.Value, nil
	}
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	wait, cancel := s.commitContext()
	defer cancel()
	if _, err := s.back.Documents.PutDocument(wait, saltKind, name, salt); err != nil {
		return nil, err
	}
	oldest := saltName(today.AddDate(0, 0, -saltDays))
	for _, d := range s.back.Documents.Documents(saltKind) {
		if strings.HasPrefix(d.Name, saltPrefix) && d.Name < oldest {
			if _, _, err := s.back.Documents.DeleteDocument(wait, saltKind, d.Name); err != nil {
				return nil, err
			}
		}
	}
	return salt, nil
}
