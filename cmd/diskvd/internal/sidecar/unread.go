package sidecar

import (
	"bytes"
	"net"
	"sync"

	"diskv/internal/sys/host"
)

// unread writes the replies of Redis to an application, and keeps those that it is not ready to read.
//
// At the switch Redis closes its connections, and drops the replies that it still holds. Their writes have run, so a library
// that sends them again would double them. The proxy therefore takes each reply at once, as far as its memory allows.
type unread struct {
	app     net.Conn
	raw     host.Socket
	credits chan struct{} // of all pipes; has one value for each kept part
	writer  sync.WaitGroup

	mu    sync.Mutex
	parts [][]byte // while it has any, a goroutine writes the first
	err   error
}

// Write takes at most pipeBuffer bytes. It blocks only when the memory is used up.
func (u *unread) Write(data []byte) (int, error) {
	rest, err := u.take(data)
	if len(rest) > 0 && err == nil {
		err = u.flush()
	}
	if len(rest) > 0 && err == nil {
		_, err = u.app.Write(rest)
	}
	return len(data), err
}

// take writes or keeps bytes without blocking, and returns those for which it has no memory.
func (u *unread) take(data []byte) (rest []byte, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.parts) == 0 {
		n, _ := u.raw.WriteNow(data) // a blocking write meets any error again
		data = data[max(n, 0):]
	}
	if len(data) == 0 || u.err != nil {
		return nil, u.err
	}
	select {
	case u.credits <- struct{}{}:
	default:
		return data, nil
	}
	u.parts = append(u.parts, bytes.Clone(data))
	if len(u.parts) == 1 {
		u.writer.Go(u.writeParts)
	}
	return nil, nil
}

func (u *unread) writeParts() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.parts) > 0 {
		part, err := u.parts[0], u.err
		u.mu.Unlock()
		if err == nil {
			_, err = u.app.Write(part)
		}
		<-u.credits
		u.mu.Lock()
		u.err = err
		u.parts[0] = nil
		u.parts = u.parts[1:]
	}
}

// flush waits until the kept replies are written, or the application has failed.
func (u *unread) flush() error {
	u.writer.Wait()
	return u.err
}
