package proxy

import (
	"time"

	"diskv/internal/redis/resp"
)

// An invalidation without keys empties a client's cache. But node-redis then forgets its unanswered reads, and still caches their replies.
// It misses an invalidation that arrives together with such a reply. So two things accompany each one without keys:
//
//  1. Before it, the proxy invalidates the keys of the unanswered reads that it has.
//  2. Further reads may be on their way. So for a second the proxy repeats each invalidation a little later.

var invalidateAll = []byte(">2\r\n$10\r\ninvalidate\r\n_\r\n")

const echoTime, echoDelay = time.Second, 2 * TickInterval

// echo holds the invalidations to repeat.
type echo struct {
	until        time.Duration // it takes none from then on
	older, newer []byte
	dueAt        time.Duration // of the older ones
}

// dropCache makes the client empty its cache.
func (c *Conn) dropCache() {
	c.echo.until = c.now + echoTime
	var keys []string
	for i := len(c.queue) - 1; i >= 0 && !c.queue[i].invalidated; i-- {
		cmd := c.queue[i]
		cmd.invalidated = true
		if !cmd.write && len(cmd.args) > 0 {
			c.Catalog.Footprint(cmd.args, func(key []byte) { keys = append(keys, string(key)) })
		}
	}
	if len(keys) > 0 {
		push := resp.AppendBulkString(resp.AppendPush(nil, 2), "invalidate")
		c.invalidate(resp.AppendStrings(resp.AppendArray(push, len(keys)), keys...))
	}
	c.send(invalidateAll)
}

// invalidate sends an invalidation of keys.
func (c *Conn) invalidate(push []byte) {
	c.send(push)
	if c.now < c.echo.until {
		c.echo.newer = append(c.echo.newer, push...)
	}
}

// watchEcho repeats the invalidations that are due.
func (c *Conn) watchEcho() {
	e := &c.echo
	if c.now < e.dueAt || len(e.older)+len(e.newer) == 0 {
		return
	}
	if len(e.older) > 0 && c.state.resp3 && !c.pinned {
		c.send(e.older)
		c.Touch()
	}
	e.older = e.newer
	e.newer = nil
	e.dueAt = c.now + echoDelay
}
