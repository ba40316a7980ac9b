package stream

import "diskv/internal/redis/rdb"

// firstWaitRefusal is the error of feature level 0.1 for a waiting consumer whose group is gone.
func firstWaitRefusal(hasStream bool) string {
	if hasStream {
		return "NOGROUP the consumer group this client was blocked on no longer exists"
	}
	return "UNBLOCKED the stream key no longer exists"
}

// restoreDisputed is [change.restoreAndAdd] below [release.ShortBackSizes]: the payload has all entries.
func (c change) restoreDisputed(dialect rdb.Dialect) {
	c.Use(rdb.LongBackSizes, c.Describe)
	c.Restore(dialect)
}
