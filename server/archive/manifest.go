package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"time"

	"spoor/engine/objstore"
	"spoor/segment"
)

// ManifestVersion is the version of all JSON files of an archive.
const ManifestVersion = 1

// Day is the manifest of a day. It is replaced atomically, and only by a writer that has read the
// current version.
type Day struct {
	Version int    `json:"version"`
	Date    string `json:"date"` // 2026-05-01, in UTC
	// Open says that the day is not sealed yet: more events are expected, and its files are in the order of their arrival.
	Open bool  `json:"open,omitzero"`
	Rows int64 `json:"rows"`
	// Sum is the sum of the hashes of all events, modulo 2^64, in hexadecimal.
	Sum string `json:"sum"`
	// Who is the same for the ids of events and persons; older versions did not write it.
	Who string `json:"who,omitempty"`
	// Received is the latest receivedAt of the events in the files, in microseconds.
	Received int64 `json:"received"`
	// Through is the log index that the files include, and Erasures that of the last deletion.
	Through  uint64 `json:"through"`
	Erasures uint64 `json:"erasures"`
	Changed  string `json:"changed"` // RFC 3339 time
	Files    []File `json:"files"`
	// Gone are the latest maxGone files that were replaced or removed.
	Gone []Gone `json:"gone,omitempty"`
}

// maxGone limits the history of a day.
const maxGone = 1000

// File is a file of a day.
type File struct {
	Key    string `json:"key"`
	Rows   int64  `json:"rows"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
	// Event, Source and Hour are empty if the file has several. Source is also empty for events
	// without one.
	Event  string `json:"event,omitempty"`
	Source string `json:"source,omitempty"`
	Hour   *int   `json:"hour,omitempty"`
	Late   bool   `json:"late,omitzero"` // whether it was appended, before or after the day was sealed
	// Encryption names the key of the file; it is empty if the file is not encrypted.
	Encryption string `json:"encryption,omitempty"`
	// HasBelongsTo is false if an earlier version wrote the file, without that column.
	HasBelongsTo bool `json:"hasBelongsTo,omitzero"`

	MinTime string `json:"minTime"`
	MaxTime string `json:"maxTime"`
	Written string `json:"written"`
}

// Gone is a removed file and the reason.
type Gone struct {
	Key    string `json:"key"`
	Rows   int64  `json:"rows"`
	Left   int64  `json:"left"` // how many of its rows are in the files that replaced it
	Reason string `json:"reason"`
	At     string `json:"at"`
	// Erasures is the log index of the last applied deletion.
	Erasures uint64 `json:"erasures,omitzero"`
}

// Reasons in Gone.
const (
	becauseErased  = "erasure"
	becauseExpired = "retention"
	becauseMerged  = "merged" // for files of late events
	becauseKey     = "encryption"
	becauseFormat  = "format"
	becauseDamaged = "damage"
)

// Erased is the log index up to which deletions were applied to all days.
type Erased struct {
	Version  int    `json:"version"`
	Erasures uint64 `json:"erasures"`
	At       string `json:"at"`
}

// Persons names the file with the identity graph and traits.
type Persons struct {
	Version int    `json:"version"`
	Key     string `json:"key"`
	Rows    int64  `json:"rows"`
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"`
	// Encryption is as in File.
	Encryption string `json:"encryption,omitempty"`

	Through  uint64 `json:"through"`
	Erasures uint64 `json:"erasures"`
	At       string `json:"at"`
	// Gone are the keys of earlier files that may not be deleted yet.
	Gone []string `json:"gone,omitempty"`
}

// owner identifies the store that an archive belongs to.
type owner struct {
	Version int    `json:"version"`
	Store   string `json:"store"`
}

// ErrVersion is wrapped if a newer version of Spoor wrote the archive.
var ErrVersion = errors.New("the archive was written by a newer version of Spoor")

// checksumMember begins the JSON files of an archive, except those of earlier versions:
//
//	{
//	 "checksum": "8 hex digits: CRC-32 of the lines that follow",
//	 "version": 1,
const checksumMember = "{\n \"checksum\": "

func checksumOf(lines []byte) []byte { return fmt.Appendf(nil, `"%08x",`, crc32.ChecksumIEEE(lines)) }

// addChecksum adds the member to an indented JSON object.
func addChecksum(object []byte) []byte {
	_, lines, _ := bytes.Cut(object, []byte("\n"))
	return fmt.Appendf(nil, "%s%s\n%s", checksumMember, checksumOf(lines), lines)
}

// isIntact reports whether a JSON file fits its checksum, or has none.
func isIntact(file []byte) bool {
	rest, hasChecksum := bytes.CutPrefix(file, []byte(checksumMember))
	sum, lines, _ := bytes.Cut(rest, []byte("\n"))
	return !hasChecksum || bytes.Equal(sum, checksumOf(lines))
}

