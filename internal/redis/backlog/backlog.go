package backlog

// blockBytes is the size of a block, which then fills 64 KiB.
const blockBytes = 64<<10 - 16

// block is a part of the feed. Written bytes never change.
type block struct {
	next  *block // set as soon as the block is full
	start int64  // offset of its first byte
	bytes [blockBytes]byte
}

// Backlog keeps the latest bytes of a feed. One goroutine owns it.
//
// Invariant: last has room, and its written bytes end at end.
type Backlog struct {
	id          ID
	first, last *block
	end         int64
	uses        [16]Use // the last one of each feature

	// Most, unless 0, bounds the bytes that this member keeps. Members may keep different amounts.
	Most int64
	// Followed counts the reports of members that a Redis reads the feed. Like the uses, it is no part of the state.
	Followed uint64
	// FollowedBySource counts those among them in which the replica had the address of the old primary.
	FollowedBySource uint64
}

// New returns an empty backlog that continues at a position.
func New(p Position) *Backlog {
	b := &block{start: p.Offset}
	return &Backlog{id: p.ID, first: b, last: b, end: p.Offset}
}

// Start returns the offset of the oldest kept byte.
func (b *Backlog) Start() int64 { return b.first.start }

// End returns the position after the last byte.
func (b *Backlog) End() Position { return Position{b.id, b.end} }

// Append adds bytes, and forgets the blocks before the latest keep bytes.
func (b *Backlog) Append(p []byte, keep int64) {
	if b.Most != 0 {
		keep = min(keep, b.Most)
	}
	for len(p) > 0 {
		n := copy(b.last.bytes[b.end-b.last.start:], p)
		p, b.end = p[n:], b.end+int64(n)
		if b.end == b.last.start+blockBytes {
			b.last.next = &block{start: b.end}
			b.last = b.last.next
		}
	}
	for b.first != b.last && b.end-b.first.next.start >= keep {
		b.first = b.first.next
	}
}

// Seek returns a cursor at a position. ok is false if the backlog lacks the position.
func (b *Backlog) Seek(p Position) (c Cursor, ok bool) {
	if p.ID != b.id || p.Offset < b.Start() || p.Offset > b.end {
		return c, false
	}
	c = Cursor{b.first, p.Offset}
	for c.offset >= c.block.start+blockBytes {
		c.block = c.block.next
	}
	return c, true
}

// Cursor reads a feed on any goroutine. It keeps all bytes from its offset on in memory, even
// those that the backlog has forgotten.
type Cursor struct {
	block  *block
	offset int64
}

// Offset returns the number of bytes before the cursor.
func (c *Cursor) Offset() int64 { return c.offset }

// Next returns the next bytes before the offset end, and passes them. It is empty only at end.
// The owner of the backlog must have passed on end in a synchronized way, after it reached end.
func (c *Cursor) Next(end int64) []byte {
	from, to := c.offset-c.block.start, min(end-c.block.start, blockBytes)
	part := c.block.bytes[from:to]
	c.offset += to - from
	if to == blockBytes {
		c.block = c.block.next
	}
	return part
}
