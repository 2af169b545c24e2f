package result

import (
	"bytes"
	"encoding/json"
)

// Hidden numbers of persons are null in JSON: 0 would be wrong.

// HiddenNumbers has a bit for each hidden number of a part of a result.
type HiddenNumbers uint64

// Has reports whether number i is hidden.
func (h HiddenNumbers) Has(i int) bool { return h>>min(i, 63)&1 != 0 }

// Add hides number i.
func (h *HiddenNumbers) Add(i int) { *h |= 1 << min(i, 63) }

// Shown returns n, or nil if it is hidden.
func Shown[T any](h HiddenNumbers, i int, n T) *T {
	if h.Has(i) {
		return nil
	}
	return &n
}

// Encode is json.Marshal without escapes for HTML, which the encoder of the whole result would not remove.
func Encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}
