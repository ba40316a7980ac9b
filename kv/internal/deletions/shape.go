package deletions

import (
	"slices"
	"strings"
)

// A pattern such as user:* also matches user:7:session, so its undo would revive the logouts of an application. A shape knows
// the segments of a name, which colons separate, and what varies in each: user:<n> matches no other kind of key.

// variable is what differs between the names in one segment. Each value includes the lower ones.
type variable uint8

const (
	constant variable = iota
	number            // any digits
	id                // any bytes except a colon
)

// placeholders has the words of --deleted for the variables.
var placeholders = [...]string{constant: "", number: "<n>", id: "<id>"}

// segment matches a prefix, a variable and a suffix.
type segment struct {
	prefix   string
	variable variable
	suffix   string
}

const digits = "0123456789"

// segmentOf returns the segment that matches only a text. Its prefix ends with the first number.
func segmentOf(text string) segment {
	first := strings.IndexAny(text, digits)
	if first < 0 {
		return segment{prefix: text}
	}
	suffix := strings.TrimLeft(text[first:], digits)
	return segment{prefix: text[:len(text)-len(suffix)], suffix: suffix}
}

// union returns a narrow segment that covers both. It shares no memory with the other one.
func (s segment) union(other segment) segment {
	if s == other {
		return s
	}
	n := commonPrefix(s.prefix, other.prefix)
	onlyDigits := strings.TrimLeft(s.prefix[n:], digits) == "" && strings.TrimLeft(other.prefix[n:], digits) == ""
	if onlyDigits && s.suffix == other.suffix && max(s.variable, other.variable) < id {
		return segment{s.prefix[:n], number, s.suffix}
	}
	return segment{prefix: s.prefix[:n], variable: id}
}

func commonPrefix(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// shape matches names with one number of segments. It is nil for names that have no common shape.
type shape []segment

// shapeOf returns the shape that matches only a result of [nameOf].
func shapeOf(name string, whole bool) (s shape) {
	if !whole || name == "" {
		return nil
	}
	for text := range strings.SplitSeq(name, ":") {
		s = append(s, segmentOf(text))
	}
	return s
}

// add widens the shape to a result of [nameOf].
func (s *shape) add(name string, whole bool) {
	if !whole || strings.Count(name, ":")+1 != len(*s) {
		*s = nil
	}
	for i, known := range *s {
		text, rest, _ := strings.Cut(name, ":")
		(*s)[i] = known.union(segmentOf(text))
		name = rest
	}
}

// union returns a new shape that covers both.
func (s shape) union(other shape) shape {
	if len(s) != len(other) {
		return nil
	}
	both := slices.Clone(s)
	for i := range both {
		both[i] = s[i].union(other[i])
	}
	return both
}

func (s shape) covers(other shape) bool {
	return slices.EqualFunc(s, other, func(a, b segment) bool { return a.union(b) == a })
}

// String returns the shape as --deleted takes it.
func (s shape) String() string {
	texts := make([]string, len(s))
	for i, each := range s {
		texts[i] = globEscaper.Replace(each.prefix) + placeholders[each.variable] + globEscaper.Replace(each.suffix)
	}
	return strings.Join(texts, ":")
}
