package conn

import (
	"errors"
	"os"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/mempool"
)

// While the goroutine of a connection waits, a second one may read the input into a backlog. There are two reasons.
//
// Many libraries send a whole pipeline before they read a reply, so both sides could wait for each other to read.
//
// And the end of a connection arrives only behind all its bytes. If these fill the socket's buffer, a worker
// that has died behind its BLPOP looks alive, and takes a job.

// The buffer for such reads starts small, because most blocked clients send nothing.
const firstAhead, maxAhead = 256, 16 << 10

const (
	// spoolAfter is the time for which a client must read nothing, before the input that lacks memory goes to the spool.
	spoolAfter = 100 * time.Millisecond
	// cutAfter is the same before the input that lacks both is dropped.
	cutAfter = 10 * time.Second
)

// collect passes the input to keep, until a read fails or until fits returns false. In that case the error is nil.
func (in *Input) collect(fits func() bool, keep func([]byte)) error {
	for buf := make([]byte, firstAhead); fits(); {
		n, err := in.conn.socket.Read(buf)
		if n > 0 {
			keep(buf[:n])
			in.conn.countRead(n)
		}
		if err != nil {
			return err
		}
		if n == len(buf) && n < maxAhead {
			buf = make([]byte, maxAhead)
		}
	}
	return nil
}

// keepAhead adds b to the backlog. Bytes that have left the socket stay in memory if nothing else takes them.
func (in *Input) keepAhead(b []byte) {
	if in.ahead.dropped > 0 {
		in.ahead.drop(b)
		return
	}
	if in.spools && !in.pool.MayReadAhead() {
		in.spools = in.ahead.spool(b)
		if in.spools {
			return
		}
	}
	in.ahead.keep(b)
}

// hasSpace reports whether keepAhead can take more input, even if the client has a backlog.
func (in *Input) hasSpace() bool {
	return in.ahead.dropped > 0 || in.pool.MayReadAhead() || in.spools && !in.exceedsLimit(in.ahead.size())
}

// MayReadAhead reports whether there is memory for reading ahead. The other half stays for the commands of slow senders.
func (p *Pool) MayReadAhead() bool {
	return p.Memory.Used(mempool.Backlog) < p.Memory.Limit(mempool.Backlog)/2
}

// readAhead reads commands into the backlog while a write waits for the client, until stop is called.
func (in *Input) readAhead() (stop func()) {
	if in.watching {
		return func() {}
	}
	done, stopped := make(chan struct{}), make(chan struct{})
	_ = in.conn.socket.SetReadDeadline(time.Time{})
	in.timed = true
	timer := time.AfterFunc(20*time.Millisecond, func() {
		defer close(done)
		in.collectUntil(stopped)
	})
	return func() {
		if !timer.Stop() {
			close(stopped)
			_ = in.conn.socket.SetReadDeadline(time.Now())
			<-done
		}
	}
}

// collectUntil reads ahead whenever there is space. If there is none for long, both sides may wait for each other. It then drops
// the further input, so that the client comes to read. Another member always reads by itself.
func (in *Input) collectUntil(stopped <-chan struct{}) {
	for waited := time.Duration(0); ; {
		err := in.collect(in.hasSpace, in.keepAhead)
		if err == nil && waited >= cutAfter {
			err = in.collect(func() bool { return true }, in.ahead.drop)
		}
		if err != nil {
			return // the next read meets the error again
		}
		pause, written := min(max(spoolAfter, waited), time.Second), in.conn.bytesOut.Load()
		select {
		case <-stopped:
			return
		case <-time.After(pause):
		}
		waited += pause
		if in.conn.bytesOut.Load() != written || in.conn.service.Traits().Link {
			waited = 0
		}
		in.spools = waited > 0
	}
}

