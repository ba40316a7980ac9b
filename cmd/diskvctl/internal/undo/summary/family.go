package summary

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo"
)

// A family has the keys whose names differ only in their ids, such as user:<n>. Names do not tell what an id is. So each reason
// counts its keys at several levels, from narrow families to wide ones, and forgets a level that has too many.

// The levels.
const (
	byNumbers = iota // user:7 is user:<n>, and order7 is order<n>
	byIDs            // user:ann and user:3f9a are user:<id>
	byPrefix         // user:ann:cart is user:*
	asOne
	levels
)

const (
	maxFamilies = 32
	nameBytes   = 100 // of a key that decide its family
)

// appendFamily appends the family of a key at a level.
func appendFamily(dst, key []byte, level int) []byte {
	name := key[:min(len(key), nameBytes)]
	switch {
	case level == asOne:
		return append(dst, '*')
	case level == byPrefix:
		return append(append(dst, name[:bytes.IndexByte(name, ':')+1]...), '*')
	case level == byIDs && !hasDigit(name):
		return append(append(dst, name[:bytes.LastIndexByte(name, ':')+1]...), "<id>"...)
	}
	for word := range bytes.SplitSeq(name, []byte{':'}) {
		stem := bytes.TrimRightFunc(word, isDigit)
		switch {
		case !hasDigit(word):
			dst = append(dst, word...)
		case len(stem) == 0 || level == byNumbers && !hasDigit(stem):
			dst = append(append(dst, stem...), "<n>"...)
		default:
			dst = append(dst, "<id>"...)
		}
		dst = append(dst, ':')
	}
	return dst[:len(dst)-1]
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

func hasDigit(text []byte) bool { return bytes.ContainsFunc(text, isDigit) }

// family sums up the findings on its keys.
type family struct {
	name    string
	keys    int
	count   int // of what is at risk
	example undo.Finding
	isRest  bool // it has the keys of the families that have no line
}

type familyName struct {
	db   int
	name string
}

// families counts findings at each level. A level is nil once it has overflowed.
type families [levels]map[familyName]*family

func newFamilies() (all families) {
	for level := range all {
		all[level] = map[familyName]*family{}
	}
	return all
}

func (all *families) add(f undo.Finding) {
	var scratch [nameBytes]byte
	for level, known := range all {
		if known == nil {
			continue
		}
		db, name := f.DB, appendFamily(scratch[:0], f.Key, level)
		if level == asOne {
			db = 0
		}
		sum := known[familyName{db, string(name)}]
		if sum == nil {
			sum = &family{name: string(name), example: f}
			known[familyName{db, sum.name}] = sum
		}
		sum.keys++
		sum.count += f.Count
		if len(known) > maxFamilies {
			all[level] = nil
		}
	}
}

// fewFamilies is the most families that are listed by their numbers.
const fewFamilies = 4

// list returns at most some families, the largest first. The last one may stand for all others.
func (all *families) list(most int) []*family {
	level := byNumbers
	if len(all[level]) > min(most, fewFamilies) {
		level = byIDs
	}
	for all[level] == nil {
		level++
	}
	list := slices.SortedFunc(maps.Values(all[level]), func(a, b *family) int {
		return cmp.Or(b.keys-a.keys, a.example.DB-b.example.DB, strings.Compare(a.name, b.name))
	})
	if len(list) <= most {
		return list
	}
	rest := &family{name: "*", isRest: most > 1, example: list[most-1].example}
	for _, f := range list[most-1:] {
		rest.keys += f.keys
		rest.count += f.count
	}
	return append(list[:most-1], rest)
}
