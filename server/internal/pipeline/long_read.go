package pipeline

import (
	"cmp"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/conn"
	"diskv/server/internal/cursors"
	"diskv/server/internal/readers"
	"diskv/server/node"
)

// longRead is the part of a request that continues on a view.
type longRead struct {
	reader   *readers.Reader // has the read
	view     int64           // bytes of the view itself
	source   source
	isCursor bool // the table of cursors has taken over the reader
	// bytes counts as an unsent reply. So the limit for these replies also bounds the number of views.
	bytes int64
}

// beginLongRead takes over the long read of a request, which needs some bytes beside its view. It runs on the event loop.
func (b *batch) beginLongRead(req *request, read *kv.LongRead, buffers int64) {
	l := &longRead{view: read.Memory(), bytes: buffers + read.Memory()}
	if b.kind == writes {
		l.reader, l.source = b.member.readers.AddRider(read, b.dropReader), rider
	} else {
		l.reader, l.source = b.addReader(read, owedView)
	}
	req.long = l
	if b.longBytes == 0 {
		b.replyBytes += conn.FlushBytes // so a poller gives the client back
	}
	b.longBytes += req.long.bytes
	b.pin()
}

// addReader registers a read that is no rider. It returns the given source if the client is owed the replies of writes. Another
// member has read those before it begins a long reply.
func (c *client) addReader(view readers.View, ifOwed source) (*readers.Reader, source) {
	r := c.member.readers.Add(view, c.dropReader)
	if c.session.Forwarded || !c.out.Owes() {
		return r, streamed
	}
	r.Protect()
	return r, ifOwed
}

// dropReader disconnects the client for the pool of readers.
func (c *client) dropReader() {
	c.member.Metrics.SlowClients.Add(1)
	c.member.Node.Logger().Warn("long reads took too much memory, and the oldest reader was disconnected", "client", c.session.Addr)
	go c.conn.HangUp() // closing a TLS connection may block
}

// trimReaders drops readers whose views pin too much memory. It runs on the event loop.
func (m *Member) trimReaders(r *replica.Replica) {
	m.readers.Trim(func(oldest readers.View) int64 { return node.StoreOf(r).Pinned(oldest.(*kv.LongRead)) })
}

// endLongRead frees the long read of a request, if it has one.
func (b *batch) endLongRead(req *request) {
	l := req.long
	if l == nil {
		return
	}
	if !l.isCursor {
		l.reader.End()
	}
	req.long, b.allow.Begun = nil, nil
	b.longBytes -= l.bytes
	b.pin()
	b.commands = nil // the notes of the read alias its query, and may outlive the batch
	b.out.SetUnsent(0)
}

func (b *batch) endLongReads() {
	for i := 0; b.longBytes > 0; i++ {
		b.endLongRead(&b.reqs[i])
	}
}

// stream runs the long read of a request on the client's goroutine, and sends its reply in parts.
func (e *executor) stream(req *request) {
	defer e.batch.endLongRead(req)
	l := req.long
	r := l.reader
	read, kept := r.Begin().(*kv.LongRead)
	if !kept {
		req.reply = errRiderLost
		e.replies.complete(req, e.member.Node.Uptime())
		return
	}
	if !e.session.State.RESP3 {
		read.UseRESP2()
	}
	out, begun := e.replies.newOutflow(r, l.source), time.Now()
	m := e.member // a cursor must not keep its client in memory
	paging := m.Cursors.Begin(cursors.Read{Reader: r, Memory: read.Memory, Settle: func() { m.passNotes(read) }}, out.wanted)
	read.UseCursors(paging)
	read.UseRepair(m.Node.RepairValue)
	r.Work()
	for part := range read.Parts {
		if !out.add(part) {
			continue
		}
		r.Rest()
		m.passNotes(read)
		if !out.step(read.Memory() - l.view) {
			break
		}
		r.Work()
	}
	r.Rest()
	m.passNotes(read)
	out.refusal = cmp.Or(out.refusal, read.Refusal())
	req.ran += time.Since(begun)
	out.end(req)
	l.isCursor = paging.End(out.refusal == "")
}

// passNotes passes the side effects of a read to the event loop.
func (m *Member) passNotes(read *kv.LongRead) {
	if notes := read.TakeNotes(); notes != nil {
		m.Node.Post(func(r *replica.Replica) { node.StoreOf(r).Settle(notes) })
	}
}
