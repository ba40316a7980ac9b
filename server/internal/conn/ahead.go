package conn

import (
	"bytes"
	"errors"
	"os"
	"time"
)

// While the goroutine of a connection waits, a second one may read the input into memory. There are two reasons.
//
// Many libraries send a whole pipeline before they read a reply, so both sides could wait for each other to read.
//
// And the end of a connection arrives only behind all its bytes. If these fill the socket's buffer, a worker
// that has died behind its BLPOP looks alive, and takes a job.

// The buffer for such reads starts small, because most blocked clients send nothing.
const firstAhead, maxAhead = 256, 16 << 10

// collect reads into ahead until a read fails, or until fits returns false. In that case the error is nil.
func (in *Input) collect(fits func() bool) error {
	for buf := make([]byte, firstAhead); fits(); {
		n, err := in.conn.socket.Read(buf)
		if n > 0 {
			in.keepAhead(buf[:n])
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

func (in *Input) keepAhead(b []byte) {
	if last := len(in.ahead) - 1; last >= 0 && len(in.ahead[last])+len(b) <= maxAhead {
		in.ahead[last] = append(in.ahead[last], b...)
	} else {
		in.ahead = append(in.ahead, bytes.Clone(b))
	}
	in.aheadBytes.Add(int64(len(b)))
	in.pool.partial.total.Add(int64(len(b)))
	in.conn.countRead(len(b))
}

// spare reports whether there is memory for reading ahead. The other half stays for commands that can complete.
func (p *partialCommands) spare() bool { return p.total.Load() < p.limit()/2 }

// readAhead reads commands into memory while a write waits for the client, until stop is called.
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

// collectUntil reads ahead whenever there is memory. If there is none for long, both sides may wait for each other. It only
// warns then, because a library would answer a closed connection by repeating the executed writes.
func (in *Input) collectUntil(stopped <-chan struct{}) {
	const stuckAfter = 5 // seconds
	for waited := 0; ; waited++ {
		if in.collect(in.pool.partial.spare) != nil {
			return // the next read meets the error again
		}
		if waited == stuckAfter && in.aheadBytes.Load() > countedCommand {
			in.pool.Loop.Logger().Warn("a client sends a large pipeline without reading the replies, and has to wait until it reads: "+
				"send smaller pipelines, or raise --max-memory", "client", in.conn.addr, "bytes", in.aheadBytes.Load())
		}
		select {
		case <-stopped:
			return
		case <-time.After(time.Second):
		}
	}
}

// WatchEnd calls ended when the client is [Conn.Gone], when the pool stops, or at the latest in stop. A client
// is disconnected if it sends more meanwhile than the member can keep.
func (in *Input) WatchEnd(ended func()) (stop func()) { return in.watch(in.admitAhead, ended) }

// WatchEndOrThrottle is WatchEnd for a wait that takes no job. When memory is short, further input stays in the
// socket, where it may hide the end. So a bulk load outlasts CLIENT PAUSE.
func (in *Input) WatchEndOrThrottle(ended func()) (stop func()) {
	return in.watch(func() bool {
		admitted := in.admitWithinLimit()
		return admitted && in.fitsAhead()
	}, ended)
}

func (in *Input) watch(admit func() bool, ended func()) (stop func()) {
	done, loggedIn := make(chan struct{}), in.conn.loggedIn
	_ = in.conn.socket.SetReadDeadline(time.Time{})
	in.timed = true
	in.watching = true
	go func() {
		defer close(done)
		defer ended()
		switch {
		case in.pool.stopping.Load(): // checked last, as in Read
		case loggedIn:
			err := in.collect(admit)
			if err == nil {
				in.conn.raw.AwaitHangUp()
			} else if !errors.Is(err, os.ErrDeadlineExceeded) {
				in.ended.Store(true)
			}
		default: // such a client gets no more memory
			in.conn.raw.AwaitHangUp()
		}
	}()
	return func() {
		_ = in.conn.socket.SetReadDeadline(time.Now())
		<-done
		in.watching = false
	}
}

// fitsAhead reports whether the member has memory for more input of a waiting client.
func (in *Input) fitsAhead() bool {
	return in.aheadBytes.Load() <= countedCommand || in.pool.partial.spare()
}

// admitWithinLimit disconnects a waiting client above client-query-buffer-limit, and then returns false.
func (in *Input) admitWithinLimit() bool {
	if in.exceedsLimit(in.aheadBytes.Load()) {
		in.pool.Traffic.OversizedInputs.Add(1)
		in.dropWaiting("client-query-buffer-limit")
		return false
	}
	return true
}

// admitAhead is admitWithinLimit, and also disconnects a client for whose input there is no memory.
func (in *Input) admitAhead() bool {
	if !in.fitsAhead() {
		in.pool.Traffic.Evicted.Add(1)
		in.dropWaiting("--max-memory")
		return false
	}
	return in.admitWithinLimit()
}

func (in *Input) dropWaiting(limit string) {
	in.pool.Loop.Logger().Warn("a blocked client has sent too many further commands, and is disconnected",
		"client", in.conn.addr, "bytes", in.aheadBytes.Load(), "limit", limit)
	in.conn.HangUp()
}
