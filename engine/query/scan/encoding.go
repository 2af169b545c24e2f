package scan

import (
	"bytes"
	"encoding/gob"

	"spoor/engine/value"
)

// Partial results contain Groups and Tuples. Both are serialized as their values in order, and numbered again when they are
// read, which gives the same numbers.

func init() {
	for _, v := range []any{&Groups{}, value.BigInt{}, value.RawJSON(""), value.Moment{}, value.Label{}} {
		gob.Register(v)
	}
}

func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

// GobEncode implements gob.GobEncoder.
func (g *Groups) GobEncode() ([]byte, error) { return encode(g.values) }

// GobDecode implements gob.GobDecoder.
func (g *Groups) GobDecode(data []byte) error {
	var values []any
	err := gob.NewDecoder(bytes.NewReader(data)).Decode(&values)
	*g = *NewGroups(nil)
	for _, v := range values {
		g.Of(v)
	}
	return err
}

type encodedTuples struct {
	Fields []*Groups
	Tuples [][]uint32
}

// GobEncode implements gob.GobEncoder.
func (t *Tuples) GobEncode() ([]byte, error) { return encode(encodedTuples{t.fields, t.tuples}) }

// GobDecode implements gob.GobDecoder.
func (t *Tuples) GobDecode(data []byte) error {
	var e encodedTuples
	err := gob.NewDecoder(bytes.NewReader(data)).Decode(&e)
	*t = *NewTuples(len(e.Fields), nil)
	from := &Tuples{fields: e.Fields, tuples: e.Tuples}
	for i := range e.Tuples {
		t.Import(from, uint32(i))
	}
	return err
}
