package summary

import (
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
	digits      = "0123456789"
)

// familyOf returns the family of a key at a level.
func familyOf(key []byte, level int) string {
	name := string(key[:min(len(key), nameBytes)])
	words := strings.Split(name, ":")
	switch {
	case level == asOne || level == byPrefix && len(words) == 1:
		return "*"
	case level == byPrefix:
		return words[0] + ":*"
	case level == byIDs && !strings.ContainsAny(name, digits):
		words[len(words)-1] = "<id>"
	}
	for i, word := range words {
		stem := strings.TrimRight(word, digits)
		switch {
		case !strings.ContainsAny(word, digits):
		case stem == "" || level == byNumbers && !strings.ContainsAny(stem, digits):
			words[i] = stem + "<n>"
		default:
			words[i] = "<id>"
		}
	}
	return strings.Join(words, ":")
}

// family sums up the findings on its keys.
type family struct {
	name    string
	keys    int
	count   int // of what is at risk
	example undo.Finding
	isRest  bool // it has the keys of the families that have no line
}

func (f *family) add(other *family) {
	f.keys += other.keys
	f.count += other.count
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
	for level, known := range all {
		if known == nil {
			continue
		}
		name := familyName{f.DB, familyOf(f.Key, level)}
		if level == asOne {
			name.db = 0
		}
		if known[name] == nil {
			known[name] = &family{name: name.name, example: f}
		}
		known[name].add(&family{keys: 1, count: f.Count})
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
		rest.add(f)
	}
	return append(list[:most-1], rest)
}
