package process

import (
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"diskv/server/transport"
)

// link is one direction between two members. It applies its condition to their messages.
type link struct{ state atomic.Pointer[linkState] }

type linkState struct {
	Condition
	replaced chan struct{} // closed when the link gets its next state
}

func newLink() *link {
	l := &link{}
	l.set(Condition{})
	return l
}

func (l *link) set(c Condition) {
	if old := l.state.Swap(&linkState{c, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

// accepts waits while the link is cut, and reports whether it accepts a connection.
func (l *link) accepts(ctx context.Context) bool {
	for {
		s := l.state.Load()
		if !s.Cut {
			return !s.Refused
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return false
		}
	}
}

// message is a payload with all its frames, or a single frame of another kind.
type message struct {
	bytes []byte
	due   time.Time
}

// maxQueued limits the delayed messages of a connection. Others wait in the sender's socket.
const maxQueued = 256

// forward writes each message at its time, until the connection ends or the link refuses
// it. The caller must then end ctx and close the connection.
func (l *link) forward(ctx context.Context, to io.Writer, from io.Reader, random *rand.Rand) {
	read := make(chan []byte, maxQueued)
	go readMessages(ctx, from, read)
	var queue []message // in the order of delivery
	for s := l.state.Load(); !s.Refused && (read != nil || len(queue) > 0); s = l.state.Load() {
		var due <-chan time.Time
		if len(queue) > 0 && !s.Cut {
			due = time.After(time.Until(queue[0].due))
		}
		in := read
		if len(queue) >= maxQueued {
			in = nil
		}
		select {
		case b, ok := <-in:
			if ok {
				queue = l.state.Load().enqueue(queue, b, random)
			} else {
				read = nil
			}
		case <-due:
			if _, err := to.Write(queue[0].bytes); err != nil {
				return
			}
			queue = queue[1:]
		case <-s.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// enqueue schedules a message never, once or twice.
func (c Condition) enqueue(queue []message, b []byte, random *rand.Rand) []message {
	copies := 1
	if random.Float64() < c.Loss {
		copies = 0
	} else if random.Float64() < c.Duplicate {
		copies = 2
	}
	due := time.Now()
	for range copies {
		due = due.Add(time.Duration(random.Int64N(int64(c.Delay) + 1)))
		at := len(queue)
		if c.Reorder {
			at = sort.Search(len(queue), func(i int) bool { return queue[i].due.After(due) })
		}
		queue = slices.Insert(queue, at, message{b, due})
	}
	return queue
}

// readMessages assembles frames into messages.
func readMessages(ctx context.Context, from io.Reader, out chan<- []byte) {
	defer close(out)
	parts := make(map[transport.Lane][]byte)
	for {
		f, err := transport.ReadFrame(from)
		if err != nil {
			return
		}
		whole := f.Bytes
		if f.Payload {
			whole = append(parts[f.Lane], f.Bytes...)
			if parts[f.Lane] = nil; !f.Last {
				parts[f.Lane] = whole
				continue
			}
		}
		select {
		case out <- whole:
		case <-ctx.Done():
			return
		}
	}
}
