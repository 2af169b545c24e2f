package archive

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"path/filepath"
	"strconv"
	"time"

	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/server/archive/parquet"
)

func newHash() hash.Hash { return sha256.New() }

func hexSum(h hash.Hash) []byte { return hex.AppendEncode(nil, h.Sum(nil)) }

// output is a file of events being written locally.
type output struct {
	place    place
	kind     fileKind
	path     string
	f        vfs.File
	buf      *bufio.Writer
	hash     hash.Hash
	w        *parquet.Writer
	key      string // see File.Encryption
	min, max int64
}

// outputBytes is the size of a write.
const outputBytes = 256 << 10

// workshop is the directory for files before they are uploaded.
type workshop struct {
	keys *Keys
	fs   vfs.FS
	dir  string
	next int
	// sortAtOnce is the number of events that eventsByID holds in memory; 0 means the default.
	sortAtOnce int
}

// clear removes leftovers of an earlier process.
func (w *workshop) clear() error {
	if err := w.fs.RemoveAll(w.dir); err != nil {
		return fmt.Errorf("clear %s: %w", w.dir, err)
	}
	return w.fs.MkdirAll(w.dir)
}

// create creates a temporary file.
func (w *workshop) create() (vfs.File, string, error) {
	w.next++
	name := filepath.Join(w.dir, strconv.Itoa(w.next)+vfs.TempSuffix)
	f, err := w.fs.Create(name)
	if err != nil {
		return nil, "", fmt.Errorf("write archive file: %w", err)
	}
	return f, name, nil
}

// localFile is a complete temporary file. Its Key is for the caller to set.
type localFile struct {
	Part
	content vfs.File
	drop    func() // deletes it
}

// write creates a temporary file with the output of rows.
func (w *workshop) write(rows func(io.Writer) (int64, error)) (*localFile, error) {
	f, name, err := w.create()
	if err != nil {
		return nil, err
	}
	file := &localFile{content: f, drop: func() {
		_ = f.Close()
		_ = w.fs.Remove(name)
	}}
	h := newHash()
	buf := bufio.NewWriterSize(f, outputBytes)
	if file.Rows, err = rows(io.MultiWriter(buf, h)); err == nil {
		err = buf.Flush()
	}
	if err != nil {
		file.drop()
		return nil, err
	}
	file.Bytes = f.Size()
	file.SHA256 = string(hexSum(h))
	return file, nil
}

func (w *workshop) output(p place, kind fileKind, schema *parquet.Schema) (*output, error) {
	f, name, err := w.create()
	if err != nil {
		return nil, err
	}
	o := &output{place: p, kind: kind, path: name, f: f, hash: newHash(), key: w.keys.name()}
	o.buf = bufio.NewWriterSize(f, outputBytes)
	o.w = parquet.NewWriter(io.MultiWriter(o.buf, o.hash), schema, w.keys.Parquet())
	return o, nil
}

func (o *output) add(row *event.Row) error {
	if o.w.Rows() == 0 {
		o.min, o.max = row.Time, row.Time
	}
	o.min, o.max = min(o.min, row.Time), max(o.max, row.Time)
	return o.w.Add(row)
}

// drop closes and deletes the file, if there is one.
func (o *output) drop(fsys vfs.FS) {
	if o == nil {
		return
	}
	_ = o.f.Close()
	_ = fsys.Remove(o.path) // the next start removes leftovers
}

// finish completes the file and describes it.
func (o *output) finish(day int32, now time.Time) (*File, error) {
	err := o.w.Close()
	if err == nil {
		err = o.buf.Flush()
	}
	if err != nil {
		return nil, fmt.Errorf("write archive file: %w", err)
	}
	sum := string(hexSum(o.hash))
	f := &File{
		Key: o.place.dir(day) + string(o.kind) + sum[:shaInName] + ".parquet", Rows: int64(o.w.Rows()), Bytes: o.f.Size(),
		SHA256: sum, Encryption: o.key, HasBelongsTo: true,
		Event: o.place.event, Source: o.place.source, Late: o.kind != baseFile, Written: stamp(now),
		MinTime: stamp(time.UnixMicro(o.min)), MaxTime: stamp(time.UnixMicro(o.max)),
	}
	if o.place.hour != allHours {
		hour := o.place.hour
		f.Hour = &hour
	}
	return f, nil
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.999999Z07:00") }

// Upload uploads and verifies a file. there has the sizes of files that exist, by key, and can be nil. One that exists after an
// interrupted attempt is only verified.
func Upload(ctx context.Context, store objstore.Store, p Part, content io.ReaderAt, there map[string]int64) error {
	if there[p.Key] == p.Bytes {
		if err := Fetch(ctx, store, p.Key, p.Bytes, p.SHA256, io.Discard); !isUnreadable(err) {
			return err
		}
	}
	if err := store.Put(ctx, p.Key, content, p.Bytes); err != nil {
		return err
	}
	if err := Fetch(ctx, store, p.Key, p.Bytes, p.SHA256, io.Discard); err != nil {
		return fmt.Errorf("verify uploaded file: %w", err)
	}
	return nil
}

// SumOf returns the SHA-256 in hexadecimal.
func SumOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}
