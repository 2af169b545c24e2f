package metadata_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/deadletter"
	"spoor/engine/person"
	"spoor/server/archive/metadata"
	"spoor/server/core/docstore"
)

// files are one of each, with what is hard to write.
func files(t testing.TB) map[string][]byte {
	var documents, refused, dead bytes.Buffer
	_, err := metadata.WriteDocuments(&documents, []docstore.Archived{
		{Kind: "schema", Name: "purchase <&>", Value: []byte("{\n  \"a\": \"\\u0000\"}")}, {Kind: "key", Name: "ab12", Value: []byte(`{"sha256":"00"}`)},
	})
	require.NoError(t, err)
	n, err := metadata.WriteRefused(&refused, []person.RefusedIDs{
		{Secret: []byte("0123456789abcdef"), Hashes: [][16]byte{{1, 2, 3}, {4}}}, {Secret: []byte{0xff}, Hashes: make([][16]byte, 1001)},
	})
	require.NoError(t, err)
	require.EqualValues(t, 1003, n)
	store := deadletter.New()
	body := deadletter.AppendBounds(nil, deadletter.Bounds{Bytes: deadletter.MaxBytes})
	body = deadletter.Append(body, &deadletter.Letter{ID: "e1", Name: "view", Reason: "schema_violation", Message: "price: it is <no> number", Path: "properties.price", Version: 3, Received: 1777629600000000, Event: []byte(`{"eventId":"e1","properties":{"price":"\u2028 1"}}`)})
	_, err = store.Put(1, body)
	require.NoError(t, err)
	_, err = metadata.WriteDeadLetters(&dead, store)
	require.NoError(t, err)
	return map[string][]byte{metadata.OfDocuments: documents.Bytes(), metadata.OfRefused: refused.Bytes(), metadata.OfDeadLetters: dead.Bytes()}
}

func TestTheFilesOfWhatGovernsAStoreAreWhatTheyWere(t *testing.T) {
	for of, b := range files(t) {
		name := filepath.Join("testdata", of+".golden")
		if os.Getenv("SPOOR_GOLDEN") != "" {
			require.NoError(t, os.WriteFile(name, b, 0o600))
		}
		want, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, string(want), string(b))
	}
}

func TestWhatWasWrittenIsReadAsItWas(t *testing.T) {
	all := files(t)
	var docs []metadata.Document
	require.NoError(t, metadata.Each(bytes.NewReader(all[metadata.OfDocuments]), metadata.OfDocuments, func(b []byte) error {
		l, err := metadata.Read(b)
		docs = append(docs, *l.Document)
		return err
	}))
	require.Equal(t, metadata.Document{Kind: "schema", Name: "purchase <&>", Value: "{\n  \"a\": \"\\u0000\"}"}, docs[0])
	ids := 0
	require.NoError(t, metadata.Each(bytes.NewReader(all[metadata.OfRefused]), metadata.OfRefused, func(b []byte) error {
		l, err := metadata.Read(b)
		require.NoError(t, err)
		r, err := l.Refused.Refusals()
		require.NoError(t, err)
		if ids == 0 {
			require.Equal(t, person.RefusedIDs{Secret: []byte("0123456789abcdef"), Hashes: [][16]byte{{1, 2, 3}, {4}}}, r)
		}
		ids += len(r.Hashes)
		return nil
	}))
	require.Equal(t, 1003, ids)
	require.NoError(t, metadata.Each(bytes.NewReader(all[metadata.OfDeadLetters]), metadata.OfDeadLetters, func(b []byte) error {
		l, err := metadata.Read(b)
		require.NoError(t, err)
		deadLetter, err := l.DeadLetter.DeadLetter()
		require.NoError(t, err)
		require.Equal(t, `{"eventId":"e1","properties":{"price":"\u2028 1"}}`, string(deadLetter.Event))
		require.Equal(t, 3, deadLetter.Version)
		return nil
	}))
}

func TestWhatIsNoSuchFileIsAnError(t *testing.T) {
	ignore := func([]byte) error { return nil }
	for text, want := range map[string]string{
		"{}\n": "0 members", "x\n": "invalid line of settings", `{"governance":{"version":1,"of":"letters"}}`: "is not a header for documents", `{"governance":{"version":2,"of":"documents"}}`: "version 2",
		`{"document":{}}`: "the first line is not a header for", `{"more":1}`: "unknown field", strings.Repeat(" ", metadata.MaxLineBytes+1): "too long",
	} {
		require.ErrorContains(t, metadata.Each(strings.NewReader(text), metadata.OfDocuments, ignore), want)
	}
	_, err := metadata.WriteDocuments(&bytes.Buffer{}, []docstore.Archived{{Kind: "query", Name: "\xff"}})
	require.ErrorIs(t, err, metadata.ErrLine)

	var file bytes.Buffer
	_, err = metadata.WriteDocuments(&file, []docstore.Archived{{Kind: "secret", Name: "x", Value: []byte("\xff")}})
	require.NoError(t, err)
	require.NoError(t, metadata.Each(&file, metadata.OfDocuments, func(line []byte) error {
		l, err := metadata.Read(line)
		require.Equal(t, []byte("\xff"), l.Document.Content())
		return err
	}))
	require.True(t, (&metadata.Document{Kind: "key"}).IsLast(), "keys come last, also from earlier archives: from then on they are asked for")
}

func FuzzRead(f *testing.F) {
	for _, b := range files(f) {
		for line := range bytes.Lines(b) {
			f.Add(line)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := metadata.Read(b)
		if err != nil {
			return
		}
		if l.Refused != nil {
			_, _ = l.Refused.Refusals()
		}
		if l.DeadLetter != nil {
			_, _ = l.DeadLetter.DeadLetter()
		}
		again, err := metadata.Append(nil, l)
		require.NoError(t, err)
		twice, err := metadata.Read(again)
		require.NoError(t, err)
		require.Equal(t, l, twice)
	})
}
