package segment

import (
	"context"
	"errors"
	"fmt"
)

// OnCorrupt sets a function that is called when a read finds other bytes than were written. Set it before the reader is shared.
func (r *Reader) OnCorrupt(f func(error)) { r.onCorrupt = f }

// noted reports the error of a read to OnCorrupt, and returns it.
func (r *Reader) noted(err error) error {
	if r.onCorrupt != nil && errors.Is(err, ErrCorrupt) {
		r.onCorrupt(err)
	}
	return err
}

// VerifyChecksums reads every byte of the file again, bypassing the cache, and compares it with its checksum. It finds what a disk
// has changed. Unlike Verify, it decodes no values, so it needs little CPU and memory.
func (r *Reader) VerifyChecksums(ctx context.Context) error {
	fresh, err := r.reread()
	if err != nil {
		return err
	}
	regions := []ref{fresh.filter}
	var columns []*column
	for i := range fresh.sections {
		d, err := fresh.sections[i].directory()
		if err != nil {
			return err
		}
		for c := range d.columns {
			columns = append(columns, &d.columns[c])
		}
	}
	for i := range fresh.days {
		columns = append(columns, &fresh.days[i].timeline)
	}
	for _, d := range fresh.dicts {
		regions = append(regions, d.ref)
	}
	for i := range fresh.ids {
		regions = append(regions, fresh.ids[i].place)
		for _, p := range fresh.ids[i].pages {
			regions = append(regions, p.ref)
		}
	}
	for _, c := range columns {
		if err := ctx.Err(); err != nil {
			return err
		}
		off := c.off
		for _, size := range c.pages {
			if _, err := fresh.page(off, size); err != nil {
				return err
			}
			off += uint64(size)
		}
	}
	for _, region := range regions {
		if _, err := fresh.region(region); err != nil {
			return fmt.Errorf("read segment %s: %w", r.name, err)
		}
	}
	return nil
}

// VerifyDirectory is VerifyChecksums for the bytes of Directory.
func (r *Reader) VerifyDirectory() error {
	_, err := r.reread()
	return err
}

// reread returns another reader of the file, which has read the bytes of Directory and uses no cache.
func (r *Reader) reread() (*Reader, error) {
	fresh, err := Open(r.src, r.size, r.name, nil)
	if err != nil {
		return nil, err
	}
	for i := range fresh.sections {
		if _, err := fresh.sections[i].directory(); err != nil {
			return nil, err
		}
		if _, err := fresh.sections[i].Persons(); err != nil {
			return nil, err
		}
	}
	for i := range fresh.days {
		if _, err := fresh.Persons(fresh.days[i].day); err != nil {
			return nil, err
		}
	}
	return fresh, nil
}
