package jsonpath

import "slices"

// CutNames separates the names at the end of a path from its beginning. The names lead on from each match of the parents.
// There are two parents if the first name descends.
func (p *Path) CutNames() (parents []*Path, names [][]byte) {
	rest, descends := p.segments, false
	for len(rest) > 0 && !descends {
		last := rest[len(rest)-1]
		if len(last.selectors) != 1 || last.selectors[0].kind != byName {
			break
		}
		names = append(names, last.selectors[0].name)
		rest, descends = rest[:len(rest)-1], last.descends
	}
	slices.Reverse(names)
	parents = []*Path{{segments: rest}}
	if descends {
		within := segment{descends: true, selectors: []selector{{kind: wildcard}}}
		parents = append(parents, &Path{segments: append(slices.Clip(rest), within)})
	}
	return parents, names
}
