package conn

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"diskv/internal/atomicptr"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/node"
)

// partialCommands bounds the memory of commands and transactions that have arrived only
// in part.
//
// Above the limit, only one client at a time may go on with a large command. So that
// command completes and frees its memory. Small commands always pass. A client that keeps
// such memory for partialTime loses its connection, unless there is progress: of its own long
// command, or of the turns that it waits for.
type partialCommands struct {
	limit     func() int64
	split     int64         // the result of splitBytes
	total     atomic.Int64  // bytes, of all clients
	queued    atomic.Int64  // the part of total in open transactions
	overdraft chan struct{} // holds an element while a client reads above the limit
	next      chan struct{} // the same while a client is the first that waits; the others keep their order

	progress  atomicptr.To[time.Time] // of the clients with the overdraft; nil: none yet
	executing atomic.Bool             // that command is complete, and waits for its reply
}

// open gives the input its account. least and usual are the least limits of this member and of a large one. Open transactions get
// the difference in addition. They have a limit of their own, and may stay for long, which above this limit would cost their connections.
// In a member that is nearly full, those above split get nothing, like a single command of their size. Their copies need that memory.
func (p *partialCommands) open(open Accounts, least, usual int64) {
	account := open(p.total.Load, least)
	p.limit = func() int64 { return account.Limit() + min(p.queued.Load(), usual-least) }
	p.overdraft, p.next = make(chan struct{}, 1), make(chan struct{}, 1)
}

// movedAt returns the last time at which the client with the overdraft has made progress.
func (p *partialCommands) movedAt() time.Time {
	if p.executing.Load() {
		return time.Now()
	}
	return *cmp.Or(atomicptr.Load(&p.progress), new(time.Time))
}

const (
	partialTime = 5 * time.Second
	// A command counts above countedCommand bytes, and may wait above largeCommand.
	countedCommand = 16 << 10
	largeCommand   = 80 << 10
	// gatheredCommand is the size up to which a command that has arrived joins a batch without being counted.
	gatheredCommand = 256 << 10
	// progressBytes of a command above largeCommand count as progress.
	progressBytes = 1 << 20
)

// splitBytes returns the size above which a command goes through the log in pieces. While it is under way, its member has
// up to three copies: the encoding, the pieces in the state, and the new value. So such a command
// keeps its turn in [partialCommands] until its execution has ended.
func splitBytes(maxMemory int64) int64 {
	return replica.WindowPieces * int64(sizing.Piece(maxMemory, replica.DefaultPieceBytes))
}

var errEvicted = errors.New("incomplete commands take too much memory (--max-memory), and this one was not executed: connect again")

var errQueryBuffer = errors.New("the command exceeds client-query-buffer-limit, and was not executed")

// Input reads a connection on the client's goroutine.
type Input struct {
	conn               *Conn
	pool               *Pool
	reader             *resp.CommandReader
	queued, queuedArgs int          // memory of the commands of an open transaction, and the bytes of their arguments
	timed              bool         // a deadline is set
	held               atomic.Int64 // this client's part of partialCommands.total
	heldQueued         int          // its part of partialCommands.queued
	since              time.Time    // start of the current command's part in held; zero: none
	fresh              int          // bytes of a long command since its last progress
	filled             bool         // the last read has got all the bytes that it could take
	overdrawn          bool         // this client has the overdraft
	places             int          // that it has taken in the gate
	ticket             ticket

	ahead    backlog     // its memory counts in partialCommands.total
	spools   bool        // the client has stalled, so the input that lacks memory goes to the spool
	watching bool        // WatchEnd reads the socket
	ended    atomic.Bool // it has found the end

	buffered atomic.Int64 // bytes of further commands while the goroutine waits
	reading  atomic.Bool  // the goroutine waits for bytes
	timeouts timeouts
}

// Read reads from the connection. It sets the deadline before it checks stopping, and
// the server sets stopping before it changes the deadlines. So no client misses a stop.
func (in *Input) Read(b []byte) (int, error) {
	var due time.Time
	if in.reader.Partial() {
		in.conn.DelayPolling()
		if patience := in.patience(); patience > 0 {
			due = time.Now().Add(patience)
		}
	}
	for {
		if err := in.admit(); err != nil {
			return 0, err
		}
		deadline := due
		if in.held.Load() > 0 && (due.IsZero() || time.Until(due) > time.Second) {
			deadline = time.Now().Add(time.Second) // to look at the limit again
		}
		if in.timed || !deadline.IsZero() {
			if err := in.conn.socket.SetReadDeadline(deadline); err != nil {
				return 0, err
			}
			in.timed = !deadline.IsZero()
		}
		if in.pool.stopping.Load() {
			return 0, node.ErrStopped
		}
		if in.ahead.pending() {
			in.filled = true // the socket is unknown
			return in.ahead.Read(b)
		}
		in.spools = false
		in.buffered.Store(int64(in.reader.Buffered()))
		in.reading.Store(true)
		n, err := in.conn.socket.Read(b)
		in.reading.Store(false)
		in.buffered.Store(0)
		if deadline.Equal(due) || !errors.Is(err, os.ErrDeadlineExceeded) {
			in.filled = n == len(b)
			in.conn.countRead(n)
			in.recordProgress(n)
			return n, err
		}
	}
}