// ReadJSON reads a JSON file of the archive. found is false if it does not exist.
func ReadJSON(ctx context.Context, store objstore.Store, key string, into any) (version string, found bool, err error) {
	b, version, err := store.Read(ctx, key)
	if errors.Is(err, objstore.ErrMissing) {
		return "", false, nil
	}
	if err != nil {
		return "", false, err
	}
	if !isIntact(b) {
		return "", false, fmt.Errorf("read %s: %w: its checksum is wrong; put a good copy in its place, or correct it and remove the line with the checksum", key, ErrDamaged)
	}
	var v struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(b, &v); err != nil {
		return "", false, fmt.Errorf("read %s: %w", key, err)
	}
	if v.Version != ManifestVersion {
		return "", false, fmt.Errorf("read %s: %w: version %d, this program reads version %d", key, ErrVersion,
			v.Version, ManifestVersion)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return "", false, fmt.Errorf("read %s: %w", key, err)
	}
	return version, true, nil
}

// ReplaceJSON replaces a JSON file if it still has the given version; see objstore.Store.Replace. value must have a
// member "version" with ManifestVersion.
func ReplaceJSON(ctx context.Context, store objstore.Store, key string, value any,
	version string,
) (next string, err error) {
	b, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return "", fmt.Errorf("write %s: %w", key, err)
	}
	b = addChecksum(append(b, '\n'))
	if len(b) > objstore.MaxSmallBytes {
		return "", fmt.Errorf("write %s: it has %d bytes, the limit is %d", key, len(b), objstore.MaxSmallBytes)
	}
	return store.Replace(ctx, key, b, version)
}

// Days returns the manifests of all days of an archive in order.
func Days(ctx context.Context, store objstore.Store) (list []Day, err error) {
	days, err := readDays(ctx, store)
	for _, day := range slices.Sorted(maps.Keys(days)) {
		list = append(list, days[day].Day)
	}
	return list, err
}

// readDays returns the manifests of all days with their versions.
func readDays(ctx context.Context, store objstore.Store) (map[int32]*daily, error) {
	days := map[int32]*daily{}
	return days, store.List(ctx, manifestDir+"date=", func(o objstore.Object) error {
		var d Day
		version, found, err := ReadJSON(ctx, store, o.Key, &d)
		if err != nil || !found {
			return err
		}
		date, err := time.Parse(time.DateOnly, d.Date)
		if err != nil {
			return fmt.Errorf("read manifest of %q: invalid date", d.Date)
		}
		days[segment.Day(date.UnixMicro())] = &daily{Day: d, version: version}
		return nil
	})
}

// Sealed reports whether an archive has a day in its final layout.
func Sealed(ctx context.Context, store objstore.Store, day int32) (bool, error) {
	var d Day
	_, found, err := ReadJSON(ctx, store, manifestKey(day), &d)
	return found && !d.Open, err
}

// ReadPersons returns the file with the identity graph, or nil.
func ReadPersons(ctx context.Context, store objstore.Store) (*Persons, error) {
	p := &Persons{}
	if _, found, err := ReadJSON(ctx, store, personsKey, p); err != nil || !found {
		return nil, err
	}
	return p, nil
}

// retire moves a file from Files to Gone.
func (d *Day) retire(key, reason string, left int64, erasures uint64, at string) {
	i := slices.IndexFunc(d.Files, func(f File) bool { return f.Key == key })
	if i < 0 {
		return
	}
	d.Gone = append(d.Gone, Gone{
		Key: key, Rows: d.Files[i].Rows, Left: left, Reason: reason, Erasures: erasures,
		At: at,
	})
	d.Gone = d.Gone[max(0, len(d.Gone)-maxGone):]
	d.Files = slices.Delete(d.Files, i, i+1)
}

// lateKind returns the kind of the files that are appended to the day.
func (d *Day) lateKind() fileKind {
	if d.Open {
		return recentFile
	}
	return lateFile
}

// clone returns a deep copy.
func (d *Day) clone() *Day {
	c := *d
	c.Files, c.Gone = slices.Clone(d.Files), slices.Clone(d.Gone)
	return &c
}

// Fetch copies a file of a manifest to w and verifies it.
func Fetch(ctx context.Context, store objstore.Store, key string, size int64, sum string, w io.Writer) error {
	in, err := store.Open(ctx, key)
	if err != nil {
		return err
	}
	defer in.Close()
	h := newHash()
	n, err := io.Copy(io.MultiWriter(w, h), io.LimitReader(in, size+1))
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	if n != size || !bytes.Equal(hexSum(h), []byte(sum)) {
		return fmt.Errorf("read %s: %w: it has %d bytes; size or checksum differ from the manifest, which says %d bytes", key, ErrDamaged, n, size)
	}
	return nil
}

// ErrDamaged is wrapped if a file does not match its manifest, or a manifest its checksum.
var ErrDamaged = errors.New("the file is corrupt")
