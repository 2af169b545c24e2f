package privacy

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/delivery/destinations"
)

// Certificate says what was deleted. It names no person; whoever sent the request knows its reference.
type Certificate struct {
	Statement    string    `json:"statement"`
	Request      string    `json:"request"`
	Reference    string    `json:"reference,omitzero"`
	Received     time.Time `json:"received"`
	Deleted      time.Time `json:"deleted"`
	EventsErased int64     `json:"events_erased"`
	// Places says where the data was, and whether it is gone there.
	Places []Place   `json:"places"`
	Issued time.Time `json:"issued"`
}

// Place is where data was.
type Place struct {
	Name  string `json:"name"`
	State string `json:"state"`
}

const secretName = "certificates"

// signingKey returns the key of this server, and creates it if there is none.
func (a *API) signingKey(ctx context.Context) (ed25519.PrivateKey, error) {
	seed, err := a.secrets.GetOrCreate(ctx, secretName, docstore.Random(a.env.Random, ed25519.SeedSize))
	if err != nil {
		return nil, fmt.Errorf("create a signing key: %w", err)
	}
	if len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("the stored signing key has %d bytes instead of %d", len(seed), ed25519.SeedSize)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// Certify returns the certificate of a deletion that has reached all files, signed as a JSON Web Signature with the public key in
// its header.
func (a *API) Certify(c *api.Request) (any, error) {
	r, err := a.requests.Get(c.Name)
	if err != nil {
		return nil, err
	}
	if r.Erasure == "" || r.State != Done {
		return nil, api.Fail(http.StatusConflict, "no_certificate", "only finished deletions have a certificate")
	}
	status, err := a.erasures.Status(r.Erasure)
	if err != nil {
		return nil, err
	}
	if status.State != "erased" {
		return nil, api.Fail(http.StatusConflict, "no_certificate",
			"the data is gone from all results, but not from all files yet (%d left), which takes up to a day; try again later, or run spoor compact", status.FilesLeft)
	}
	if left := a.erasures.CopiesLeft(c.Context); left != nil {
		return nil, api.Fail(http.StatusConflict, "no_certificate", "the data may still be in %v; try again later", left)
	}
	certificate := Certificate{
		Statement: "All events, traits and ids of the person were deleted. The server rejects later events of this person.",
		Request:   r.ID, Reference: r.Reference, Received: r.Received, Deleted: status.Time, EventsErased: status.EventsErased, Issued: c.Now.UTC().Truncate(time.Second),
		Places: []Place{
			{"Query results, exports and dead letters", "deleted"},
			{"Alerts, queued notifications and uploaded files", "deleted"},
			{"What members wrote, such as conditions of flags and saved queries", "not changed; edit those that name the person"},
			{"Files of this server, and days in object storage", "deleted"},
			{"Parquet archive, if there is one", "deleted when its files are rewritten, by default within 24 hours"},
			{"Backups of this server, if there are any", inBackups(status.BackupsLeft)},
			{"Copies of backups in other places", "not known to the server; a restore deletes it again"},
		},
	}
	for _, name := range destinations.Titles(a.env.Documents) {
		certificate.Places = append(certificate.Places, Place{name, "received events from this server; to be asked separately"})
	}
	key, err := a.signingKey(c.Context)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(certificate)
	if err != nil {
		return nil, err
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, &jose.SignerOptions{EmbedJWK: true})
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	signed, err := signer.Sign(text)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	return struct {
		Certificate Certificate `json:"certificate"`
		Signature   string      `json:"signature"` // with the certificate in it
	}{certificate, token}, nil
}

func inBackups(left int) string {
	if left == 0 {
		return "deleted"
	}
	return fmt.Sprintf("to be deleted within the server's time for deletions from %d; until then, a restore deletes it again", left)
}

// Verify returns the certificate in a signature, and the public key that it was signed with, which the reader compares with
// that of the server.
func Verify(signature string) (*Certificate, ed25519.PublicKey, error) {
	signed, err := jose.ParseSignedCompact(signature, []jose.SignatureAlgorithm{jose.EdDSA})
	if err != nil {
		return nil, nil, fmt.Errorf("this is not a certificate: %w", err)
	}
	if len(signed.Signatures) != 1 || signed.Signatures[0].Header.JSONWebKey == nil {
		return nil, nil, fmt.Errorf("this certificate has no key")
	}
	key, ok := signed.Signatures[0].Header.JSONWebKey.Key.(ed25519.PublicKey)
	if !ok {
		return nil, nil, fmt.Errorf("this certificate has a key of another kind")
	}
	text, err := signed.Verify(key)
	if err != nil {
		return nil, nil, fmt.Errorf("the certificate was changed: %w", err)
	}
	var c Certificate
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, nil, fmt.Errorf("read the certificate: %w", err)
	}
	return &c, key, nil
}

// PublicKey returns the key with which this server signs certificates.
func (a *API) PublicKey(c *api.Request) (any, error) {
	key, err := a.signingKey(c.Context)
	if err != nil {
		return nil, err
	}
	return map[string]string{"public_key": fmt.Sprintf("%x", key.Public())}, nil
}
