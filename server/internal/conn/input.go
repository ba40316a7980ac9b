package conn

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/settings"
	"diskv/server/node"
)

const (
	// countedCommand is the memory up to which the input of a client counts as a part of its connection.
	countedCommand = 16 << 10
	// lookAgain is the time after which a connection that waits for bytes or for memory looks at its limits again.
	lookAgain = 250 * time.Millisecond
)

// errLookAgain ends a read after that time.
var errLookAgain = errors.New("no bytes have arrived")

var errQueryBuffer = errors.New("the command exceeds client-query-buffer-limit, and was not executed")

// Input reads a connection on the client's goroutine.
type Input struct {
	conn               *Conn
	pool               *Pool
	reader             *resp.CommandReader
	queued, queuedArgs int           // memory of the commands of an open transaction, and the bytes of their arguments
	timed              bool          // a deadline is set
	held               atomic.Int64  // memory of the partial command and the transaction, if above countedCommand
	filled             bool          // the last read has got all the bytes that it could take
	silence            time.Duration // of the reads in a row that have ended with errLookAgain
	arrival            arrival
	answered           uint64 // pipelines that have all their replies

	ahead    backlog
	spools   bool        // the client has stalled, so the input that lacks memory goes to the spool
	watching bool        // WatchEnd reads the socket
	ended    atomic.Bool // it has found the end

	buffered atomic.Int64 // bytes of further commands while the goroutine waits
	reading  atomic.Bool  // the goroutine waits for bytes
	timeouts timeouts
}

// readCommand waits for the next command, or for the error in its place.
func (in *Input) readCommand() ([][]byte, error) {
	for !in.reader.Ready() {
		in.reader.SetBuffer(in.conn.bufferBytes())
		if err := in.admit(); err != nil {
			return nil, err
		}
		in.reader.SetPaid(in.conn.charge.command)
		if err := in.reader.Fill(in); err != nil && !errors.Is(err, errLookAgain) {
			return nil, err
		}
	}
	in.arrival = arrival{}
	return in.reader.ReadCommand()
}

// admit checks the limits before a read, and waits until the client may read more.
func (in *Input) admit() error {
	in.showHeld()
	if in.exceedsLimit(0) {
		return in.refuseOversized()
	}
	if size := in.expected(); size > 0 {
		return in.pay(size)
	}
	in.conn.endCommand() // the reader may have skipped one
	return nil
}

// expected returns the probable size of the partial command, and at least its memory after the next read. It is 0 for a short one.
func (in *Input) expected() int64 {
	forecast, held, buffer := in.reader.Forecast(), int64(in.reader.Held()), int64(in.conn.bufferBytes())
	if max(forecast, held) <= buffer {
		return 0
	}
	return max(forecast, held) + buffer
}

func (in *Input) showHeld() {
	held := int64(in.reader.Held() + in.queued)
	if held <= countedCommand {
		held = 0
	}
	if held != in.held.Load() {
		in.held.Store(held)
	}
}

func (in *Input) refuseOversized() error {
	in.pool.Traffic.OversizedInputs.Add(1)
	return errQueryBuffer
}

// Read reads from the backlog, or else from the connection.
func (in *Input) Read(b []byte) (int, error) {
	if in.reader.Partial() {
		in.conn.DelayPolling()
	}
	if in.ahead.pending() && !in.pool.stopping.Load() {
		in.filled = true // the socket is unknown
		n, err := in.ahead.Read(b)
		in.arrival.note(n)
		return n, err
	}
	in.spools = false
	return in.receive(b)
}

// receive reads from the connection. It sets the deadline before it checks stopping, and
// the server sets stopping before it changes the deadlines. So no client misses a stop.
func (in *Input) receive(b []byte) (int, error) {
	deadline, looksAgain := in.deadline()
	if in.timed || !deadline.IsZero() {
		if err := in.conn.socket.SetReadDeadline(deadline); err != nil {
			return 0, err
		}
		in.timed = !deadline.IsZero()
	}
	if in.pool.stopping.Load() {
		return 0, node.ErrStopped
	}
	in.buffered.Store(int64(in.reader.Buffered()))
	in.reading.Store(true)
	n, err := in.conn.socket.Read(b)
	in.reading.Store(false)
	in.buffered.Store(0)
	if open := in.conn.withdrawEnd(); !open {
		return 0, net.ErrClosed
	}
	if looksAgain && errors.Is(err, os.ErrDeadlineExceeded) {
		in.silence += lookAgain
		return 0, errLookAgain
	}
	in.silence = 0
	in.filled = n == len(b)
	in.conn.countRead(n)
	in.arrival.note(n)
	return n, err
}

// deadline returns the end of the next read, or zero for none. looksAgain means that the client has further time.
func (in *Input) deadline() (_ time.Time, looksAgain bool) {
	if !in.reader.Partial() {
		return time.Time{}, false
	}
	patience := in.patience()
	switch left := patience - in.silence; {
	case !in.arrival.begun.IsZero() && (patience == 0 || left > lookAgain):
		return time.Now().Add(lookAgain), true
	case patience > 0:
		return time.Now().Add(left), false
	}
	return time.Time{}, false
}

// patience returns the longest silence in the middle of a command, or 0 if only the setting timeout limits it.
func (in *Input) patience() time.Duration {
	if in.conn.loggedIn {
		return in.pool.Options.CommandTimeout
	}
	return cmp.Or(in.pool.Options.CommandTimeout, settings.LoginTimeout)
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
		return fmt.Sprintf(verdict.HalfACommandFormat, in.patience())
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
	if !in.MayHaveMore() || in.exceedsLimit(0) || in.pool.stopping.Load() {
		return false
	}
	if paid := in.conn.TryCharge(in.expected()); !paid {
		return false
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

// Drained reports whether the last read has taken all bytes that had arrived.
func (in *Input) Drained() bool { return !in.filled }

// Pipeline returns the number of the present pipeline, from 1 on. The protocol marks no end of a pipeline, so that is the moment
// at which all that has arrived is answered.
func (in *Input) Pipeline() uint64 { return in.answered + 1 }

// endPipeline follows the sending of all replies. It ends the present pipeline unless more of it has arrived.
func (in *Input) endPipeline() (ended bool) {
	if in.MayHaveMore() || in.ahead.pending() {
		return false
	}
	in.answered++
	return true
}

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
