package intake

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"spoor/server/core/docstore"
)

// Salts of visitors are documents, so that all nodes have the same.
const (
	saltPrefix = "visitors-" // then the day

	saltBytes    = 32
	visitorBytes = 16 // length of a hash; collisions do not occur in practice

	// saltDays is how long a salt is kept after its day has begun in UTC. The day ends later in the west.
	saltDays = 2
)

// saltName returns the name of the document with the salt of a day.
func saltName(day time.Time) string { return saltPrefix + day.Format(time.DateOnly) }

// VisitorID returns an ID for a visitor who doesn't want to be recognized. It is the same for a day, and for the same traits, such as
// address and browser.
func (in *Intake) VisitorID(day time.Time, source, address, userAgent string) ([]byte, error) {
	today := in.env.Now().UTC().Truncate(24 * time.Hour)
	day = day.UTC().Truncate(24 * time.Hour)
	if day.Sub(today).Abs() > 24*time.Hour {
		day = today // sent late, or by a wrong clock
	}
	salt, err := in.visitorSalt(day, today)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, salt)
	_, _ = fmt.Fprintf(mac, "%q %q %q", source, address, userAgent) // a hash returns no error
	return hex.AppendEncode([]byte("visitor-"), mac.Sum(nil)[:visitorBytes]), nil
}

// visitorSalt returns the salt of a day. It creates it if necessary, and deletes old ones.
func (in *Intake) visitorSalt(day, today time.Time) ([]byte, error) {
	if salt := in.secrets.Stored(saltName(day)).Value; salt != nil {
		return salt, nil
	}
	wait, cancel := in.env.HTTP.CommitContext()
	defer cancel()
	oldest := saltName(today.AddDate(0, 0, -saltDays))
	for _, d := range in.secrets.AllStored() {
		if strings.HasPrefix(d.Name, saltPrefix) && d.Name < oldest {
			if err := in.secrets.Delete(wait, d.Name); err != nil {
				return nil, err
			}
		}
	}
	return in.secrets.GetOrCreate(wait, saltName(day), docstore.Random(rand.Reader, saltBytes))
}
