package conn

import (
	"net"
	"time"

	"diskv/internal/data/piece"
	"diskv/internal/redis/resp"
	"diskv/server/internal/mempool"
)

// A thousand clients may each send 60 kB at the same moment. If the member read all of these commands, it would hold several copies
// of each until its fsync. So a connection pays for a command before it reads it, and keeps that memory until the batch ends.
//
// A command that gets no memory ends the batch before it, and waits in the socket. A batch that gets no more ends early. Each
// connection also owns a small part of the memory, which needs no lock, and which no stalled client can take from it.
//
// Others may wait for a command whose sender is slow. So after arrivalTime it gives way: see stalled.go.

const (
	// uploadBytes is the size above which a command is an upload. It does not join the batch before it.
	uploadBytes = 256 << 10
	// The connections own equal parts of the memory for commands divided by ownShare, and each at least leastOwn bytes.
	ownShare, leastOwn = 4, 2 << 10
	// batchStep is the most by which the memory of a batch grows beyond its need.
	batchStep = 32 << 10
)

// charge is the memory of a connection's commands. Only the owner of the connection uses it.
type charge struct {
	account mempool.Account // has all that the connection does not own
	batch   int64           // the memory of the present batch
	command int64           // the size of the present command, if it has outgrown the reader's buffer
	granted <-chan struct{} // closes when the account has the memory that it awaits; nil: it does not wait
}

// divideOwn sets the part of each connection.
func (p *Pool) divideOwn() {
	p.own.Store(max(p.Memory.Limit(mempool.Commands)/ownShare/max(p.Sockets.Load(), 1), leastOwn))
}

// Owns reports whether some bytes need nothing of the pool. The client may keep so much memory while it is idle.
func (c *Conn) Owns(bytes int) bool { return int64(bytes) <= c.pool.own.Load() }

// bufferBytes returns the size to which the reader's buffer may grow. In a crowd, the usual one would be half of a client's memory.
func (c *Conn) bufferBytes() int {
	if c.Owns(resp.DefaultBuffer) {
		return resp.DefaultBuffer
	}
	return leastOwn
}

// kindOf returns the kind of memory for a command of some size.
func (c *Conn) kindOf(size int64) mempool.Kind {
	switch {
	case c.service.Traits().Member:
		return mempool.Links
	case size > uploadBytes:
		return mempool.Uploads
	}
	return mempool.Commands
}

// need returns the bytes of the account for a batch and a command of some size.
func (c *Conn) need(batch, size int64) int64 {
	if size > uploadBytes {
		return batch + mempool.Copies*size
	}
	return max(batch+mempool.Copies*size-c.pool.own.Load(), 0)
}

// isPaid reports whether the present command may have some size without a further charge. A client without a login has small
// limits of its own, and must delay nobody.
func (c *Conn) isPaid(size int64) bool {
	return size <= max(c.charge.command, int64(c.bufferBytes())) || !c.loggedIn
}

// TryCharge pays for the present command, which has some size. It returns false if the command must await the end of the batch.
func (c *Conn) TryCharge(size int64) bool {
	if c.isPaid(size) {
		return true
	}
	if size > uploadBytes {
		return false
	}
	if grown := c.charge.account.TryGrow(c.kindOf(size), c.need(c.charge.batch, size)); !grown {
		return false
	}
	c.charge.command = size
	return true
}

// Charge is TryCharge without a batch, and waits for the memory. It fails if the member closes the connection meanwhile.
func (c *Conn) Charge(size int64) error {
	for {
		if paid := c.chargeWithin(size, lookAgain); paid {
			return nil
		}
		if c.Closed() {
			c.withdraw()
			return net.ErrClosed
		}
	}
}

// chargeWithin is Charge for a time. If that passes, it returns false, and the connection keeps its place until the next call
// or until withdraw.
func (c *Conn) chargeWithin(size int64, patience time.Duration) (paid bool) {
	if c.charge.granted == nil {
		if c.isPaid(size) {
			return true
		}
		c.charge.granted = c.charge.account.Grow(c.kindOf(size), c.need(0, size))
	}
	if c.charge.granted != nil {
		select {
		case <-c.charge.granted:
			c.charge.granted = nil
		case <-time.After(patience):
			return false
		}
	}
	if size >= 2*c.charge.command {
		awaitCollector(mempool.Copies * size)
	}
	c.charge.command = size
	return true
}

// awaitCollector waits until the heap has room for some bytes. Earlier commands may have freed them only as garbage.
func awaitCollector(bytes int64) {
	wait := piece.WaitForRoom(int(bytes))
	for slept := true; slept; {
		slept = wait()
	}
}

// GrowBatch lets the present batch take some bytes of memory, with the present command. It returns false if they do not fit.
func (c *Conn) GrowBatch(bytes int) bool {
	a := &c.charge.account
	if need := c.need(int64(bytes), 0); need > a.Bytes() {
		if grown := a.TryGrow(c.kindOf(0), need+min(need, batchStep)); !grown {
			return false
		}
	}
	c.charge.batch = max(c.charge.batch, int64(bytes))
	return true
}

// BeginBatch is GrowBatch for the first request, which a batch takes in any case.
func (c *Conn) BeginBatch(bytes int) {
	c.GrowBatch(bytes)
	c.charge.batch = max(c.charge.batch, int64(bytes))
}

// HasPlenty reports whether the client may take some bytes that only save garbage. They leave half of the memory to the commands.
func (c *Conn) HasPlenty(bytes int) bool {
	memory := c.pool.Memory
	return c.Owns(2*bytes) || memory.Used(mempool.Commands)+int64(bytes) <= memory.Limit(mempool.Commands)/2
}

// EndBatch frees the memory of a batch.
func (c *Conn) EndBatch() {
	c.charge.batch = 0
	c.charge.account.Shrink(c.need(0, c.charge.command))
}

// endCommand frees the memory of the present command, unless a batch has it now.
func (c *Conn) endCommand() {
	c.charge.command = 0
	if c.charge.batch == 0 {
		c.charge.account.Shrink(0)
	}
}

// AwaitOthers precedes a wait for another group, which may be down. After a moment, no other client waits for the memory of this
// one's commands. They keep only their arguments and one encoding meanwhile. The wait ends with stop.
func (c *Conn) AwaitOthers() (stop func()) {
	a := &c.charge.account
	bytes := a.Bytes()
	if bytes == 0 {
		return func() {}
	}
	parked := make(chan struct{})
	timer := time.AfterFunc(lookAgain, func() {
		a.Park(bytes / mempool.Copies * 2)
		close(parked)
	})
	return func() {
		if stopped := timer.Stop(); !stopped {
			<-parked
		}
	}
}

// withdraw gives up the connection's place in its queue.
func (c *Conn) withdraw() {
	if c.charge.granted != nil {
		c.charge.account.Withdraw()
		c.charge.granted = nil
	}
}

// CommandBytes returns the size for which the present command has paid, or 0 for a short one.
func (c *Conn) CommandBytes() int64 { return c.charge.command }
