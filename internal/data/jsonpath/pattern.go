package jsonpath

import (
	"io"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"

	"diskv/internal/data/jsondoc"
)

// A match takes at most the size of the compiled expression for each character. That size is a private
// matter of package regexp, and may change with Go, as may the parsed tree. So the prices use an estimate
// from the text alone (survey.go).

// pattern is the regular expression of the operator =~.
type pattern struct {
	source   []byte
	compiled *regexp.Regexp // nil for a faulty one, which matches nothing, as in Redis
	size     int
	expected string // in its place, if it is refused
}

// The limits of a pattern. Its compilation cannot pause.
const (
	maxPatternBytes = 4 << 10
	maxPatternSize  = 32 << 10
)

const (
	compileWork = 512 // for each byte and each unit of size
	matchWork   = 8   // for each character and each unit of size
)

// compilePattern returns a pattern that matches nothing if it is faulty or refused.
func compilePattern(source []byte, b jsondoc.Budget) *pattern {
	const smaller = "a smaller regular expression"
	p := &pattern{source: source}
	if len(source) > maxPatternBytes || !b.Spend(stepWork*len(source)) {
		p.expected = smaller
		return p
	}
	switch s := surveyOf(string(source)); {
	case s.size > maxPatternSize:
		p.expected = smaller
	case s.properties: // the tables of Unicode change with Go, so members could disagree
		p.expected = `a regular expression without \p and \P; list the characters in [ ]`
	case s.folds && s.wide:
		p.expected = "only ASCII in a regular expression with the flag i; list both cases in [ ]"
	case b.Spend(compileWork * (8 + len(source) + s.size)):
		if _, err := syntax.Parse(string(source), syntax.Perl); err == nil {
			// The empty group rules out the one-pass matcher, which copies a class for each instruction.
			p.compiled, _ = regexp.Compile("()" + string(source))
		}
		p.size = s.size
	}
	return p
}

// finds reports whether a part of a text matches.
func (p *pattern) finds(text []byte, b jsondoc.Budget) bool {
	const oneStep = 1 << 20
	if p.compiled == nil {
		return false
	}
	each := matchWork * (p.size + 2)
	if work := each * (len(text) + 4); work <= oneStep {
		return b.Spend(work) && p.compiled.Match(text)
	}
	return b.Spend(each*len(text)) && p.compiled.MatchReader(&pacedText{text, b, each})
}

// pacedText lets a long match pause. The whole text is paid, because the end of the reading may change with Go.
type pacedText struct {
	rest   []byte
	budget jsondoc.Budget
	work   int // for each character
}

// ReadRune implements [io.RuneReader].
func (t *pacedText) ReadRune() (r rune, size int, err error) {
	if len(t.rest) == 0 || !t.budget.Pass(t.work) {
		return 0, 0, io.EOF
	}
	r, size = utf8.DecodeRune(t.rest)
	t.rest = t.rest[size:]
	return r, size, nil
}
