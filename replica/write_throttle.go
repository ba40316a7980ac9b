package replica

import "time"

// writeThrottle slows the writes down. While a snapshot is being written, each overwritten value stays in memory. A full
// member has no room for many of them, and it may neither refuse a chosen write nor give up its snapshot. So each
// applied slot earns a pause by its size. A leader proposes nothing during the pause. A follower applies nothing, and
// so lags like any slow member, which gets no further entries.
type writeThrottle struct {
	rate  int64         // bytes a second; 0: the throttle is off
	until time.Duration // end of the pause
}

const (
	// longestBrake bounds the pause for one slot.
	longestBrake = time.Second
	// brakeCredit is the unused time that later slots may use, because ticks are coarser than small pauses.
	brakeCredit = 20 * time.Millisecond
	// workPerStoredByte converts the work of a slot to bytes, because a short command may store much.
	workPerStoredByte = 4
)

// charge counts a slot with its length and its work.
func (b *writeThrottle) charge(now time.Duration, bytes int, work int64) {
	if b.rate == 0 {
		return
	}
	seconds := float64(int64(bytes)+work/workPerStoredByte) / float64(b.rate)
	pause := time.Duration(min(seconds*float64(time.Second), float64(longestBrake)))
	b.until = min(max(b.until, now-brakeCredit)+pause, now+longestBrake)
}

func (b *writeThrottle) holds(now time.Duration) bool { return b.rate != 0 && now < b.until }

// SlowWrites limits the writes to about so many bytes a second; 0 ends that. Requests do not time out for it.
func (r *Replica) SlowWrites(bytesPerSecond int64) { r.writeThrottle.rate = bytesPerSecond }

// postponesEntry reports whether the next entry must wait for the throttle, or for the disk.
func (r *Replica) postponesEntry() bool {
	return !r.exec.open && (r.writeThrottle.holds(r.now.Mono) && !r.leading || r.values.holdsEntry(r.leading))
}
