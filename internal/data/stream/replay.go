package stream

import "diskv/internal/data/seq"

// CheckWithoutProducers returns the error that release 0.2 has for checked rows with producers.
func CheckWithoutProducers(rows *seq.Seq) error {
	if i, found := WindowAt(rows); found {
		return malformed(i)
	}
	return nil
}