// patience returns the longest silence in the middle of a command, or 0 if only the setting timeout limits it.
func (in *Input) patience() time.Duration {
	if in.conn.loggedIn {
		return in.pool.Options.CommandTimeout
	}
	return cmp.Or(in.pool.Options.CommandTimeout, settings.LoginTimeout)
}

// Large reports whether the present command or transaction is above splitBytes.
func (in *Input) Large() bool { return in.held.Load() > in.pool.partial.split }

// recordProgress gives a long command more time while its bytes keep arriving.
func (in *Input) recordProgress(n int) {
	if in.held.Load() <= largeCommand {
		return
	}
	in.fresh += n
	if in.fresh < progressBytes {
		return
	}
	in.fresh, in.since = 0, time.Now()
	if in.overdrawn {
		atomicptr.Store(&in.pool.partial.progress, new(in.since))
	}
}

// Arrives waits for bytes for a time, and reports whether any have come.
func (in *Input) Arrives(within time.Duration) bool {
	if in.ahead.pending() {
		return in.reader.Fill(in) == nil
	}
	in.timed = true
	if err := in.conn.socket.SetReadDeadline(time.Now().Add(within)); err != nil {
		return false
	}
	return in.reader.Fill(countedReader{in.conn}) == nil
}

// drain drops input for a short time after the last reply. Closing a socket with unread bytes
// resets the connection, and the client could lose that reply.
func (in *Input) drain() {
	const patience, most = 100 * time.Millisecond, 128 << 10
	if half, ok := in.conn.socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if in.conn.socket.SetReadDeadline(time.Now().Add(patience)) == nil {
		_, _ = io.CopyN(io.Discard, in.conn.socket, most)
	}
}

// close frees the memory of a client that is gone.
func (in *Input) close() {
	in.ahead.clear()
	in.Release()
}

// admit counts the client's memory, and waits until the client may read more.
func (in *Input) admit() error {
	all := &in.pool.partial
	held := int64(in.reader.Held() + in.queued)
	if held <= countedCommand {
		in.Release()
		return nil
	}
	if in.exceedsLimit(0) {
		in.pool.Traffic.OversizedInputs.Add(1)
		return errQueryBuffer
	}
	all.total.Add(held - in.held.Swap(held))
	in.holdQueued(in.queued)
	if in.since.IsZero() {
		in.since = time.Now()
	}
	isNext := false
	defer func() {
		if isNext {
			<-all.next
		}
	}()
	for all.total.Load() > all.limit() && !in.pool.stopping.Load() {
		if moved := all.movedAt(); !in.overdrawn && held > largeCommand && moved.After(in.since) {
			in.since = moved
		}
		switch {
		case time.Since(in.since) > partialTime:
			in.Release()
			in.pool.Traffic.Evicted.Add(1)
			return errEvicted
		case in.overdrawn || held <= largeCommand:
			return nil
		case !isNext:
			all.next <- struct{}{}
			isNext = true
			continue
		}
		select {
		case all.overdraft <- struct{}{}:
			in.overdrawn = true
		case <-time.After(20 * time.Millisecond):
		}
	}
	if isNext && !in.overdrawn { // its buffer will double. Otherwise all who wait would see the same free memory
		all.total.Add(held)
		in.held.Add(held)
	}
	return nil
}

// EndTurn lets another client read above the limit, after a whole command or transaction. Its memory counts until the next read.
func (in *Input) EndTurn() {
	if in.overdrawn {
		atomicptr.Store(&in.pool.partial.progress, new(time.Now()))
	}
	in.giveUpTurn()
}

// giveUpTurn ends a turn, which is no progress unless its command is complete.
func (in *Input) giveUpTurn() {
	in.since = time.Time{}
	if !in.overdrawn {
		return
	}
	all := &in.pool.partial
	if all.executing.Load() {
		atomicptr.Store(&all.progress, new(time.Now()))
		all.executing.Store(false)
	}
	in.overdrawn = false
	<-all.overdraft
}

