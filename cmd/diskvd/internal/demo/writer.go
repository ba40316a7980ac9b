package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/respconn"
)

// writer appends a value to one numbered key after the other, so a write that ran twice would show. After an error it connects
// again and repeats the write, as libraries do.
type writer struct {
	address string
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Valid after stop.
	errors  int // with lost connections
	doubled int // writes whose reply shows the value twice

	mu           sync.Mutex
	acknowledged int           // the keys below this number
	lastAt       time.Time     // of the last acknowledgement
	reported     int           // acknowledged at the last takeRound
	longest      time.Duration // wait of a write since then, with its repetitions
}

func newWriter(address string) *writer { return &writer{address: address, cancel: func() {}} }

func keyOf(n int) string   { return "key:" + strconv.Itoa(n) }
func valueOf(n int) string { return "value " + strconv.Itoa(n) }

func (w *writer) start(ctx context.Context) {
	ctx, w.cancel = context.WithCancel(ctx)
	w.lastAt = time.Now()
	w.running.Go(func() {
		for w.write(ctx); ctx.Err() == nil; w.write(ctx) {
			w.errors++
			time.Sleep(time.Millisecond)
		}
	})
}

// write writes on one connection until the first error.
func (w *writer) write(ctx context.Context) {
	c := connection{address: w.address}
	defer c.close()
	for {
		value := valueOf(w.acknowledged)
		length, err := c.do(ctx, "APPEND", keyOf(w.acknowledged), value)
		if err != nil {
			return
		}
		if length.Int != int64(len(value)) {
			w.doubled++
		}
		w.mu.Lock()
		w.acknowledged++
		w.longest = max(w.longest, time.Since(w.lastAt))
		w.lastAt = time.Now()
		w.mu.Unlock()
	}
}

func (w *writer) stop() {
	w.cancel()
	w.running.Wait()
}

// awaitWrite waits for a write that is acknowledged after a moment.
func (w *writer) awaitWrite(ctx context.Context, after time.Time) error {
	return await(ctx, "a write", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.lastAt.Before(after) {
			return errors.New("no member acknowledges one")
		}
		return nil
	})
}

// takeRound ends a round of writes, and returns their number and the longest wait.
func (w *writer) takeRound() (writes int, longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	writes, longest = w.acknowledged-w.reported, w.longest
	w.reported = w.acknowledged
	w.longest = 0
	return writes, longest
}

// verify reads the writes of a stopped writer at one member. It fails unless it finds all acknowledged ones.
func (w *writer) verify(ctx context.Context, address string) (found int, _ error) {
	const keysPerRead = 1000
	for first := 0; first < w.acknowledged; first += keysPerRead {
		command := []string{"MGET"}
		for n := first; n < min(first+keysPerRead, w.acknowledged); n++ {
			command = append(command, keyOf(n))
		}
		var reply resp.Value
		err := await(ctx, "a read", func() (err error) {
			c := connection{address: address}
			defer c.close()
			reply, err = c.do(ctx, command...)
			return err
		})
		if err != nil {
			return found, err
		}
		for i, value := range reply.Elems {
			if string(value.Str) == valueOf(first+i) {
				found++
			}
		}
	}
	if found < w.acknowledged {
		return found, fmt.Errorf("%d of %d acknowledged writes are lost or doubled: please report this as a bug", w.acknowledged-found, w.acknowledged)
	}
	return found, nil
}

// connection is that of a plain Redis client. It connects at its first command.
type connection struct {
	address  string
	socket   net.Conn
	replies  *resp.ReplyReader
	closeNow func()
}

func (c *connection) do(ctx context.Context, command ...string) (resp.Value, error) {
	if c.socket == nil {
		socket, err := respconn.Dial(ctx, c.address, patience, nil)
		if err != nil {
			return resp.Value{}, err
		}
		c.socket = socket
		c.replies = resp.NewReplyReader(socket, resp.ReplyOptions{})
		c.closeNow = respconn.CloseWith(ctx, socket)
	}
	_ = c.socket.SetDeadline(time.Now().Add(patience)) // a closed socket fails below
	if err := respconn.Send(c.socket, command); err != nil {
		return resp.Value{}, err
	}
	reply, err := c.replies.ReadReply()
	if err != nil {
		return reply, err
	}
	return reply, reply.Err()
}

func (c *connection) close() {
	if c.socket != nil {
		c.closeNow()
	}
}
