package importer

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"spoor/server/archive/parquet"
)

// zipMagic is how ZIP files begin, and Excel workbooks, which are ZIP files.
const zipMagic = "PK\x03\x04"

// Expand returns the files in a ZIP file as sources with the same conversion, and any other source as it is.
func Expand(s Source) ([]Source, error) {
	f, ok := s.In.(parquet.File)
	if !ok || !hasMagic(f, zipMagic) {
		return []Source{s}, nil
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	files, err := zip.NewReader(f, size)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged, or was not copied completely: %w", s.Name, err)
	}
	var sources []Source
	for _, member := range files.File {
		name := path.Base(member.Name)
		isHidden := strings.HasPrefix(name, ".") || strings.HasPrefix(member.Name, "__MACOSX/")
		switch {
		case member.Name == "xl/workbook.xml":
			return nil, fmt.Errorf("%s is an Excel workbook; save the sheet as CSV and import that", s.Name)
		case strings.HasSuffix(member.Name, "/") || isHidden || member.UncompressedSize64 == 0:
			continue
		case member.Flags&1 != 0:
			return nil, fmt.Errorf("%s needs a password; unpack it first", s.Name)
		}
		sources = append(sources, Source{
			Name: s.Name + ": " + member.Name, Size: int64(member.UncompressedSize64), In: &zipMember{file: member},
			Conversion: s.Conversion,
		})
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("%s contains no files", s.Name)
	}
	return sources, nil
}

// zipMember reads a file in a ZIP file. It opens it with the first Read.
type zipMember struct {
	file *zip.File
	in   io.ReadCloser
}

// Read implements io.Reader.
func (m *zipMember) Read(p []byte) (int, error) {
	if m.in == nil {
		in, err := m.file.Open()
		if err != nil {
			return 0, err
		}
		m.in = in
	}
	return m.in.Read(p)
}

// Seek goes back to the start, and nowhere else.
func (m *zipMember) Seek(offset int64, whence int) (int64, error) {
	if offset != 0 || whence != io.SeekStart {
		return 0, errors.New("a file in a ZIP file can only be read from its start")
	}
	return 0, m.Close()
}

// Close implements io.Closer.
func (m *zipMember) Close() error {
	if m.in == nil {
		return nil
	}
	in := m.in
	m.in = nil
	return in.Close()
}
