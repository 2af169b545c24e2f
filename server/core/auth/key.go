package auth

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
)

// Key describes a key. Its text is not stored.
type Key struct {
	// ID identifies the key in lists and logs. It does not help to guess the key.
	ID string
	// Name is shared by the old and the new key during a rotation.
	Name   string
	Role   Role
	Source string    // stored with the events of a write key
	Made   time.Time // zero for keys of the command line
	// Origins are the websites whose pages can use the key; none: all websites and programs.
	Origins []string
	// Events are patterns for the event names that the key can send; none: all names.
	Events []string
	// Rate and AddressRate limit the use of the key per second, in total and from one address: events for
	// a write key, requests for other keys. 0 is no limit.
	Rate        float64
	AddressRate float64
	// Limited is set for an admin key that cannot manage owners, because whoever made it could not either.
	Limited bool
	// Creator is the ID of the member who created the key, or who created the key that did; "" if there is none.
	Creator string
	// ServerSide is set for a write key that is not public. It gets server-side flags, too.
	ServerSide bool
	// VerifiesIdentity is set for a write key that accepts only user IDs that were signed with IdentitySecret, see Keyring.Verifier.
	// The secret is missing after a rebuild from an archive without secrets; then no signature is right.
	VerifiesIdentity bool
	IdentitySecret   string

	Static bool   // from the command line, not from the log
	Index  uint64 // log entry that stored the key
	hash   [sha256.Size]byte
}

// Limits for keys.
const (
	MaxNameBytes    = 128
	MaxSourceBytes  = 64
	MaxPatterns     = 64  // origins, and as many event patterns
	MaxPatternBytes = 256 // of one pattern
	MaxRate         = 1e9
	// MaxLive is how many keys can have the same name: one, and its successor during a rotation.
	MaxLive = 2
	// MaxKeys is how many keys the log holds.
	MaxKeys = 20_000
	// MinKeyBytes is the minimum length of a key from the command line. Generated keys have 51 characters.
	MinKeyBytes = 16
	// maxKeyBytes is the maximum length of a key in a request.
	maxKeyBytes = 512

	keyVersion = 1
	// verifyingKeyVersion makes earlier releases refuse a key that verifies identities, instead of accepting every user ID.
	verifyingKeyVersion = 2
)

// document is a key in the log, as JSON. Its kind is DocumentKind, and its name is the SHA-256 of the
// key's text in hexadecimal.
type document struct {
	Version        int      `json:"version"`
	Name           string   `json:"name"`
	Kind           string   `json:"kind"`
	Source         string   `json:"source,omitzero"`
	Made           string   `json:"made"` // RFC 3339
	Origins        []string `json:"origins,omitempty"`
	Events         []string `json:"events,omitempty"`
	Rate           float64  `json:"rate,omitzero"`
	AddressRate    float64  `json:"address_rate,omitzero"`
	Limited        bool     `json:"limited,omitzero"`
	Creator        string   `json:"creator,omitzero"`
	ServerSide     bool     `json:"server_side,omitzero"`
	IdentitySecret string   `json:"identity_secret,omitzero"`
}

// Issued is a new key.
type Issued struct {
	Key
	Text     string // the key itself, to be shown once
	Document []byte // to store under DocumentName
}

// New creates a key with 256 random bits and the attributes of like.
func New(like Key, random io.Reader) (*Issued, error) {
	if err := like.Check(); err != nil {
		return nil, err
	}

	// The prefix lets secret scanners find keys that were published by mistake.
	k := &Issued{Key: like, Text: "spoor_" + like.Role.String()[:1] + "_" + NewToken(random)}
	k.Static = false
	k.Index = 0
	if k.VerifiesIdentity {
		k.IdentitySecret = "spoor-identity-" + NewToken(random)
	}
	k.setHash(sha256.Sum256([]byte(k.Text)))
	var err error
	k.Document, err = k.document()
	return k, err
}

// document returns the value of the document that stores the key.
func (k *Key) document() ([]byte, error) {
	version := keyVersion
	if k.VerifiesIdentity {
		version = verifyingKeyVersion
	}
	value, err := json.Marshal(document{
		Version:        version,
		Name:           k.Name,
		Kind:           k.Role.String(),
		Source:         k.Source,
		Made:           k.Made.UTC().Format(time.RFC3339),
		Origins:        k.Origins,
		Events:         k.Events,
		Rate:           k.Rate,
		AddressRate:    k.AddressRate,
		Limited:        k.Limited,
		Creator:        k.Creator,
		ServerSide:     k.ServerSide,
		IdentitySecret: k.IdentitySecret,
	})
	if err != nil {
		return nil, fmt.Errorf("encode key %q: %w", k.Name, err)
	}
	return value, nil
}

// DocumentName returns the name of the document that stores the key.
func (k *Key) DocumentName() string { return hex.EncodeToString(k.hash[:]) }

func (k *Key) setHash(hash [sha256.Size]byte) {
	k.hash = hash
	k.ID = hex.EncodeToString(hash[:8]) // 64 bits are enough to tell keys apart
}

