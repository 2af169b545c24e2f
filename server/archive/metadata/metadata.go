// Package metadata encodes the settings of a store as JSON lines: documents (see package docstore),
// deleted ids, dead letters and retention. The archive contains them, so that a
// restored store follows the same rules as the original.
//
// A file starts with a header, {"governance":{"version":1,"of":"documents"}}, followed by one item
// per line in a fixed order. Equal settings give equal bytes. POST /api/admin/replay/governance
// accepts the same lines.
package metadata

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"spoor/engine/deadletter"
	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
)

// Version is the version of the files.
const Version = 1

// Content of a file.
const (
	OfDocuments   = "documents"
	OfRefused     = "refused"
	OfDeadLetters = "letters"
	OfDeleted     = "deleted" // its lines are Deleted, which only spoor replay reads
)

const (
	// MaxLineBytes is the maximum length of a line: the event of a dead letter, escaped once more.
	MaxLineBytes = 4 << 20
	// refusedIDsPerLine is the number of ids in a line.
	refusedIDsPerLine = 1000
)

// Line is a line. Exactly one member is set.
type Line struct {
	Head       *Head       `json:"governance,omitempty"`
	Document   *Document   `json:"document,omitempty"`
	Refused    *Refused    `json:"refused,omitempty"`
	DeadLetter *DeadLetter `json:"letter,omitempty"`
	Retention  *Retention  `json:"retention,omitempty"`
}

// Head is the first line of a file.
type Head struct {
	Version int    `json:"version"`
	Of      string `json:"of"`
}

// Document is a document of the store.
type Document struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Value string `json:"value"`
	// Bytes replaces Value if that is not UTF-8. Without either, all of the document is withheld.
	Bytes []byte `json:"bytes,omitempty"`
	// Notice says what to do about secrets that are withheld, because the archive is not encrypted.
	Notice string `json:"notice,omitempty"`
	// Last: the server needs credentials as soon as it has this document.
	Last bool `json:"last,omitempty"`
}

// Content returns the value of the document.
func (d *Document) Content() []byte { return append([]byte(d.Value), d.Bytes...) }

// IsLast reports whether a document must be restored after all that do not make the server need credentials. Archives of earlier
// releases have only keys of that kind, and do not say so.
func (d *Document) IsLast() bool { return d.Last || d.Kind == auth.DocumentKind }

// Refused are rejected ids, as hexadecimal hashes with a secret.
type Refused struct {
	Secret string   `json:"secret"`
	Hashes []string `json:"hashes"`
}

// DeadLetter is a dead letter.
type DeadLetter struct {
	ID       string `json:"eventId"`
	Name     string `json:"eventName"`
	Source   string `json:"source,omitempty"`
	Reason   string `json:"reason"`
	Message  string `json:"message"`
	Path     string `json:"path,omitempty"`
	Version  int    `json:"version,omitzero"`
	Received int64  `json:"received"` // microseconds since the Unix epoch
	Event    string `json:"event"`
}

// Retention is how long events and their ids are kept, and what has already expired.
type Retention struct {
	Rules   erasure.Retention `json:"rules"`
	Cutoffs erasure.Cutoffs   `json:"cutoffs"`
}

// Append appends a line.
func Append(dst []byte, l *Line) ([]byte, error) {
	b := bytes.NewBuffer(dst)
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	err := e.Encode(l)
	return b.Bytes(), err
}

// ErrLine is wrapped if an item cannot be encoded or decoded.
var ErrLine = errors.New("invalid line of settings")

// file writes a file.
type file struct {
	w    io.Writer
	buf  []byte
	rows int64
}

func begin(w io.Writer, of string) (*file, error) {
	f := &file{w: w}
	err := f.add(&Line{Head: &Head{Version, of}})
	f.rows = 0
	return f, err
}

func (f *file) add(l *Line) (err error) {
	if f.buf, err = Append(f.buf[:0], l); err == nil {
		_, err = f.w.Write(f.buf)
	}
	f.rows++
	return err
}

// WriteDocuments writes documents in the given order and returns their number.
func WriteDocuments(w io.Writer, docs []docstore.Archived) (rows int64, err error) {
	f, err := begin(w, OfDocuments)
	if err != nil {
		return 0, err
	}
	for _, a := range docs {
		d := &Document{Kind: a.Kind, Name: a.Name, Value: string(a.Value), Notice: a.Notice, Last: a.Last}
		if !utf8.ValidString(d.Name) {
			return 0, fmt.Errorf("%s %.100q: %w: invalid UTF-8", d.Kind, d.Name, ErrLine)
		}
		if !utf8.ValidString(d.Value) {
			d.Value, d.Bytes = "", a.Value
		}
		if err := f.add(&Line{Document: d}); err != nil {
			return 0, err
		}
	}
	return f.rows, nil
}

