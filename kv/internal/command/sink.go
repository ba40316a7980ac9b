package command

import "diskv/kv/internal/keyspace"

// PartBytes is the usual size of the parts in which a read on a view sends its reply.
const PartBytes = 64 << 10

// Spill passes the reply so far to the sink, if n more bytes would overfill a part. So a read
// must not look back at c.Out, and must find its errors before its first element.
func (c *Call) Spill(n int) {
	if c.Sink != nil && len(c.Out)+n > PartBytes {
		c.Flush()
	}
}

// Flush passes the reply so far to the sink, which the call must have.
func (c *Call) Flush() {
	if len(c.Out) > 0 {
		c.Sink(c.Out)
		c.Out = c.Out[:0]
	}
}

// Counted appends an aggregate whose length is unknown in advance. elements appends the
// elements and returns their number. With a sink it runs a second time if they exceed a part,
// so it must have no other effect.
func (c *Call) Counted(head func(dst []byte, n int) []byte, elements func() int) {
	sink, overfilled := c.Sink, false
	if sink != nil {
		c.Flush()
		c.Sink = func([]byte) { overfilled = true }
	}
	offset := len(c.Out)
	n := elements()
	c.Sink = sink
	if overfilled {
		c.Out = head(c.Out[:0], n)
		elements()
	} else {
		c.InsertAt(offset, head(nil, n))
	}
}

// streamBytes appends a bulk string in parts.
func (c *Call) streamBytes(b []byte) {
	if !c.beginBulk(len(b)) {
		return
	}
	if c.payload(b) {
		c.Out = append(c.Out, "\r\n"...)
	}
}

// streamPages appends a range of a string as a bulk string, in parts.
func (c *Call) streamPages(it keyspace.Item, from, to int) {
	if !c.beginBulk(to - from) {
		return
	}
	for _, page := range it.Parts(from, to) {
		if !c.payload(page) {
			return
		}
	}
	c.Out = append(c.Out, "\r\n"...)
}

func (c *Call) beginBulk(n int) bool {
	if !c.Room(bulkFrame) {
		return false
	}
	c.Out = AppendBulkHead(c.Out, n)
	return true
}

func (c *Call) payload(b []byte) bool {
	for len(b) > 0 {
		n := min(len(b), PartBytes/2)
		if !c.Room(n) {
			return false
		}
		c.Out, b = append(c.Out, b[:n]...), b[n:]
	}
	return true
}
