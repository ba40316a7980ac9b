package conn

import (
	"errors"
	"time"

	"diskv/server/internal/mempool"
)

// A client must wait only for memory that running commands will free, and never for a sender that is slow or has stalled. So a command
// that is incomplete after arrivalTime, while clients wait for memory, is set aside. It gives back its reservation or its place in
// the queue, and its further bytes go to the spool. It asks for memory again when it is whole.
//
// A client is disconnected if it makes no progress for stallTime, while its half a command takes memory or disk space that others need.

const (
	arrivalTime, stallTime = time.Second, 5 * time.Second
	// progressBytes of a command count as progress.
	progressBytes = 1 << 20
)

var errEvicted = errors.New("incomplete commands take too much memory (--max-memory), and this one was not executed: connect again")

// arrival follows a command that has outgrown the reader's buffer.
type arrival struct {
	begun    time.Time // zero: the present command is short
	moved    time.Time // of its last progress, or the end of its last wait
	fresh    int       // bytes since then
	setAside bool      // that happens at most once
}

// note takes the number of further bytes of the command.
func (a *arrival) note(bytes int) {
	a.fresh += bytes
	if a.fresh >= progressBytes {
		a.restart()
	}
}

func (a *arrival) restart() {
	a.moved = time.Now()
	a.fresh = 0
}

func (a *arrival) stalls() bool { return time.Since(a.moved) > stallTime }

// pay waits until the partial command may grow to some size.
func (in *Input) pay(size int64) error {
	c, a := in.conn, &in.arrival
	if a.begun.IsZero() {
		a.begun = time.Now()
		a.restart()
	}
	if !c.isPaid(size) {
		if paid := c.chargeWithin(size, time.Until(a.begun.Add(arrivalTime))); !paid {
			return in.setAside(size)
		}
	}
	switch {
	case c.charge.account.Bytes() == 0 || !c.charge.account.Awaited() || time.Since(a.begun) < arrivalTime:
		return nil
	case a.setAside && a.stalls() && !in.ahead.pending():
		return in.evict()
	}
	return in.setAside(size)
}

// setAside reads the rest of the command into the backlog, if it can. It then waits for the memory of the command.
func (in *Input) setAside(size int64) error {
	c, a := in.conn, &in.arrival
	if !a.setAside && !in.ahead.pending() {
		a.setAside = true
		c.withdraw()
		c.endCommand()
		held := int64(in.reader.Held())
		in.pool.Memory.Add(mempool.Backlog, held)
		defer in.pool.Memory.Add(mempool.Backlog, -held)
		if err := in.spoolRemainder(); err != nil {
			return err
		}
		size = max(size, held+in.ahead.size())
	}
	if c.isPaid(size) {
		return nil
	}
	defer a.restart()
	return c.Charge(size)
}

// spoolRemainder moves the input into the spool, until the command is whole or the spool is full.
func (in *Input) spoolRemainder() error {
	remainder, known := in.reader.Remainder()
	if !known {
		return nil
	}
	for buf := make([]byte, firstAhead); ; {
		if in.exceedsLimit(in.ahead.size()) {
			return in.refuseOversized()
		}
		if in.wastesSpace() {
			return in.evict()
		}
		n, err := in.receive(buf)
		if errors.Is(err, errLookAgain) {
			continue
		}
		if err != nil {
			return err
		}
		if spooled := in.ahead.spool(buf[:n]); !spooled {
			in.ahead.keep(buf[:n])
			return nil
		}
		if ended := remainder.Take(buf[:n]); ended {
			return nil
		}
		if n == len(buf) && n < maxAhead {
			buf = make([]byte, maxAhead)
		}
	}
}

// wastesSpace reports whether a command that was set aside takes what others need. A slow one may keep its part of the spool.
func (in *Input) wastesSpace() bool {
	memory := in.pool.Memory
	lacking := memory.Used(mempool.Backlog) - memory.Limit(mempool.Backlog)
	if in.held.Load() > 0 && in.arrival.stalls() && lacking > 0 {
		return true
	}
	isLong := in.held.Load()+in.ahead.size() > countedCommand
	return isLong && in.silence >= stallTime && lacking+in.pool.spool.bytes.Load() > 0
}

func (in *Input) evict() error {
	in.pool.Traffic.Evicted.Add(1)
	return errEvicted
}
