package archive

import (
	"cmp"
	"context"
	"io"
	"slices"

	"spoor/segment"
	"spoor/server/archive/metadata"
)

// maxDeletedBytes is the size of the eventIds of deleted events in an archive: 7 million UUIDs. Those of the latest days
// come first, because clients resend recent events.
const maxDeletedBytes = 256 << 20

// writeDeletedIDs writes the eventIds that the store remembers of deleted events, and returns their number.
func (t *Archive) writeDeletedIDs(ctx context.Context, w io.Writer) (rows int64, err error) {
	view, err := t.events.View()
	if err != nil {
		return 0, err
	}
	defer view.Release()
	var sections []*segment.Section
	for _, r := range view.Segments {
		r.Days(func(_ int32, of []segment.Section) {
			for i := range of {
				sections = append(sections, &of[i])
			}
		})
	}
	slices.SortStableFunc(sections, func(a, b *segment.Section) int { return cmp.Compare(b.Day(), a.Day()) })
	file, err := metadata.BeginDeleted(w)
	if err != nil {
		return 0, err
	}
	size := 0
	for _, s := range sections {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		var ids []string
		err := view.EachDeletedID(s, func(id []byte) (more bool) {
			ids = append(ids, string(id))
			size += len(id)
			return size < maxDeletedBytes
		})
		if err == nil {
			err = file.Add(dayName(s.Day()), ids)
		}
		if rows += int64(len(ids)); err != nil || size >= maxDeletedBytes {
			return rows, err
		}
	}
	return rows, nil
}
