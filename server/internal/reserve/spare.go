package reserve

import "diskv/internal/state/sizing"

// spare finds the free memory, by which the pool is sized. Each of its figures is the memory for the data and the pool together.
type spare struct {
	most       int64 // by --max-memory alone
	calm, last int64 // at the last two collections without old values
	latest     int64 // at the last collection of any kind
}

func newSpare(limit int64) spare {
	most := sizing.ForDataAndClients(limit)
	return spare{most: most, calm: most, last: most, latest: most}
}

// measure takes the figure of a collection. held means that the heap may have had many old values.
func (s *spare) measure(bytes int64, held bool) {
	s.latest = min(bytes, s.most)
	if !held {
		s.last = s.calm
		s.calm = s.latest
	}
}

// beside returns the bytes that some data leaves free, and the part of them that old values take for now.
func (s *spare) beside(data int64) (free, old int64) {
	usual := max(s.calm, s.last) // one collection may meet a large command
	return max(usual-data, 0), max(usual-s.latest, 0)
}
