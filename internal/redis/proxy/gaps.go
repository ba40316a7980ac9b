package proxy

// With Redis, a subscriber misses messages only if its connection breaks, and some applications rely on that. Behind the proxy it
// misses those between two links. Closing its connection would end the subscribers that never reconnect, so that is a choice.

// followGap counts the gap of a subscriber whose link has failed, and returns whether it must close the connection.
func (c *Conn) followGap() (closes bool) {
	if c.state.subscriptions() == 0 || c.link.phase != serving {
		return false
	}
	c.counts.Gaps++
	return c.CloseOnGap
}
