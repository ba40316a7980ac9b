package pubsub

import (
	"iter"
	"math/bits"
	"strings"
)

// patternIndex finds the patterns that a channel can match. Most patterns begin or end with plain text, such as "room:17:*" or
// "*.user17". A channel can match only those with whose texts it begins and ends. The zero value is empty.
type patternIndex struct {
	byEnds  map[ends]map[string][]byte          // the values are the patterns again, in the form that a match takes
	counts  [maxSuffix + 1][maxPrefix + 1]int32 // of the ends, by the lengths of their suffix and their prefix
	lengths [maxSuffix + 1]uint64               // a bit for each of those counts above 0
}

// ends has the plain texts at both ends of a pattern.
type ends struct{ prefix, suffix string }

// The lengths up to which the index tells patterns apart. A search may take one lookup for each pair of lengths.
const maxPrefix, maxSuffix = 63, 8

func endsOf(pattern string) ends {
	const special = `*?[\`
	first := strings.IndexAny(pattern, special)
	if first < 0 {
		first = len(pattern)
	}
	e := ends{prefix: pattern[:min(first, maxPrefix)]}
	if first < len(pattern) && !strings.Contains(pattern, "[") { // a set may last until the end
		e.suffix = pattern[max(strings.LastIndexAny(pattern, special)+1, len(pattern)-maxSuffix):]
	}
	return e
}

// add adds a pattern that the index does not have.
func (x *patternIndex) add(pattern string) {
	e := endsOf(pattern)
	if x.byEnds == nil {
		x.byEnds = map[ends]map[string][]byte{}
	}
	if x.byEnds[e] == nil {
		x.byEnds[e] = map[string][]byte{}
		x.counts[len(e.suffix)][len(e.prefix)]++
		x.lengths[len(e.suffix)] |= 1 << len(e.prefix)
	}
	x.byEnds[e][pattern] = []byte(pattern)
}

// remove removes a pattern that the index has.
func (x *patternIndex) remove(pattern string) {
	e := endsOf(pattern)
	delete(x.byEnds[e], pattern)
	if len(x.byEnds[e]) > 0 {
		return
	}
	delete(x.byEnds, e)
	count := &x.counts[len(e.suffix)][len(e.prefix)]
	*count--
	if *count == 0 {
		x.lengths[len(e.suffix)] &^= 1 << len(e.prefix)
	}
}

// candidates yields each pattern that a channel matches, among some that it does not. The patterns never change.
func (x *patternIndex) candidates(channel []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if len(x.byEnds) == 0 {
			return
		}
		for suffix := range x.lengths {
			for lengths := x.lengths[suffix]; lengths != 0; lengths &= lengths - 1 {
				prefix := bits.TrailingZeros64(lengths)
				if prefix+suffix > len(channel) {
					break
				}
				for _, pattern := range x.byEnds[ends{string(channel[:prefix]), string(channel[len(channel)-suffix:])}] {
					if !yield(pattern) {
						return
					}
				}
			}
		}
	}
}
