package result

import (
	"encoding/base64"
	"encoding/binary"
)

// Cursor is a position in the order of time and eventId.
type Cursor struct {
	Time int64
	ID   []byte
}

// CursorOf encodes a position.
func CursorOf(t int64, id []byte) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(t))
	return base64.RawURLEncoding.EncodeToString(append(b, id...))
}

// ParseCursor decodes a position; nil for "".
func ParseCursor(text string) (*Cursor, error) {
	if text == "" {
		return nil, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 8 {
		return nil, Errorf("bad_cursor", "invalid cursor; use the value of \"next\" from the previous page")
	}
	return &Cursor{int64(binary.BigEndian.Uint64(b)), b[8:]}, nil
}
