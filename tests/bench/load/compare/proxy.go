package main

import (
	"bytes"
	"context"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// proxy stands for the distance between two zones: it delays all bytes to and from a server
// by the same time, without limiting their rate. The proxies of tests/support/process cannot do that.
// Their delays are random, spare forwarded commands and other servers, and use Go's timers.
type proxy struct {
	addr    string
	delay   atomic.Int64 // ns
	stop    context.CancelFunc
	running sync.WaitGroup
}

// newProxy listens on loopback, and adds a delay in each direction.
func newProxy(server string, delay time.Duration) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { _ = l.Close() })
	p := &proxy{addr: l.Addr().String(), stop: stop}
	p.setDelay(delay)
	p.running.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			p.running.Go(func() { p.connect(ctx, near, server) })
		}
	})
	return p, nil
}

// setDelay also applies to the open connections.
func (p *proxy) setDelay(d time.Duration) { p.delay.Store(int64(d)) }

func (p *proxy) close() {
	p.stop()
	p.running.Wait()
}

// connect carries both directions of a connection, until one of them ends.
func (p *proxy) connect(ctx context.Context, near net.Conn, server string) {
	far, err := net.Dial("tcp", server)
	if err != nil {
		_ = near.Close()
		return
	}
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _, _ = near.Close(), far.Close() })
	var directions sync.WaitGroup
	for _, ends := range [][2]net.Conn{{near, far}, {far, near}} {
		queue := make(chan chunk, 1024)
		directions.Go(func() { p.receive(ends[0], queue) })
		directions.Go(func() {
			deliver(ends[1], queue)
			hangUp()
			for range queue { // receive ends with the connection
				continue
			}
		})
	}
	directions.Wait()
}

// chunk has the bytes of one read.
type chunk struct {
	bytes []byte
	due   time.Time
}

func (p *proxy) receive(from net.Conn, queue chan<- chunk) {
	defer close(queue)
	buffer := make([]byte, 64<<10)
	for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
		queue <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(time.Duration(p.delay.Load()))}
	}
}

// deliver writes each chunk at its time, until the queue ends or something fails. It waits
// for a timer of the kernel, because an idle Go program rounds its own up to a millisecond.
func deliver(to net.Conn, queue <-chan chunk) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return
	}
	timer := os.NewFile(uintptr(fd), "timer")
	defer func() { _ = timer.Close() }()
	var expirations [8]byte
	for c := range queue {
		if wait := time.Until(c.due); wait > 0 {
			if unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(wait))}, nil) != nil {
				return
			}
			if _, err := timer.Read(expirations[:]); err != nil {
				return
			}
		}
		if _, err := to.Write(c.bytes); err != nil {
			return
		}
	}
}
