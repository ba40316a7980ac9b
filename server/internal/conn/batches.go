package conn

// The commands of a batch stay in memory until their slot is applied, and their encodings and log entries take as much again. A bound
// for each batch would let a few hundred clients exhaust the memory. So large batches share a pool. A batch that gets no more of
// it ends early, and the rest of its pipeline waits in the socket.

const (
	// smallBatch is the memory that needs no share.
	smallBatch = 16 << 10
	// batchStep is the unit of a share.
	batchStep = 32 << 10
)

// GrowBatch reports whether the present batch may take some bytes of memory. Its share lasts until EndBatch.
func (c *Conn) GrowBatch(bytes int) bool {
	lacking := int64(bytes-smallBatch) - c.batchShare
	if lacking <= 0 {
		return true
	}
	more := max(lacking, batchStep)
	if c.pool.batches.Add(more) > c.pool.UnsentLimit()/2 {
		c.pool.batches.Add(-more)
		return false
	}
	c.batchShare += more
	return true
}

// TakeRoom reports whether the present batch may have some bytes that are prepared for its replies. They only save garbage, so they
// leave half of the memory for batches to the requests.
func (c *Conn) TakeRoom(bytes int) bool {
	lacking := int64(bytes-smallBatch) - c.roomShare
	if lacking <= 0 {
		return true
	}
	if c.pool.batches.Add(lacking) > c.pool.UnsentLimit()/4 {
		c.pool.batches.Add(-lacking)
		return false
	}
	c.roomShare += lacking
	return true
}

// EndBatch gives the shares and the ticket of a batch back.
func (c *Conn) EndBatch() {
	c.In.ticket.end()
	if shares := c.batchShare + c.roomShare; shares > 0 {
		c.pool.batches.Add(-shares)
		c.batchShare, c.roomShare = 0, 0
	}
}