// WriteRefused writes the ids that a store rejects, and returns their number.
func WriteRefused(w io.Writer, all []person.RefusedIDs) (ids int64, err error) {
	f, err := begin(w, OfRefused)
	if err != nil {
		return 0, err
	}
	for _, r := range all {
		for chunk := range slices.Chunk(r.Hashes, refusedIDsPerLine) {
			l := Refused{Secret: hex.EncodeToString(r.Secret)}
			for _, h := range chunk {
				l.Hashes = append(l.Hashes, hex.EncodeToString(h[:]))
			}
			if err := f.add(&Line{Refused: &l}); err != nil {
				return 0, err
			}
			ids += int64(len(chunk))
		}
	}
	return ids, nil
}

// WriteDeadLetters writes dead letters in log order and returns their number.
func WriteDeadLetters(w io.Writer, all *deadletter.Store) (rows int64, err error) {
	f, err := begin(w, OfDeadLetters)
	if err != nil {
		return 0, err
	}
	rerr := all.Each(func(l *deadletter.Letter) {
		if err == nil {
			err = f.add(&Line{DeadLetter: &DeadLetter{
				l.ID, l.Name, l.Source, l.Reason, l.Message, l.Path, l.Version,
				l.Received, string(l.Event),
			}})
		}
	})
	return f.rows, errors.Join(rerr, err)
}

// Deleted are eventIds of deleted events of a day.
type Deleted struct {
	Date string   `json:"date"`
	IDs  []string `json:"eventIds"`
}

// DeletedFile is a file of eventIds being written.
type DeletedFile struct{ lines *json.Encoder }

// BeginDeleted writes the header.
func BeginDeleted(w io.Writer) (DeletedFile, error) {
	_, err := begin(w, OfDeleted)
	return DeletedFile{json.NewEncoder(w)}, err
}

// Add writes eventIds of a day.
func (f DeletedFile) Add(date string, ids []string) error {
	for chunk := range slices.Chunk(ids, refusedIDsPerLine) {
		if err := f.lines.Encode(Deleted{date, chunk}); err != nil {
			return err
		}
	}
	return nil
}

// Each calls f with the lines of a file after its header. f must not keep them.
func Each(in io.Reader, of string, f func(line []byte) error) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, MaxLineBytes)
	for n := 0; lines.Scan(); n++ {
		if n > 0 {
			if err := f(lines.Bytes()); err != nil {
				return err
			}
			continue
		}
		l, err := Read(lines.Bytes())
		switch {
		case err != nil:
			return err
		case l.Head == nil || l.Head.Of != of:
			return fmt.Errorf("%w: the first line is not a header for %s", ErrLine, of)
		case l.Head.Version != Version:
			return fmt.Errorf("%w: unsupported version %d, this program reads version %d", ErrLine, l.Head.Version,
				Version)
		}
	}
	return lines.Err()
}

// Read decodes a line.
func Read(b []byte) (*Line, error) {
	l := &Line{}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(l); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLine, err)
	}
	if d.More() {
		return nil, fmt.Errorf("%w: something follows", ErrLine)
	}
	n := 0
	for _, there := range []bool{
		l.Head != nil, l.Document != nil, l.Refused != nil, l.DeadLetter != nil,
		l.Retention != nil,
	} {
		if there {
			n++
		}
	}
	if n != 1 {
		return nil, fmt.Errorf("%w: it has %d members instead of one of governance, document, refused, letter and retention", ErrLine, n)
	}
	return l, nil
}

// Refusals converts the ids for the store.
func (r *Refused) Refusals() (out person.RefusedIDs, err error) {
	if out.Secret, err = hex.DecodeString(r.Secret); err != nil || len(out.Secret) == 0 ||
		len(out.Secret) > person.MaxSecretBytes {
		return out, fmt.Errorf("%w: the secret must have 1 to %d bytes in hexadecimal", ErrLine, person.MaxSecretBytes)
	}
	if len(r.Hashes) > person.MaxRefusals {
		return out, fmt.Errorf("%w: %d hashes, the limit is %d", ErrLine, len(r.Hashes), person.MaxRefusals)
	}
	for _, text := range r.Hashes {
		var h [16]byte
		if n, err := hex.Decode(h[:], []byte(text[:min(len(text), 2*len(h))])); err != nil || n != len(h) ||
			len(text) != 2*len(h) {
			return out, fmt.Errorf("%w: a hash must have %d hexadecimal digits", ErrLine, 2*len(h))
		}
		out.Hashes = append(out.Hashes, h)
	}
	return out, nil
}

// DeadLetter converts a dead letter for the store.
func (l *DeadLetter) DeadLetter() (*deadletter.Letter, error) {
	if l.ID == "" || !json.Valid([]byte(l.Event)) {
		return nil, fmt.Errorf("%w: a dead letter needs an eventId and an event", ErrLine)
	}
	return &deadletter.Letter{
		ID: l.ID, Name: l.Name, Source: l.Source, Reason: l.Reason, Message: l.Message,
		Path: l.Path, Version: l.Version, Received: l.Received, Event: []byte(l.Event),
	}, nil
}
