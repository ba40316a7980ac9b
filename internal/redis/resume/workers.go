package resume

import (
	"iter"
	"regexp"
)

// kombuPattern matches the patterns of kombu, the transport of Celery: /DB.EXCHANGE behind any prefix of keys, or a default exchange alone.
var kombuPattern = regexp.MustCompile(`(^|[\W_])/\d+\.\w|\.pidbox|celeryev`)

// OutlastsGaps reports whether a subscriber with these patterns is a worker of Celery, which stays connected at a gap. It would recover
// no message by connecting again. It would only drop the connection that fetches its tasks too, with a task that it has yet to read.
func OutlastsGaps(patterns iter.Seq[string]) bool {
	for pattern := range patterns {
		if kombuPattern.MatchString(pattern) {
			return true
		}
	}
	return false
}
