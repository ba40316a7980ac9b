package input

import "slices"

// Nearest returns the known name that is most like a misspelt one, and their distance.
func Nearest(name string, known []string) (nearest string, edits int) {
	name = name[:min(len(name), 256)]
	nearest = slices.MinFunc(known, func(a, b string) int { return distance(name, a) - distance(name, b) })
	return nearest, distance(name, nearest)
}

// distance returns the number of inserted, deleted or replaced bytes between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
