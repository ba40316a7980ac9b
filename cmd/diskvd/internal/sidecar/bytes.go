package sidecar

import (
	"io"
	"net"
	"sync"

	"diskv/internal/sys/host"
)

// An idle connection keeps small buffers, and a busy one borrows large ones.
const (
	smallBuffer = 1 << 10
	largeBuffer = 64 << 10
	// writeStep is the size of a blocking write. The core sees progress after each.
	writeStep = 64 << 10
)

var largeBuffers = sync.Pool{New: func() any { return new([largeBuffer]byte) }}

// pump passes the bytes of a source to take, until reading fails. With more, it adds the bytes that have arrived to a full read,
// so that a pipeline stays in one piece.
func pump(source io.Reader, more host.Socket, take func([]byte)) error {
	small := make([]byte, smallBuffer)
	for {
		n, err := source.Read(small)
		if n == len(small) {
			err = pumpLarge(source, more, small, take)
		} else if n > 0 {
			take(small[:n])
		}
		if err != nil {
			return err
		}
	}
}

// pumpLarge goes on behind a full read, for as long as the reads fill a large buffer.
func pumpLarge(source io.Reader, more host.Socket, first []byte, take func([]byte)) (err error) {
	large := largeBuffers.Get().(*[largeBuffer]byte)
	defer largeBuffers.Put(large)
	n := copy(large[:], first)
	if more != nil {
		arrived, _ := more.ReadNow(large[n:]) // the next read meets any error again
		n += max(arrived, 0)
	}
	for full := more == nil || n == len(large); ; full = n == len(large) {
		take(large[:n])
		if !full || err != nil {
			return err
		}
		n, err = source.Read(large[:])
		n = max(n, 0)
	}
}

// writer sends bytes on one socket. While it is busy, one goroutine owns it. Otherwise the server's lock guards it.
type writer struct {
	server *Server
	conn   net.Conn
	raw    host.Socket // nil: each write may block
	wrote  func(n int) // needs the lock
	failed func(error) // the same

	busy  bool
	data  []byte
	done  int    // bytes of data
	spare []byte // an empty buffer
}

func (w *writer) begin(data []byte) *writer {
	w.busy = true
	w.data, w.done = data, 0
	w.spare = nil
	return w
}

// try writes what fits, without the lock.
func (w *writer) try() {
	if w.raw != nil {
		n, _ := w.raw.WriteNow(w.data) // a blocking write meets any error again
		w.done = max(n, 0)
	}
}

// goOn follows try, with the lock. It leaves the rest to a goroutine.
func (w *writer) goOn() {
	w.advance(w.done)
	if w.busy {
		w.server.tasks.Go(w.writeRest)
	}
}

// advance reports the last bytes that were written.
func (w *writer) advance(n int) {
	if w.done == len(w.data) {
		if cap(w.data) <= 2*smallBuffer {
			w.spare = w.data[:0]
		}
		w.data, w.busy = nil, false
	}
	w.wrote(n)
}

func (w *writer) writeRest() {
	for busy := true; busy; {
		n, err := w.conn.Write(w.data[w.done:min(w.done+writeStep, len(w.data))])
		w.server.lock()
		w.done += n
		if err != nil {
			w.done = len(w.data)
			w.failed(err)
		}
		w.advance(n)
		busy = w.busy
		w.server.unlock()
	}
}
