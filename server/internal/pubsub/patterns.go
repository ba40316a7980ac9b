package pubsub

import (
	"iter"
	"math/bits"
	"strings"
)

// patternIndex finds the patterns that a channel can match. Most patterns begin with plain text, such as "room:17:*", and a
// channel can match only those whose text it begins with. The zero value is empty.
type patternIndex struct {
	byPrefix map[string]map[string][]byte // the values are the patterns again, in the form that a match takes
	prefixes [maxPrefix + 1]int           // the number of prefixes of each length
	lengths  uint64                       // a bit for each length with a prefix
}

// maxPrefix is the length up to which the index tells patterns apart.
const maxPrefix = 63

func prefixOf(pattern string) string {
	prefix := pattern[:min(len(pattern), maxPrefix)]
	if special := strings.IndexAny(prefix, `*?[\`); special >= 0 {
		return prefix[:special]
	}
	return prefix
}

// add adds a pattern that the index does not have.
func (x *patternIndex) add(pattern string) {
	prefix := prefixOf(pattern)
	if x.byPrefix == nil {
		x.byPrefix = map[string]map[string][]byte{}
	}
	if x.byPrefix[prefix] == nil {
		x.byPrefix[prefix] = map[string][]byte{}
		x.prefixes[len(prefix)]++
		x.lengths |= 1 << len(prefix)
	}
	x.byPrefix[prefix][pattern] = []byte(pattern)
}

// remove removes a pattern that the index has.
func (x *patternIndex) remove(pattern string) {
	prefix := prefixOf(pattern)
	delete(x.byPrefix[prefix], pattern)
	if len(x.byPrefix[prefix]) > 0 {
		return
	}
	delete(x.byPrefix, prefix)
	x.prefixes[len(prefix)]--
	if x.prefixes[len(prefix)] == 0 {
		x.lengths &^= 1 << len(prefix)
	}
}

// candidates yields each pattern that a channel matches, among some that it does not. The patterns never change.
func (x *patternIndex) candidates(channel []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for lengths := x.lengths; lengths != 0; lengths &= lengths - 1 {
			length := bits.TrailingZeros64(lengths)
			if length > len(channel) {
				return
			}
			for _, pattern := range x.byPrefix[string(channel[:length])] {
				if !yield(pattern) {
					return
				}
			}
		}
	}
}
