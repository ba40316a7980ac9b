package summary

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/diskvctl/internal/undo/internal/family"
)

// Each reason counts its keys at each level of families, and forgets a level that has more than maxFamilies.
const maxFamilies = 32

// familySum sums up the findings on the keys of a family.
type familySum struct {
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
type families [family.Levels]map[familyName]*familySum

func newFamilies() (all families) {
	for level := range all {
		all[level] = map[familyName]*familySum{}
	}
	return all
}

func (all *families) add(f undo.Finding) {
	var scratch [family.NameBytes]byte
	for level, known := range all {
		if known == nil {
			continue
		}
		db, name := f.DB, family.Append(scratch[:0], f.Key, family.Level(level))
		if family.Level(level) == family.AsOne {
			db = 0
		}
		sum := known[familyName{db, string(name)}]
		if sum == nil {
			sum = &familySum{name: string(name), example: f}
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
func (all *families) list(most int) []*familySum {
	level := family.ByNumbers
	if len(all[level]) > min(most, fewFamilies) {
		level = family.ByIDs
	}
	for all[level] == nil {
		level++
	}
	list := slices.SortedFunc(maps.Values(all[level]), func(a, b *familySum) int {
		return cmp.Or(b.keys-a.keys, a.example.DB-b.example.DB, strings.Compare(a.name, b.name))
	})
	if len(list) <= most {
		return list
	}
	rest := &familySum{name: "*", isRest: most > 1, example: list[most-1].example}
	for _, f := range list[most-1:] {
		rest.keys += f.keys
		rest.count += f.count
	}
	return append(list[:most-1], rest)
}
