package jsonpath

import (
	"bytes"
	"io"
	"regexp"
	"unicode/utf8"

	"diskv/internal/jsondoc"
)

// A match takes at most the size of the compiled expression for each character. That size is a private
// matter of package regexp, and may change with Go. So the prices use an estimate from the text alone.

// pattern is the regular expression of the operator =~.
type pattern struct {
	source   []byte
	compiled *regexp.Regexp // nil for a faulty one, which matches nothing, as in Redis
	size     int
}

// The limits of a pattern. Its compilation cannot pause.
const (
	maxPatternBytes = 4 << 10
	maxPatternSize  = 32 << 10
	maxWideRanges   = 8
)

const (
	compileWork = 512     // for each byte and each unit of size
	classWork   = 1 << 16 // for a class of Unicode
	foldWork    = 4 << 20 // for a wide range of characters without case
	matchWork   = 8       // for each character and each unit of size
)

// compilePattern returns a pattern whose size is negative if it exceeds the limits.
func compilePattern(source []byte, b jsondoc.Budget) *pattern {
	p := &pattern{source: source, size: -1}
	if len(source) > maxPatternBytes || !b.Spend(stepWork*len(source)) {
		return p
	}
	size, classes, folds := sizeOf(source), bytes.Count(source, []byte(`\p`))+bytes.Count(source, []byte(`\P`)), wideRanges(source)
	if size > maxPatternSize || folds > maxWideRanges {
		return p
	}
	if p.size = size; b.Spend(compileWork*(8+len(source)+size) + classWork*classes + foldWork*folds) {
		p.compiled, _ = regexp.Compile(string(source))
	}
	return p
}

// sizeOf estimates the instructions of an expression: its atoms, each as often as the counts around it allow.
func sizeOf(source []byte) int {
	total, atom := 1, 0 // of the innermost group, and of its last atom
	var outer []int
	for i := 0; i < len(source) && total <= maxPatternSize; i++ {
		switch c := source[i]; {
		case c == '(':
			outer, total = append(outer, total), 1
		case c == ')' && len(outer) > 0:
			atom, total, outer = total, total+outer[len(outer)-1], outer[:len(outer)-1]
		case c == '{':
			count := 0
			for n := 0; i+1 < len(source) && (source[i+1] == ',' || source[i+1] >= '0' && source[i+1] <= '9'); i++ {
				if n = min(10*n+int(source[i+1]-'0'), 1000); source[i+1] == ',' {
					n = 0
				}
				count = max(count, n)
			}
			total += (atom+1)*count + 1
		case c == '[':
			for i += 2; i < len(source) && (source[i] != ']' || source[i-1] == '\\'); {
				i++
			}
			atom, total = 2, total+2
		case c == '\\':
			i++
			fallthrough
		default:
			atom, total = 1, total+1
		}
	}
	for _, size := range outer {
		total += size
	}
	return total
}

// wideRanges bounds the ranges that end beyond ASCII in an expression with flags. Without case, the compiler
// visits each of their characters.
func wideRanges(source []byte) (n int) {
	if !bytes.Contains(source, []byte("(?")) {
		return 0
	}
	for i, c := range source[:len(source)-1] {
		if c == '-' && (source[i+1] >= 0xe0 || bytes.HasPrefix(source[i+1:], []byte(`\x{`))) {
			n++
		}
	}
	return n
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
