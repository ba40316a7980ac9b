package conn

import (
	"time"

	"diskv/internal/redis/resp"
)

// A thousand clients may each send 60 kB at the same moment. If the member read all of these commands, it would hold three copies
// of each until its fsync. So a command that outgrows the reader's buffer needs a ticket first, and waits in the socket until then.
//
// A ticket is a lease on places of a gate. It ends with the batch of its command, or else after a short time. So a client that sends
// slowly, blocks, or leaves a transaction open cannot stop the others. The memory of such clients counts in [partialCommands].
//
// With the garbage of its way through a follower, a command takes about eight times its size. So the less memory the data leaves, the more
// places a ticket takes. In a pressed member the collector takes the CPU, and then every client looks slow. If the leases ended as usual,
// more commands would enter the slower the member gets. So there they last longer.

const (
	// The lease while the command arrives, and from then on.
	arrivalLease, executionLease = 50 * time.Millisecond, time.Second
	// ticketShare is the divisor of the gate for the largest ticket, while memory is free. A huge upload would otherwise keep out all others.
	ticketShare = 8
	// The leases in a pressed member.
	pressedArrivalLease, pressedExecutionLease = 500 * time.Millisecond, 5 * time.Second
	// mostScarcity is the largest factor for the places of a ticket.
	mostScarcity = 8
)

// ticket admits the commands of one batch. Only the owner of the connection uses it.
type ticket struct {
	pool    *Pool
	lease   *time.Timer // gives the places back; nil: the client has had no ticket for this batch
	places  int32
	arrived bool // the lease is executionLease
}

// await waits for a ticket for some bytes, unless the batch has had one.
func (t *ticket) await(bytes int64) {
	if t.lease == nil {
		t.begin(t.pool.admission.enter(t.pool.charge(bytes)))
	}
}

// try is await if that need not wait, and returns false otherwise. A pipeline must also end its batch while other clients wait.
func (t *ticket) try(bytes int64) bool {
	if t.lease != nil {
		return !t.pool.admission.full()
	}
	places := t.pool.admission.tryEnter(t.pool.charge(bytes))
	if places == 0 {
		return false
	}
	t.begin(places)
	return true
}

// charge returns the bytes of the gate that a command takes.
func (p *Pool) charge(bytes int64) int64 {
	size, scarcity := p.admission.size(), int64(mostScarcity)
	if fitting := (p.Memory.Spare() - p.Sockets.Load()*connectionBytes) / gateShare; fitting > 0 && !p.Memory.Pressed() {
		scarcity = min(max(size/fitting, 1), mostScarcity)
	}
	charged := scarcity * min(max(bytes, placeBytes-1), size/ticketShare)
	return min(charged, size/2-1) // one command can arrive while another runs
}

// term returns the length of a lease that begins now.
func (t *ticket) term() time.Duration {
	switch pressed := t.pool.Memory.Pressed(); {
	case pressed && t.arrived:
		return pressedExecutionLease
	case pressed:
		return pressedArrivalLease
	case t.arrived:
		return executionLease
	}
	return arrivalLease
}

func (t *ticket) begin(places int) {
	g := &t.pool.admission
	t.places = int32(places)
	t.lease = time.AfterFunc(t.term(), func() { g.leave(places) })
}

// setArrived begins the lease that suits a complete command, or a further one of its transaction.
func (t *ticket) setArrived(arrived bool) {
	if t.lease == nil || t.arrived == arrived {
		return
	}
	t.arrived = arrived
	if lasts := t.lease.Stop(); lasts {
		t.lease.Reset(t.term())
	}
}

// end gives the places back, if the lease still has them.
func (t *ticket) end() {
	if t.lease == nil {
		return
	}
	if lasts := t.lease.Stop(); lasts {
		t.pool.admission.leave(int(t.places))
	}
	*t = ticket{pool: t.pool}
}

// bufferBytes returns the size to which the reader's buffer may grow. In a crowd, the usual one would be half of a client's memory.
func (in *Input) bufferBytes() int {
	if in.conn.OwnsBatch(resp.DefaultBuffer) {
		return resp.DefaultBuffer
	}
	return leastOwnBatch
}

// AwaitTicket precedes a transaction that begins a batch. It may be large, although none of its commands has needed a ticket.
func (in *Input) AwaitTicket(bytes int) {
	if in.needsTicket(int64(bytes)) {
		in.ticket.await(int64(bytes))
		in.ticket.setArrived(true)
	}
}

// needsTicket reports whether a command of some size needs one. The link of a member needs none, because its
// clients have had theirs. A client without a login must delay nobody, and the one with the overdraft is awaited by others.
func (in *Input) needsTicket(bytes int64) bool {
	return bytes > int64(in.bufferBytes()) && in.conn.loggedIn && !in.overdrawn && !in.conn.service.Traits().Member
}

// readCommand waits for the next command, or for the error in its place.
func (in *Input) readCommand() ([][]byte, error) {
	for !in.reader.Ready() {
		in.reader.SetBuffer(in.bufferBytes())
		in.ticket.setArrived(false)
		if bytes := in.reader.Forecast(); in.needsTicket(bytes) {
			in.ticket.await(bytes)
		} else if !in.reader.Partial() {
			in.ticket.end()
		}
		if err := in.reader.Fill(in); err != nil {
			return nil, err
		}
	}
	in.ticket.setArrived(true)
	return in.reader.ReadCommand()
}
