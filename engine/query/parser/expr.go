package parser

import (
	"regexp"

	"spoor/engine/value"
	"spoor/segment/batch"
)

// Scope is the part of an event that a field belongs to.
type Scope uint8

// The scopes. Only the first three have Keys.
const (
	ScopeProperty Scope = iota // properties.x, or a bare x
	ScopeContext               // context.x
	ScopeUser                  // user.x: the person's latest trait
	ScopeUserID
	ScopeAnonymousID
	ScopeEventName
	ScopeSource
	ScopeTimestamp
	ScopeReceivedAt
)

var scopeNames = [...]string{
	ScopeProperty: "properties", ScopeContext: "context", ScopeUser: "user", ScopeUserID: "userId",
	ScopeAnonymousID: "anonymousId", ScopeEventName: "eventName", ScopeSource: "source",
	ScopeTimestamp: "timestamp", ScopeReceivedAt: "receivedAt",
}

// String is the scope's word in a query.
func (s Scope) String() string { return scopeNames[s] }

// HasKeys reports whether fields of the scope have a name after it.
func (s Scope) HasKeys() bool { return s <= ScopeUser }

// IsTime reports whether values of the scope are points in time.
func (s Scope) IsTime() bool { return s == ScopeTimestamp || s == ScopeReceivedAt }

// Field is a field of an event or a trait of its person.
type Field struct {
	At    Pos
	Scope Scope
	// Keys is the path below the scope, unescaped. It is empty if the scope has no keys.
	Keys []string
	// Path is the column path: of properties and context as in
	// batch.Column.Path (properties.item.price, a dot or backslash in a key
	// escaped); of traits the same with "user"; of the others the member's name.
	Path string

	// Each is set for members of the array at Path, and Member is the path in each of them: products[].price.
	// It is empty for the members themselves: tags[].
	Each   bool
	Member []string
	// Person is set if the value is one of the person and not of the event: initial(context.campaign).
	Person PersonValue
	// Group is set if the value is whether the person is in a cohort. Only `by` has such fields.
	Group *InCohort
	// Calls are functions of the value, in the order in which they are applied.
	Calls []Call
	// Times is another factor, if the field is a product: price * quantity. Only measures have it.
	Times *Field
}

// PersonValue says which value a field has for all events of a person.
type PersonValue uint8

// The values of a person.
const (
	EventValue   PersonValue = iota // none: each event has its own
	InitialValue                    // the first one that any event of the person ever had
	LatestValue                     // the last one
	InGroup                         // true or false: whether the person is in Field.Group
)

var personValueNames = [...]string{EventValue: "", InitialValue: "initial", LatestValue: "latest"}

// NewField returns a field with its Path.
func NewField(scope Scope, keys ...string) Field {
	f := Field{Scope: scope, Keys: keys, Path: scope.String()}
	for _, key := range keys {
		f.Path = batch.JoinPath(f.Path, key)
	}
	return f
}

// String returns the canonical text of the field, which results have under "by".
func (f Field) String() string {
	var p printer
	p.field(&f)
	return p.text()
}

// Expr is a condition: *And, *Or, *Not, *Compare, *In, *Match, *Exists or *InCohort. It is either true or false:
// if a field is missing, every comparison is false, except for != and `not in`.
type Expr interface {
	// Pos is where the predicate begins.
	Pos() Pos
	expr()
}

// And is true if all terms are. It has at least two terms, and none of them is an *And.
type And struct {
	At    Pos
	Terms []Expr
}

// Or is true if one of the terms is. It has at least two terms, and none of them is an *Or.
type Or struct {
	At    Pos
	Terms []Expr
}

// Conjoin returns the condition that both hold; nil is no condition.
func Conjoin(a, b Expr) Expr {
	if a == nil {
		return b
	}
	if b == nil {
		return a
	}
	var terms []Expr
	for _, e := range [2]Expr{a, b} {
		if and, ok := e.(*And); ok {
			terms = append(terms, and.Terms...)
		} else {
			terms = append(terms, e)
		}
	}
	return &And{At: a.Pos(), Terms: terms}
}

// Not is true if Term is not.
type Not struct {
	At   Pos
	Term Expr
}

// CompareOp is the operator of a comparison.
type CompareOp = value.Op

// The comparisons.
const (
	Equal        = value.Equal
	NotEqual     = value.NotEqual
	Less         = value.Less
	LessEqual    = value.LessEqual
	Greater      = value.Greater
	GreaterEqual = value.GreaterEqual
)

