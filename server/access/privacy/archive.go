package privacy

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"time"
)

// Copy is everything that is known of a person.
type Copy struct {
	User    string
	Profile []byte // ids and traits, as JSON
	Consent []byte // as JSON
	// Events calls yield for each event, oldest first, as JSON.
	Events func(ctx context.Context, yield func(event []byte) error) error
}

const aboutCopy = `This archive has everything that is stored about the person %s, as of %s.

profile.json   ids and traits, such as name or plan
consent.json   purposes that the person has agreed to
events.ndjson  what the person did: one event on each line, oldest first, with its time, name, properties and context

The files are text in the format JSON, which people and programs can read.
`

// Write writes a copy as a ZIP file.
func (c *Copy) Write(ctx context.Context, to io.Writer, now time.Time) error {
	archive := zip.NewWriter(to)
	files := []struct {
		name  string
		write func(w io.Writer) error
	}{
		{"README.txt", func(w io.Writer) error {
			_, err := fmt.Fprintf(w, aboutCopy, c.User, now.UTC().Format(time.RFC1123))
			return err
		}},
		{"profile.json", func(w io.Writer) error { return writeAll(w, c.Profile) }},
		{"consent.json", func(w io.Writer) error { return writeAll(w, c.Consent) }},
		{"events.ndjson", func(w io.Writer) error {
			return c.Events(ctx, func(event []byte) error { return writeAll(w, event, []byte{'\n'}) })
		}},
	}
	for _, f := range files {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: now})
		if err == nil {
			err = f.write(w)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", f.name, err)
		}
	}
	return archive.Close()
}

func writeAll(w io.Writer, pieces ...[]byte) error {
	for _, piece := range pieces {
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
