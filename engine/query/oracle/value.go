package oracle

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query/parser"
)

// valueKind is the type of a value. The order is that of keys in a result.
type valueKind int

const (
	missing valueKind = iota
	null              // an explicit null: it exists, but every grouping takes it for missing
	boolean
	number
	moment // of timestamp and receivedAt
	label  // of a function, with an order of its own: value.float
	text
	other // an array or an empty object
)

// value is a value of a field.
type value struct {
	kind  valueKind
	bool  bool
	num   *big.Rat // a whole number exactly, any other as the nearest float64
	time  int64    // microseconds
	text  string   // of text; of other its JSON
	float float64  // of number, the nearest
	// object: it is missing because it is an object with members; for `exists` it is there.
	object bool
}

// valueOf returns the value of decoded JSON.
func valueOf(v any) value {
	switch v := v.(type) {
	case nil:
		return value{kind: null}
	case bool:
		return value{kind: boolean, bool: v}
	case string:
		return value{kind: text, text: v}
	case json.Number:
		return numberOf(string(v))
	case float64:
		return numberOf(strconv.FormatFloat(v, 'g', -1, 64))
	case int:
		return numberOf(strconv.Itoa(v))
	case map[string]any:
		if len(v) > 0 {
			return value{object: true}
		}
	}
	raw, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("oracle: a property that is no JSON: %v", err))
	}
	return value{kind: other, text: string(raw)}
}

func numberOf(digits string) value {
	r, ok := new(big.Rat).SetString(digits)
	if !ok {
		panic("oracle: no number: " + digits)
	}
	f, _ := r.Float64()
	if !r.IsInt() {
		r.SetFloat64(f)
		if r.IsInt() && !r.Num().IsInt64() {
			r = shortest(f)
		}
	}
	return value{kind: number, num: r, float: f}
}

// shortest is the number with the fewest digits whose nearest float is f.
func shortest(f float64) *big.Rat {
	r, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, 64))
	return r
}

// present reports whether breakdowns and aggregations see the value.
func (v value) present() bool { return v.kind > null }

// identity returns a string that only equal values share. Missing and null are equal.
func (v value) identity() string {
	switch v.kind {
	case boolean:
		return "b" + strconv.FormatBool(v.bool)
	case number:
		return "n" + v.num.RatString()
	case moment:
		return "m" + strconv.FormatInt(v.time, 10)
	case label:
		return "l" + v.text
	case text:
		return "t" + v.text
	case other:
		return "o" + v.text
	}
	return ""
}

// json returns the value as in the key of a group.
func (v value) json(loc *time.Location) any {
	switch v.kind {
	case boolean:
		return v.bool
	case number:
		if !v.num.IsInt() || shortest(v.float).Cmp(v.num) == 0 {
			return v.float
		}
		return json.Number(v.num.Num().String())
	case moment:
		return formatTime(v.time, loc)
	case text, label:
		return v.text
	case other:
		return json.RawMessage(v.text)
	}
	return nil
}

func compareValues(a, b value) int {
	if !a.present() || !b.present() || a.kind != b.kind {
		rank := func(v value) valueKind {
			if v.kind == null {
				return missing
			}
			return v.kind
		}
		return cmp.Compare(rank(a), rank(b))
	}
	switch a.kind {
	case boolean:
		return cmp.Compare(strconv.FormatBool(a.bool), strconv.FormatBool(b.bool))
	case number:
		return a.num.Cmp(b.num)
	case moment:
		return cmp.Compare(a.time, b.time)
	case label:
		return cmp.Compare(a.float, b.float)
	}
	return strings.Compare(a.text, b.text)
}

// read is the value of a field of a person's event as it is stored; of a member of an array, the whole array.
func read(p *person, e *Event, f *parser.Field) value {
	plain := func(s string) value {
		if s == "" {
			return value{}
		}
		return value{kind: text, text: s}
	}
	switch f.Scope {
	case parser.ScopeProperty:
		return lookup(e.Properties, f.Keys)
	case parser.ScopeContext:
		return lookup(e.Context, f.Keys)
	case parser.ScopeUser:
		return lookup(p.who(e).traits, f.Keys)
	case parser.ScopeUserID:
		return plain(e.UserID)
	case parser.ScopeAnonymousID:
		return plain(e.AnonymousID)
	case parser.ScopeEventName:
		return plain(e.Name)
	case parser.ScopeSource:
		return plain(e.Source)
	case parser.ScopeTimestamp:
		return value{kind: moment, time: e.Time}
	case parser.ScopeReceivedAt:
		return value{kind: moment, time: e.ReceivedAt}
	}
	panic(fmt.Sprintf("oracle: unknown scope %d", f.Scope))
}

// lookup follows keys into nested objects.
func lookup(object map[string]any, keys []string) value {
	v, ok := object[keys[0]]
	if !ok {
		return value{}
	}
	if len(keys) == 1 {
		return valueOf(v)
	}
	inner, ok := v.(map[string]any)
	if !ok {
		return value{}
	}
	return lookup(inner, keys[1:])
}

func formatTime(micros int64, loc *time.Location) string {
	return time.UnixMicro(micros).In(loc).Format(time.RFC3339Nano)
}
