package proxy

import (
	"maps"
	"slices"
	"time"

	"diskv/internal/redis/resume"
)

// A replay may reach back before a subscription (invariant 4 of package resume). So the proxy dates each replayed message, and drops its
// copies for the subscriptions that have been asked for since. Any delay makes a date later, so it drops no message in doubt.

// dates has the date of the last message of each source that a subscriber has got lately. The zero value is ready.
type dates map[resume.Source]time.Duration

func (d *dates) note(source resume.Source, date time.Duration) {
	if *d == nil {
		*d = dates{}
	}
	(*d)[source] = date
}

// ofReplayed returns the date of a message that has reached the replaying member by some time. It is no older than its predecessor, which
// may have come late from a lagging member. Otherwise the subscriber would see a hole.
func (d *dates) ofReplayed(source resume.Source, arrived time.Duration) time.Duration {
	return max(arrived, (*d)[source])
}

// forget drops the dates that precede all kept messages.
func (d *dates) forget(now time.Duration) {
	maps.DeleteFunc(*d, func(_ resume.Source, date time.Duration) bool { return now-date > 2*resume.KeepTime })
}

// messageWords has the first word of a message for each of subscribeWords.
var messageWords = []string{"message", "pmessage", "smessage"}

// subscribedAfter reports whether the application has asked for the subscription of a copy after some date. It takes the first word of
// the copy, and the rest. A caller of Celery wants earlier results too.
func (c *Conn) subscribedAfter(date time.Duration, word, rest []byte) bool {
	const drift = 10 * time.Millisecond // of two clocks, within the age of a kept message
	name, _ := cutFrame(rest)
	asked, is := c.state.subscribed[slices.Index(messageWords, string(word))][string(stringOf(name))]
	return is && asked > date+drift && !isResult(stringOf(name))
}
