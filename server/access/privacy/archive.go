package privacy

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
)

// copiedFile is a small file in the copy of a person's data.
type copiedFile struct {
	name    string
	content []byte
}

const aboutCopy = `This archive has everything that is stored about the person %s, as of %s.

profile.json   ids and traits, such as name or plan
consent.json   purposes that the person has agreed to
events.ndjson  what the person did: one event on each line, oldest first, with its time, name, properties and context

The files are text in the format JSON, which people and programs can read.
`

// writeCopy writes a ZIP file with some files and the events of a person.
func (a *API) writeCopy(ctx context.Context, to io.Writer, user string, files []copiedFile) (err error) {
	archive := zip.NewWriter(to)
	var w io.Writer
	for _, f := range append(files, copiedFile{name: "events.ndjson"}) {
		if w, err = archive.CreateHeader(&zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: a.env.Now()}); err == nil {
			_, err = w.Write(f.content)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", f.name, err)
		}
	}
	err = a.eachEventOf(ctx, user, func(event []byte) error {
		_, err := fmt.Fprintf(w, "%s\n", event)
		return err
	})
	if err != nil {
		return fmt.Errorf("write the events: %w", err)
	}
	return archive.Close()
}
