package jsonpath

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// survey has the facts about a regular expression that decide its price, and whether it is allowed. It cuts a valid text into
// the same tokens as package regexp. For a faulty one its results do not matter, because that is never compiled.
type survey struct {
	size       int  // at least half the instructions
	properties bool // it has \p or \P
	folds      bool // it has the flag i
	wide       bool // it names a character beyond ASCII

	rest  string
	atom  int   // the size of the part that a count would repeat
	outer []int // the sizes of the open groups; size is that of the innermost one
}

func surveyOf(source string) survey {
	s := survey{size: 1, rest: source}
	for s.rest != "" && s.size <= maxPatternSize {
		s.token()
	}
	for _, size := range s.outer {
		s.size += size
	}
	return s
}

func (s *survey) take(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

// takeAny consumes up to n bytes of a set.
func (s *survey) takeAny(set string, n int) (taken string) {
	n = min(n, len(s.rest))
	n -= len(strings.TrimLeft(s.rest[:n], set))
	taken, s.rest = s.rest[:n], s.rest[n:]
	return taken
}

func (s *survey) add(atom int) { s.atom, s.size = atom, s.size+atom }

func (s *survey) token() {
	switch {
	case s.take("("):
		s.group()
	case len(s.outer) > 0 && s.take(")"):
		inner := s.size + 1
		s.size, s.outer = s.outer[len(s.outer)-1], s.outer[:len(s.outer)-1]
		s.add(inner)
	case s.takeAny("*+?", 1) != "":
		s.atom, s.size = s.atom+1, s.size+1
	case s.take("{"):
		s.count()
	case s.take("["):
		s.class()
		s.add(2)
	case s.take(`\Q`):
		var text string
		text, s.rest, _ = strings.Cut(s.rest, `\E`)
		for _, r := range text {
			s.wide = s.wide || r >= utf8.RuneSelf
			s.add(1)
		}
	default:
		s.character()
		s.add(1)
	}
}

// group reads on after a parenthesis. Flags alone open no group, and a count after them repeats the atom before.
func (s *survey) group() {
	if s.take("?") {
		set, _, _ := strings.Cut(s.takeAny("imsU-", len(s.rest)), "-")
		s.folds = s.folds || strings.Contains(set, "i")
		if s.take(")") {
			return
		}
	}
	s.outer, s.size = append(s.outer, s.size), 1
}

// count reads on after a brace. It may be a plain character, and so adds at least its text.
func (s *survey) count() {
	const most = 1000
	text, times := s.takeAny("0123456789,", len(s.rest)), 1
	if s.take("}") {
		for part := range strings.SplitSeq(text, ",") {
			n, _ := strconv.Atoi(part)
			times = max(times, min(n, most))
		}
	}
	grown := (s.atom+1)*times + len(text) + 1
	s.atom, s.size = grown, s.size+grown-s.atom
}

// class reads on after a bracket.
func (s *survey) class() {
	s.take("^")
	for first := true; s.rest != "" && (first || !s.take("]")); first = false {
		if name, ok := strings.CutPrefix(s.rest, "[:"); ok && strings.Contains(name, ":]") {
			_, s.rest, _ = strings.Cut(name, ":]")
		} else if s.character() && !strings.HasPrefix(s.rest, "-]") && s.take("-") {
			s.character()
		}
	}
}

// character consumes a character or an escape. It returns false for a class such as \d.
func (s *survey) character() (single bool) {
	const octal, hex = "01234567", "0123456789abcdefABCDEF"
	var code uint64
	escaped := s.take(`\`)
	switch {
	case escaped && s.takeAny("pP", 1) != "":
		s.properties = true
		return false
	case escaped && s.takeAny("dDsSwW", 1) != "":
		return false
	case escaped && s.take("x{"):
		code, _ = strconv.ParseUint(s.takeAny(hex, len(s.rest)), 16, 32)
		s.take("}")
	case escaped && s.take("x"):
		code, _ = strconv.ParseUint(s.takeAny(hex, 2), 16, 32)
	case escaped && strings.IndexAny(s.rest, octal) == 0:
		code, _ = strconv.ParseUint(s.takeAny(octal, 3), 8, 32)
	default:
		r, size := utf8.DecodeRuneInString(s.rest)
		code, s.rest = uint64(r), s.rest[size:]
	}
	s.wide = s.wide || code >= utf8.RuneSelf
	return true
}