func readKey(d Stored) (*Key, error) {
	k, err := decodeKey(d)
	if err != nil {
		return nil, fmt.Errorf("read key %.16s: %w", d.Name, err)
	}
	return k, nil
}

func decodeKey(d Stored) (*Key, error) {
	var doc document
	if err := json.Unmarshal(d.Value, &doc); err != nil {
		return nil, err
	}
	if doc.Version != keyVersion && doc.Version != verifyingKeyVersion {
		return nil, fmt.Errorf("unsupported version %d; a newer release has written it", doc.Version)
	}
	hash, err := hex.DecodeString(d.Name)
	if err != nil || len(hash) != sha256.Size {
		return nil, errors.New("the name of its document is not a SHA-256")
	}
	k := &Key{
		Name:        doc.Name,
		Source:      doc.Source,
		Origins:     doc.Origins,
		Events:      doc.Events,
		Rate:        doc.Rate,
		AddressRate: doc.AddressRate,
		Limited:     doc.Limited,
		Index:       d.Index,
		Creator:     doc.Creator,
		ServerSide:  doc.ServerSide,

		VerifiesIdentity: doc.Version == verifyingKeyVersion,
		IdentitySecret:   doc.IdentitySecret,
	}
	if k.Role, err = ParseRole(doc.Kind); err != nil {
		return nil, err
	}
	if k.Made, err = time.Parse(time.RFC3339, doc.Made); err != nil {
		return nil, err
	}
	k.setHash([sha256.Size]byte(hash))
	return k, nil
}

// Adopt returns the document of a key that somebody restores, who may have written it. They become its creator, unless creator is
// "", and it can manage owners only if they can.
func Adopt(value []byte, creator string, isOwner bool) ([]byte, error) {
	if creator == "" && isOwner {
		return value, nil
	}
	var doc document
	if err := json.Unmarshal(value, &doc); err != nil {
		return nil, err
	}
	doc.Limited = doc.Kind == Admin.String() && (doc.Limited || !isOwner)
	doc.Creator = cmp.Or(creator, doc.Creator)
	return json.Marshal(doc)
}

// WithoutSecret returns the document of a key without its identity secret, and the name of the key if it had one.
func WithoutSecret(value []byte) (public []byte, name string) {
	var doc document
	if json.Unmarshal(value, &doc) != nil || doc.IdentitySecret == "" {
		return value, ""
	}
	doc.IdentitySecret = ""
	public, _ = json.Marshal(doc) // it was just decoded
	return public, doc.Name
}

// Check returns an error if a key cannot have these attributes.
func (k *Key) Check() error {
	if err := checkText("name", k.Name, MaxNameBytes); err != nil {
		return err
	}
	switch {
	case k.Role < Write || k.Role == Edit || k.Role > Collect:
		return errors.New("the kind of a key must be write, read, collect or admin")
	case k.Role == Write && k.Source == "":
		return errors.New("a write key needs a source, which is stored with its events")
	case k.Role != Write && (k.Source != "" || len(k.Events) > 0):
		return errors.New("only write keys can have source and events")
	case k.Role != Write && (k.ServerSide || k.VerifiesIdentity):
		return errors.New("only write keys can be server-side or verify identities")
	case !isValidRate(k.Rate) || !isValidRate(k.AddressRate):
		return fmt.Errorf("a rate must be a number per second from 0, which is no limit, to %g", MaxRate)
	case len(k.Origins) > MaxPatterns || len(k.Events) > MaxPatterns:
		return fmt.Errorf("a key can have %d origins and %d event patterns", MaxPatterns, MaxPatterns)
	}
	if k.Source != "" {
		if err := checkText("source", k.Source, MaxSourceBytes); err != nil {
			return err
		}
	}
	for _, pattern := range k.Events {
		if err := checkText("event pattern", pattern, MaxPatternBytes); err != nil {
			return err
		}
	}
	for _, origin := range k.Origins {
		if err := checkOrigin(origin); err != nil {
			return err
		}
	}
	return nil
}

func isValidRate(r float64) bool { return r >= 0 && r <= MaxRate && !math.IsNaN(r) }

func checkText(field, text string, limit int) error {
	switch {
	case text == "" || len(text) > limit:
		return fmt.Errorf("a %s must have 1 to %d bytes", field, limit)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fmt.Errorf("a %s must be UTF-8 without control characters", field)
	}
	return nil
}

// AllowsEvent reports whether the key can send events with a name.
func (k *Key) AllowsEvent(name []byte) bool {
	return len(k.Events) == 0 || slices.ContainsFunc(k.Events,
		func(pattern string) bool { return matches(pattern, name) })
}

// AllowsOrigin reports whether a page can use the key. See OriginOf for origin. Requests without an origin
// cannot use a key that is restricted to websites.
func (k *Key) AllowsOrigin(origin []byte) bool {
	return len(k.Origins) == 0 || slices.ContainsFunc(k.Origins,
		func(pattern string) bool { return matchesOrigin(pattern, origin) })
}