// Release removes the client from the account.
func (in *Input) Release() {
	in.leaveGate()
	if in.held.Load() != 0 {
		in.pool.partial.total.Add(-in.held.Swap(0))
		in.holdQueued(0)
		in.giveUpTurn()
	}
}

// roomyValues is the spare memory from which large transactions get more than commands, in values of the largest size.
const roomyValues = 5

func (in *Input) holdQueued(bytes int) {
	if p := in.pool; in.Large() && p.Memory.Spare() < roomyValues*int64(p.Options.ValueLimit(release.Current)) {
		bytes = 0
	}
	in.pool.partial.queued.Add(int64(bytes - in.heldQueued))
	in.heldQueued = bytes
}

// KeepTurn tells the waiting clients that a large command is complete, and is being executed.
func (in *Input) KeepTurn() {
	if in.overdrawn {
		in.pool.partial.executing.Store(true)
	}
}

// SetQueued records the memory of the commands that the service keeps for a transaction, and the bytes of their arguments.
func (in *Input) SetQueued(memory, args int) {
	in.queued = memory
	in.queuedArgs = args
}

// exceedsLimit reports whether the input that has not been executed exceeds client-query-buffer-limit with further bytes.
func (in *Input) exceedsLimit(further int64) bool {
	return int64(in.reader.Held()+in.queuedArgs)+further > in.pool.Settings.QueryBuffer.Load() && !in.conn.service.Traits().Link
}

// SetWaiting shows the unread commands in CLIENT LIST while the service waits.
func (in *Input) SetWaiting(waiting bool) {
	unread := 0
	if waiting {
		unread = in.reader.Buffered()
	}
	in.buffered.Store(int64(unread))
}

// Partial reports whether any bytes of a further command have been read.
func (in *Input) Partial() bool { return in.reader.Partial() }

// Ready reports whether a whole further command has been read.
func (in *Input) Ready() bool { return in.reader.Ready() }

// Farewell returns the last reply for a client whose input has failed, or "" if it gets none.
func (in *Input) Farewell(err error) string {
	var protocol *resp.ProtocolError
	switch {
	case errors.As(err, &protocol):
		return "ERR " + protocol.Error()
	case errors.Is(err, os.ErrDeadlineExceeded) && !in.pool.stopping.Load():
		return fmt.Sprintf("ERR Protocol error: half a command and then nothing for %v", in.patience())
	case errors.Is(err, errQueryBuffer):
		return "ERR " + errQueryBuffer.Error()
	case errors.Is(err, errCut):
		return "ERR " + errCut.Error()
	case errors.Is(err, errEvicted):
		return "TRYAGAIN " + errEvicted.Error()
	}
	return ""
}

// gather reads on in a pipeline that is longer than the client's buffer, so that its writes
// share one fsync. It takes only bytes that have arrived, and reports whether there were any.
func (in *Input) gather() bool {
	// Only [Input.Read] counts large commands.
	if !in.MayHaveMore() || in.reader.Held()+in.queued > gatheredCommand {
		return false
	}
	if in.exceedsLimit(0) || in.pool.stopping.Load() {
		return false
	}
	if bytes := in.reader.Forecast(); in.needsTicket(bytes) {
		if admitted := in.ticket.try(bytes); !admitted {
			return false
		}
	}
	in.conn.DelayPolling()
	if in.ahead.pending() { // the next ordinary read meets an error again
		in.filled = true
		return in.reader.Fill(&in.ahead) == nil
	}
	return in.reader.Fill(arrivedReader{in.conn}) == nil
}

// MayHaveMore reports whether the last read has probably left a part of the pipeline in the socket.
func (in *Input) MayHaveMore() bool { return in.filled || in.reader.Partial() }

// countedReader reads the connection without a deadline of its own.
type countedReader struct{ *Conn }

func (r countedReader) Read(b []byte) (int, error) {
	n, err := r.socket.Read(b)
	r.In.filled = n == len(b)
	if n > 0 {
		r.countRead(n)
	}
	return n, err
}

// arrivedReader reads the connection without waiting. The next ordinary read meets an error or the end again.
type arrivedReader struct{ *Conn }

// nowReader is a socket, or TLS on top of it.
type nowReader interface {
	ReadNow(b []byte) (int, error)
}

func (r arrivedReader) Read(b []byte) (int, error) {
	source, ok := r.socket.(nowReader)
	if !ok {
		source = r.raw
	}
	n, err := source.ReadNow(b)
	r.In.filled = n == len(b)
	if err != nil {
		return 0, err
	}
	r.countRead(n)
	return n, nil
}
