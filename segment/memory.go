package segment

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Need is what somebody reads of a segment in memory.
type Need struct {
	Of   NeedKind
	Path string // of NeedPath
}

// NeedKind is a kind of content.
type NeedKind uint8

// The kinds of content. NeedRefs are the references to userIds and anonymousIds.
const (
	NeedRefs NeedKind = iota
	NeedReceived
	NeedSources
	NeedShapes
	NeedIDs
	NeedPath // all columns of a path of the JSON

	needAllPaths // is passed on as NeedPath for each
)

// memory is the content of a segment in memory. Its columns are written when they are first read: most queries need few of
// them. The rest, such as its keys, is there from the beginning.
type memory struct {
	fill func(w *Writer, need Need) error
	have sync.Map // Need -> struct{}

	mu      sync.Mutex // held while a column is written
	w       *Writer
	written bytes.Buffer // since the last chunk

	chunks atomic.Pointer[[]chunk] // ascending
	strs   sync.Map                // dictKey -> *batch.Strings
}

// chunk is what was written at once. bytes are followed by Pad readable ones.
type chunk struct {
	off   uint64
	bytes []byte
}

// NewInMemory returns a segment in memory with the rows of layout. paths are those of its columns. fill writes what is needed,
// one call at a time, at any time while the segment is in use. It must always write the same.
func NewInMemory(name string, layout *Layout, paths []string, meta Meta, fill func(w *Writer, need Need) error) (*Reader, error) {
	m := &memory{fill: fill}
	m.w = newWriter(&m.written, layout, m)
	for _, path := range paths {
		m.w.path(path)
	}
	m.w.path("") // of sources and shapes; the reader knows only the paths that it is opened with
	if err := fill(m.w, Need{Of: NeedRefs}); err != nil {
		return nil, err
	}
	size, err := m.w.Finish(meta)
	if err != nil {
		return nil, err
	}
	m.publish(0)
	m.have.Store(Need{Of: NeedRefs}, struct{}{})
	r := &Reader{src: m, size: size, name: name, file: fileNumber(), comp: readCompressor(), memory: m}
	if err := r.open(); err != nil {
		return nil, fmt.Errorf("open segment %s: %w", name, err)
	}
	for i := range r.sections { // before anybody else could do it, and undo what load adds
		if _, err := r.sections[i].directory(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// publish makes what was written since off readable.
func (m *memory) publish(off uint64) {
	b := make([]byte, m.written.Len()+encoding.Pad)
	copy(b, m.written.Bytes())
	m.written = bytes.Buffer{}
	var chunks []chunk
	if old := m.chunks.Load(); old != nil {
		chunks = *old // readers do not look beyond their length
	}
	chunks = append(chunks, chunk{off, b[:len(b)-encoding.Pad]})
	m.chunks.Store(&chunks)
}

// region returns bytes that were written. They are not checked again: a damaged file cannot be the reason.
func (m *memory) region(off uint64, size int) ([]byte, error) {
	chunks := *m.chunks.Load()
	i := sort.Search(len(chunks), func(i int) bool { return chunks[i].off > off }) - 1
	from := off - chunks[i].off
	if from+uint64(size) > uint64(len(chunks[i].bytes)) {
		return nil, corrupt("%d bytes at %d in memory", size, off)
	}
	return chunks[i].bytes[from : from+uint64(size)], nil
}

// ReadAt implements io.ReaderAt.
func (m *memory) ReadAt(p []byte, off int64) (int, error) {
	b, err := m.region(uint64(off), len(p))
	return copy(p, b), err
}

// load makes r have what is needed. Files have everything.
func (r *Reader) load(wanted Need) (err error) {
	m := r.memory
	if m == nil || m.has(wanted) {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.has(wanted) {
		return nil
	}
	needs := []Need{wanted}
	if wanted.Of == needAllPaths {
		needs = nil
		for _, path := range r.paths {
			needs = append(needs, Need{Of: NeedPath, Path: path})
		}
		defer func() {
			if err == nil {
				m.have.Store(wanted, struct{}{})
			}
		}()
	}
	off := m.w.off
	var filled []Need
	for _, need := range needs {
		if m.has(need) {
			continue
		}
		if err := m.fill(m.w, need); err != nil {
			return fmt.Errorf("read segment %s: %w", r.name, err)
		}
		filled = append(filled, need)
	}
	if len(filled) == 0 {
		return nil
	}
	m.publish(off)
	for i := range r.sections {
		s := &r.sections[i]
		d, err := s.directory()
		if err != nil {
			return err
		}
		written := &m.w.sections[i]
		sharesMore := written.shared != nil && (d.shared == nil || len(written.shared.paths) > len(d.shared.paths))
		if len(written.columns) > len(d.columns) || sharesMore {
			d = &sectionDir{firstKeys: d.firstKeys, columns: slices.Clip(written.columns), shared: d.shared}
			if sharesMore {
				d.shared = written.shared.sorted()
			}
			d.indexPaths(s)
			s.dir.Store(d)
		}
	}
	for _, need := range filled {
		if need.Of == NeedIDs {
			r.ids = m.w.ids
			r.stringIDs = m.w.stringIDs
			r.filter = m.w.filter
		}
		if wanted.Of != needAllPaths {
			m.have.Store(need, struct{}{})
		}
	}
	m.w.dense = dense{} // the segment may never be asked for another column
	return nil
}

func (m *memory) has(need Need) bool {
	_, ok := m.have.Load(need)
	return ok || need.Of == NeedPath && m.has(Need{Of: needAllPaths})
}

func (r *Reader) loadPath(path string) error { return r.load(Need{Of: NeedPath, Path: path}) }

func (r *Reader) loadIDs() error { return r.load(Need{Of: NeedIDs}) }

// loadMeta is load for the columns that do not come from the JSON.
func (r *Reader) loadMeta(kind batch.Kind) error {
	switch kind {
	case kindReceived:
		return r.load(Need{Of: NeedReceived})
	case kindSource:
		return r.load(Need{Of: NeedSources})
	case kindShape:
		return r.load(Need{Of: NeedShapes})
	}
	return nil
}
