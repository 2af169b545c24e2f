package docstore

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/core/api"
)

// revision is an earlier version of a document, without its secrets.
type revision struct {
	Version    uint64         `json:"version"`
	Value      jsontext.Value `json:"value"`
	ReplacedAt time.Time      `json:"replacedAt,omitzero"`
	ReplacedBy string         `json:"replacedBy,omitzero"`
}

// author is who makes a change; zero for the server itself.
type author struct {
	name string
	at   time.Time
}

const historyKind = "history"

// historySpec holds the earlier versions of one document each, the latest first.
var historySpec = Spec[[]revision]{
	Kind: historyKind, Noun: "history", Limits: Limits{Documents: MaxDocuments, Bytes: MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: RebuildAll,
}

func historyName(kind, name string) string { return kind + "/" + name }

// revisionOverhead is an upper bound for the bytes of a revision besides its value and its author.
const revisionOverhead = 200

// remember adds the version that is about to be replaced to the history. That comes first, so that no version is ever missing.
// If the replacement then fails, the history begins with the current version, which readers skip.
func (c *collection) remember(ctx context.Context, before Document, next []byte, by author) error {
	if c.Limits.Versions == 0 || c.readable(before) == nil || bytes.Equal(before.Value, next) {
		return nil
	}
	public, err := c.archived(before, false)
	if err != nil || public.Value == nil {
		return err
	}
	latest := revision{Version: before.Index, Value: public.Value, ReplacedAt: by.at.UTC().Truncate(time.Second), ReplacedBy: by.name}
	list := append([]revision{latest}, c.store.revisions(before)...)
	size := 0
	for i := range list {
		size += len(list[i].Value) + 6*len(list[i].ReplacedBy) + revisionOverhead // JSON needs up to 6 bytes for one
		if size > MaxBytes || i == c.Limits.Versions {
			list = list[:i]
			break
		}
	}
	_, err = c.store.histories.Put(internal(ctx), historyName(before.Kind, before.Name), &list)
	return err
}

// revisions returns the versions before d, the latest first.
func (s *Store) revisions(d Document) []revision {
	list := s.histories.Value(historyName(d.Kind, d.Name))
	if len(list) > 0 && list[0].Version == d.Index {
		return list[1:]
	}
	return list
}

// history returns the earlier versions of a document, the latest first.
func (c *collection) history(name string) (list []Document) {
	for _, earlier := range c.store.revisions(c.Stored(name)) {
		list = append(list, Document{Name: name, Value: earlier.Value, Index: earlier.Version})
	}
	return list
}

// HandleHistory lists the earlier versions of a document. The path names its kind, and the URL parameter name the document.
func (s *Store) HandleHistory(r *api.Request) (any, error) {
	var kinds []string
	for _, c := range s.Declarations() {
		if c.Limits.Versions > 0 {
			kinds = append(kinds, c.Kind)
		}
	}
	if !slices.Contains(kinds, r.Name) {
		return nil, api.Fail(http.StatusNotFound, "not_found", "there is no history of %.100q; use %s", r.Name, strings.Join(kinds, ", "))
	}
	d, exists := s.reader.Document(r.Name, r.Arg("name"))
	if !exists {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown %s %.100q", s.find(r.Name).Declaration.Noun, r.Arg("name"))
	}
	return map[string][]revision{"versions": s.revisions(d)}, nil
}
