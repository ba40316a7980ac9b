package redis

import (
	"cmp"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/readers"
	"diskv/server/node"
	"diskv/server/route"
)

// longRead is a request of a batch that continues on a view. The zero value means none.
type longRead struct {
	req    *request
	read   *kv.LongRead
	reader *readers.Reader
	view   int64 // bytes of the view itself
}

// bytes returns the part of the read's memory that counts as an unsent reply. So the limit for
// these replies also bounds the number of views.
func (l *longRead) bytes() int64 {
	return replica.LongReadBytes/2 + l.view
}

// beginLongRead takes over the long read of a request. It runs on the event loop.
func (b *batch) beginLongRead(req *request, read *kv.LongRead) {
	b.long = longRead{req: req, read: read, reader: b.client.joinReaders(read), view: read.Memory()}
	b.longBytes.Store(b.long.bytes())
	b.replyBytes += flushBytes // so a poller gives the client back
}

// joinReaders adds the client to the pool of readers. view is nil if another member runs the read.
func (c *client) joinReaders(view readers.View) *readers.Reader {
	srv := c.server
	return srv.readers.Add(view, func() {
		srv.metrics.SlowClients.Add(1)
		srv.node.Logger().Warn("long reads took too much memory, and the oldest reader was disconnected", "client", c.addr)
		go c.hangUp() // closing a TLS connection may block
	})
}

// trimReaders drops readers whose views pin too much memory. It runs on the event loop.
func (srv *Server) trimReaders(r *replica.Replica) {
	srv.readers.Trim(func(oldest readers.View) int64 { return node.StoreOf(r).Pinned(oldest.(*kv.LongRead)) })
}

// endLongRead frees the long read of the batch, if there is one.
func (b *batch) endLongRead() {
	if b.long.req != nil {
		b.long.reader.End()
		b.long, b.allow.Begun = longRead{}, nil
		b.longBytes.Store(0)
		b.commands = nil // the notes of the read alias its query, and may outlive the batch
		b.client.setUnsent(0)
	}
}

// stream runs the long read of the batch on the client's goroutine, and sends its reply in parts.
func (c *client) stream() {
	defer c.batch.endLongRead()
	l := &c.batch.long
	r, read := l.reader, l.read
	if !c.state.resp3 {
		read.UseRESP2()
	}
	out := c.newOutflow(r)
	r.Work()
	for part := range read.Parts {
		if !out.add(part) {
			continue
		}
		r.Rest()
		c.passNotes(read)
		if !out.step(read.Memory() - l.view) {
			break
		}
		r.Work()
	}
	r.Rest()
	c.passNotes(read)
	out.refusal = cmp.Or(out.refusal, read.Refusal())
	out.end(l.req)
}

// passNotes passes the side effects of a read to the event loop.
func (c *client) passNotes(read *kv.LongRead) {
	if notes := read.TakeNotes(); notes != nil {
		c.server.node.Post(func(r *replica.Replica) { node.StoreOf(r).Settle(notes) })
	}
}

// relay passes on the long reply of a forwarded read.
func (c *client) relay(req *request, reply *route.LongReply) {
	r := c.joinReaders(nil)
	defer r.End()
	out, converter := c.newOutflow(r), req.Converter()
	var converted []byte
	err := reply.Each(func(part []byte) bool {
		if !c.state.resp3 {
			converted, _ = converter.Append(converted[:0], part) // the link has checked the frames
			part = converted
		}
		return !out.add(part) || out.step(0)
	})
	if err != nil && out.refusal == "" {
		out.refusal = "CLUSTERDOWN the read was forwarded, but its reply broke off; try again: " + err.Error()
	}
	req.away = true
	req.stats.Forwarded()
	out.end(req)
	c.untracked(req.keys)
}