// refuseDropped answers the dropped commands behind the first one, which has got its Farewell. A library that finds the
// connection closed before the last reply would send the executed writes again.
func (c *Conn) refuseDropped() {
	c.pool.Traffic.OversizedInputs.Add(1)
	c.pool.Loop.Logger().Warn("a client has sent a huge pipeline without reading the replies, and the rest of it was refused: "+
		"see client-query-buffer-limit and the free disk space", "client", c.addr)
	c.Dismiss()
	const silence = 250 * time.Millisecond // ends the pipeline
	refusal := resp.AppendError(nil, verdict.InputDropped)
	input, end := make([]byte, maxAhead), time.Now().Add(cutAfter)
	for answered := 1; ; {
		for ; answered < c.In.ahead.dropped && c.Out.Len() < FlushBytes; answered++ {
			c.Out.Append(refusal)
		}
		flushed := c.Out.Flush() // meanwhile further commands may be dropped
		if !flushed {
			return
		}
		if answered < c.In.ahead.dropped {
			continue
		}
		_ = c.socket.SetReadDeadline(time.Now().Add(silence))
		n, _ := c.socket.Read(input)
		if n == 0 || time.Now().After(end) || c.pool.Stopping() {
			return
		}
		c.In.ahead.drop(input[:n])
	}
}

// WatchEnd calls ended when the client is [Conn.Gone], when the pool stops, or at the latest in stop. A client
// is disconnected if it sends more meanwhile than the member can keep.
func (in *Input) WatchEnd(ended func()) (stop func()) {
	in.conn.endCommand() // the command counts among the blocked ones
	in.spools = true
	return in.watch(in.admitAhead, ended)
}

// WatchEndOrThrottle is WatchEnd for a wait that takes no job. When memory is short, further input stays in the
// socket, where it may hide the end. So a bulk load outlasts CLIENT PAUSE.
func (in *Input) WatchEndOrThrottle(ended func()) (stop func()) {
	return in.watch(func() bool {
		admitted := in.admitWithinLimit()
		return admitted && in.fitsAhead()
	}, ended)
}

func (in *Input) watch(admit func() bool, ended func()) (stop func()) {
	var done sync.WaitGroup // much smaller than a channel, and each blocked client has one
	done.Add(1)
	loggedIn := in.conn.loggedIn
	_ = in.conn.socket.SetReadDeadline(time.Time{})
	in.timed = true
	in.watching = true
	disarm := in.conn.polling.goWhenHeard(func() {
		defer done.Done()
		defer ended()
		switch {
		case in.pool.stopping.Load(): // checked last, as in Read
		case loggedIn:
			err := in.collect(admit, in.keepAhead)
			if err == nil {
				in.conn.raw.AwaitHangUp()
			} else if !errors.Is(err, os.ErrDeadlineExceeded) {
				in.ended.Store(true)
			}
		default: // such a client gets no more memory
			in.conn.raw.AwaitHangUp()
		}
	})
	return func() {
		if begun := disarm(); begun {
			_ = in.conn.socket.SetReadDeadline(time.Now())
			done.Wait()
		} else {
			ended()
		}
		in.watching = false
	}
}

// fitsAhead reports whether the member has space for more input of a waiting client.
func (in *Input) fitsAhead() bool {
	return in.ahead.size() <= countedCommand || in.hasSpace()
}

// admitWithinLimit disconnects a waiting client above client-query-buffer-limit, and then returns false.
func (in *Input) admitWithinLimit() bool {
	if in.exceedsLimit(in.ahead.size()) {
		in.pool.Traffic.OversizedInputs.Add(1)
		in.dropWaiting("client-query-buffer-limit")
		return false
	}
	return true
}

// admitAhead is admitWithinLimit, and also disconnects a client whose input fits neither in memory nor in the spool.
func (in *Input) admitAhead() bool {
	if !in.fitsAhead() {
		in.pool.Traffic.Evicted.Add(1)
		in.dropWaiting("--max-memory and the free disk space")
		return false
	}
	return in.admitWithinLimit()
}

func (in *Input) dropWaiting(limit string) {
	in.pool.Loop.Logger().Warn("a blocked client has sent too many further commands, and is disconnected",
		"client", in.conn.addr, "bytes", in.ahead.size(), "limit", limit)
	in.conn.HangUp()
}
