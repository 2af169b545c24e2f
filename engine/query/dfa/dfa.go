// Package dfa speeds up conditions with regular expressions, which a query may test on millions of strings.
//
// Package regexp follows all possible matches at once, and has no deterministic automaton. This package builds one for
// ASCII by subset construction (Rabin and Scott, 1959), which takes one table lookup per byte. Everything else is left to
// package regexp: other characters, word and line boundaries, and expressions with too many states.
package dfa

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// Matcher returns a function with the results of re.Match, which is safe for concurrent use. re must come from regexp.Compile.
func Matcher(re *regexp.Regexp) func(text []byte) bool {
	a := build(re.String())
	if a == nil {
		return re.Match
	}
	return func(text []byte) bool {
		if result := a.run(text); result != undecided {
			return result == matched
		}
		return re.Match(text)
	}
}

type state uint8

// The states before start end a run.
const (
	undecided state = iota
	failed
	matched
	start
)

// Limits that keep the construction within a few milliseconds.
const (
	maxStates       = 256
	maxInstructions = 256
)

// MaxBytes is the most memory that a matcher keeps.
const MaxBytes = maxStates * 256

type automaton struct {
	next  [][256]state // by state and byte
	atEnd []state      // by state: the result if the text ends there
}

func (a *automaton) run(text []byte) state {
	s := start
	for _, c := range text {
		if s = a.next[s][c]; s < start {
			return s
		}
	}
	return a.atEnd[s]
}

// threads marks the instructions of a program at which a match can be.
type threads [maxInstructions]bool

type builder struct {
	program *syntax.Prog
	sets    []threads // by state
	states  map[threads]state
}

// build returns the automaton of an expression, or nil if it has none.
func build(expression string) *automaton {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil || len(program.Inst) > maxInstructions || slices.ContainsFunc(program.Inst, isBoundary) {
		return nil
	}
	b := &builder{program: program, sets: make([]threads, start+1), states: map[threads]state{}}
	b.follow(&b.sets[start], uint32(program.Start), syntax.EmptyBeginText)
	classes := b.classes()
	a := &automaton{next: make([][256]state, start), atEnd: make([]state, start)}
	for s := int(start); s < len(b.sets); s++ {
		var next [256]state
		for _, class := range classes {
			to := b.step(b.sets[s], class[0])
			for _, c := range class {
				next[c] = to
			}
		}
		a.next = append(a.next, next)
		a.atEnd = append(a.atEnd, b.end(b.sets[s]))
	}
	a.atEnd[start] = undecided // an empty string begins where it ends
	return a
}

func isBoundary(inst syntax.Inst) bool {
	return inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&^(syntax.EmptyBeginText|syntax.EmptyEndText) != 0
}

// consumes reports whether an instruction reads a character and accepts c.
func consumes(inst *syntax.Inst, c byte) bool {
	switch inst.Op {
	case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
		return inst.MatchRune(rune(c))
	}
	return false
}

// classes groups the ASCII characters that no instruction tells apart.
func (b *builder) classes() (classes [][]byte) {
	known := map[threads]int{}
	for c := range byte(utf8.RuneSelf) {
		var accepting threads
		for pc := range b.program.Inst {
			accepting[pc] = consumes(&b.program.Inst[pc], c)
		}
		i, ok := known[accepting]
		if !ok {
			i = len(classes)
			known[accepting] = i
			classes = append(classes, nil)
		}
		classes[i] = append(classes[i], c)
	}
	return classes
}

// follow adds an instruction to a set, and all that it leads to without reading a character at a place in the text.
func (b *builder) follow(set *threads, pc uint32, place syntax.EmptyOp) {
	if set[pc] {
		return
	}
	inst := &b.program.Inst[pc]
	isTooLate := inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&^place&syntax.EmptyBeginText != 0
	if isTooLate {
		return
	}
	set[pc] = true
	switch inst.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		b.follow(set, inst.Out, place)
		b.follow(set, inst.Arg, place)
	case syntax.InstCapture, syntax.InstNop:
		b.follow(set, inst.Out, place)
	case syntax.InstEmptyWidth:
		if syntax.EmptyOp(inst.Arg)&^place == 0 {
			b.follow(set, inst.Out, place)
		}
	}
}

// step returns the state after a character.
func (b *builder) step(from threads, c byte) state {
	if b.hasMatch(&from) {
		return matched
	}
	var to threads
	for pc := range b.program.Inst {
		if inst := &b.program.Inst[pc]; from[pc] && consumes(inst, c) {
			b.follow(&to, inst.Out, 0)
		}
	}
	b.follow(&to, uint32(b.program.Start), 0) // a match can begin anywhere
	s, known := b.states[to]
	switch {
	case known:
		return s
	case to == threads{}:
		return failed
	case b.hasMatch(&to):
		return matched
	case len(b.sets) == maxStates:
		return undecided
	}
	s = state(len(b.sets))
	b.states[to] = s
	b.sets = append(b.sets, to)
	return s
}

// end returns the result at the end of a string that is not empty.
func (b *builder) end(from threads) state {
	var to threads
	for pc := range b.program.Inst {
		if from[pc] {
			b.follow(&to, uint32(pc), syntax.EmptyEndText)
		}
	}
	if b.hasMatch(&to) {
		return matched
	}
	return failed
}

func (b *builder) hasMatch(set *threads) bool {
	for pc := range b.program.Inst {
		if set[pc] && b.program.Inst[pc].Op == syntax.InstMatch {
			return true
		}
	}
	return false
}
