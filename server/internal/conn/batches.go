package conn

// The commands of a batch stay in memory until their slot is applied, and their encodings and log entries take as much again. A bound
// for each batch would let a few hundred clients exhaust the memory. So each connection owns an equal part of some memory, which no
// stalled client can take from it, and larger batches share a pool. A batch that gets no more of it ends early, and the rest of its
// pipeline waits in the socket.

const (
	// leastOwnBatch is enough for a short command and its reply.
	leastOwnBatch = 2 << 10
	// batchStep is the most by which a share grows beyond its need.
	batchStep = 32 << 10
	// connectionBytes is the memory of a connection without its batch. It reduces that for batches, down to leastForBatches.
	connectionBytes, leastForBatches = 12 << 10, 2 << 20
)

// forBatches returns the memory of which the pool gets a half, and the parts of the connections a quarter.
func (p *Pool) forBatches() int64 {
	limit := p.UnsentLimit()
	return max(limit-p.Sockets.Load()*connectionBytes, min(limit, leastForBatches))
}

// divideBatches sets the part of each connection.
func (p *Pool) divideBatches() {
	p.ownBatch.Store(max(p.forBatches()/4/max(p.Sockets.Load(), 1), leastOwnBatch))
}

// OwnsBatch reports whether a batch of some bytes needs no share. The client may keep so much memory while it is idle.
func (c *Conn) OwnsBatch(bytes int) bool { return int64(bytes) <= c.pool.ownBatch.Load() }

// GrowBatch reports whether the present batch may take some bytes of memory. Its share lasts until EndBatch.
func (c *Conn) GrowBatch(bytes int) bool {
	lacking := int64(bytes) - c.pool.ownBatch.Load() - c.batchShare
	if lacking <= 0 {
		return true
	}
	more := max(lacking, min(int64(bytes), batchStep))
	if c.pool.batches.Add(more) > c.pool.forBatches()/2 {
		c.pool.batches.Add(-more)
		return false
	}
	c.batchShare += more
	return true
}

// TakeRoom reports whether the present batch may have some bytes that are prepared for its replies. They only save garbage, so they
// leave half of the memory for batches to the requests.
func (c *Conn) TakeRoom(bytes int) bool {
	lacking := int64(bytes) - min(c.pool.ownBatch.Load(), batchStep/2) - c.roomShare
	if lacking <= 0 {
		return true
	}
	if c.pool.batches.Add(lacking) > c.pool.forBatches()/4 {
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
