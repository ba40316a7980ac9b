package replica

import "time"

// requestTimeouts decides when a request has waited too long. Two things renew its timeout. During a backlog the group
// makes progress, and each request gets its turn. After a standstill of this process the outcomes may be about to
// arrive. But a process that is short of processor time stands still again and again. So a request outlasts only a few
// standstills, or its client would wait for ever.
type requestTimeouts struct {
	backlogAt   time.Duration                         // last time at which requests waited for a backlog
	standstills [excusedStandstills + 1]time.Duration // when the latest ones ended, the newest first
}

const excusedStandstills = 3

// recordStandstill records a standstill that has just ended.
func (p *requestTimeouts) recordStandstill(now time.Duration) {
	copy(p.standstills[1:], p.standstills[:])
	p.standstills[0] = now
}

// limit returns the time before which a request must have arrived to time out now. ok is false if none does.
func (p *requestTimeouts) limit(now, timeout time.Duration) (limit time.Duration, ok bool) {
	limit = now - timeout
	if p.standstills[0] >= limit {
		limit = min(limit, p.standstills[excusedStandstills])
	}
	return limit, p.backlogAt < now-timeout
}
