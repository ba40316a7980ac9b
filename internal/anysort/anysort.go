// Package anysort sorts where speed does not matter, such as in a report.
//
// A sort of package slices is compiled for each type of element, in each package that uses it: a dozen functions
// each time. These sorts share the code of package sort. They give the same order, but allocate, and are slower.
package anysort

import (
	"cmp"
	"sort"
)

// Values is slices.Sort.
func Values[E cmp.Ordered](s []E) {
	sort.Slice(s, func(i, j int) bool { return cmp.Less(s[i], s[j]) })
}

// Func is slices.SortFunc.
func Func[E any](s []E, compare func(a, b E) int) {
	sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Stable is slices.SortStableFunc.
func Stable[E any](s []E, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Copy returns the elements in ascending order, and nil if there is none. It does not change s.
func Copy[E cmp.Ordered](s []E) []E {
	sorted := append([]E(nil), s...)
	Values(sorted)
	return sorted
}

// Keys returns the keys of a map in ascending order, and nil for an empty map.
func Keys[K cmp.Ordered, V any](m map[K]V) (keys []K) {
	for key := range m {
		keys = append(keys, key)
	}
	Values(keys)
	return keys
}