var compareOps = [...]CompareOp{Equal, NotEqual, Less, LessEqual, Greater, GreaterEqual}

// Compare compares a field with a literal. Values of different types are compared if one meaning is usual; see
// value.Operand.
//
// timestamp and receivedAt are compared with a LitTime, and userId, anonymousId, eventName and source with a
// LitString. LitBool and LitNull only allow Equal and NotEqual. `= null` is only true for an explicit null.
type Compare struct {
	Field Field
	Op    CompareOp
	Value Literal
}

// In is true if the field equals one of the values; Negated, if it equals none.
type In struct {
	Field   Field
	Values  []Literal
	Negated bool
}

// MatchOp is the operator of a Match.
type MatchOp uint8

// The tests of text.
const (
	Contains MatchOp = iota
	StartsWith
	EndsWith
	Matches
	Is // the whole text; only with IgnoreCase, since `=` is a Compare otherwise
)

var matchNames = [...]string{
	Contains: "contains", StartsWith: "starts with", EndsWith: "ends with", Matches: "matches", Is: "=",
}

// String is the operator as it is written.
func (o MatchOp) String() string { return matchNames[o] }

// Match tests text, or the texts in an array. It is false for other values.
type Match struct {
	Field    Field
	Op       MatchOp
	Text     string // for Matches the expression's source, RE2 syntax, unanchored
	StringAt Pos    // of Text
	// IgnoreCase treats upper and lower case alike, in all languages.
	IgnoreCase bool
	// Regexp is the whole test, of Matches and with IgnoreCase; otherwise nil.
	Regexp *regexp.Regexp
}

// Exists is true if the event has the field, even if it is null; Missing, if it does not.
type Exists struct {
	Field   Field
	Missing bool
}

// InCohort is true if the person of the event is in a cohort; Negated, if not.
type InCohort struct {
	At      Pos
	Name    string // of a saved cohort
	NameAt  Pos
	Users   *Query // of one that is defined in place: user in (users of purchase); nil for a saved one
	Negated bool
}

func (e *And) Pos() Pos      { return e.At }
func (e *Or) Pos() Pos       { return e.At }
func (e *Not) Pos() Pos      { return e.At }
func (e *Compare) Pos() Pos  { return e.Field.At }
func (e *In) Pos() Pos       { return e.Field.At }
func (e *Match) Pos() Pos    { return e.Field.At }
func (e *Exists) Pos() Pos   { return e.Field.At }
func (e *InCohort) Pos() Pos { return e.At }

func (*And) expr()      {}
func (*Or) expr()       {}
func (*Not) expr()      {}
func (*Compare) expr()  {}
func (*In) expr()       {}
func (*Match) expr()    {}
func (*Exists) expr()   {}
func (*InCohort) expr() {}

// LitKind is the type of a literal.
type LitKind uint8

// The types of literals.
const (
	LitString LitKind = iota // Text
	LitNumber                // Num, Form, Int, Text
	LitBool                  // Bool
	LitNull                  //
	LitTime                  // Time
)

var litNames = [...]string{
	LitString: "a string", LitNumber: "a number", LitBool: "a boolean", LitNull: "null", LitTime: "a time",
}

// NumForm says which member holds a number exactly. The forms are the kinds
// that the columns of a batch tell apart (batch.KindNumber, KindInt, KindNumString).
type NumForm uint8

// The forms of numbers.
const (
	NumFloat  NumForm = iota // Num: the float64 whose shortest decimal form is the number
	NumInt                   // Int: an integer within int64 that a float64 does not hold
	NumString                // Text only; Num is the nearest float64
)

// Literal is a value in a query.
type Literal struct {
	At   Pos
	Kind LitKind
	Text string  // LitString: the value. LitNumber: its canonical decimal text
	Num  float64 // LitNumber, in every form at least the nearest; never NaN or infinite, never -0
	Int  int64   // LitNumber with NumInt
	Form NumForm // LitNumber
	Bool bool    // LitBool
	Time Time    // LitTime
}

// Value returns a string, boolean or number as a value of package value; nil for null and for a time.
func (l *Literal) Value() any {
	switch {
	case l.Kind == LitString:
		return l.Text
	case l.Kind == LitBool:
		return l.Bool
	case l.Kind != LitNumber:
		return nil
	case l.Form == NumInt:
		return l.Int
	}
	return value.ParseNumber([]byte(l.Text))
}
