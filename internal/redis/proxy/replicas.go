package proxy

import (
	"strconv"
	"time"

	"diskv/internal/redis/resp"
)

// The timeout of a WAIT or WAITAOF begins when the commands before it have their replies. A repetition at another member gets only the
// rest of that time, or each failover would prolong the wait.

// deadlineAfter returns the end of a timeout in milliseconds that begins now, or 0 if that is endless.
func (s *shared) deadlineAfter(ms int64) time.Duration {
	const century = 100 * 365 * 24 * 3600 * 1000
	if ms <= 0 || ms >= century {
		return 0
	}
	return s.now + time.Duration(ms)*time.Millisecond
}

// startTimeout notes the beginning of the first command, if that is a WAIT or WAITAOF which is under way. The first time sets its deadline.
func (c *Conn) startTimeout() {
	if c.sent == 0 || !c.queue[0].awaitsReplicas() {
		return
	}
	cmd := c.queue[0]
	cmd.begunAt = c.now
	if ms, ok := resp.ParseInt(cmd.args[len(cmd.args)-1]); ok && cmd.deadline == 0 {
		cmd.deadline = c.deadlineAfter(ms)
	}
}

// shortenTimeout replaces the timeout of a command that has a deadline by the rest of its time. That is never 0, which means for ever.
func (c *command) shortenTimeout(now time.Duration) {
	if c.deadline != 0 {
		rest := max((c.deadline - now + time.Millisecond - 1).Milliseconds(), 1)
		c.args[len(c.args)-1] = strconv.AppendInt(nil, rest, 10)
	}
}
