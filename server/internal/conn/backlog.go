package conn

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"

	"diskv/server/internal/mempool"
)

var errCut = errors.New("this command was not executed, because its pipeline exceeds client-query-buffer-limit or the member's free memory " +
	"and disk space: send smaller pipelines, or read the replies while you send")

// commandStart separates two commands. It may also be within a value.
const commandStart = "\r\n*"

// backlog is the input that was read ahead, in the order of its arrival. Each part is in memory or in the spool. One goroutine
// at a time uses it, but any may ask for its size.
type backlog struct {
	parts    []backlogPart
	inMemory atomic.Int64  // bytes
	memory   *mempool.Pool // counts inMemory
	spooled  spoolQueue

	// dropped is the number of commands that have arrived since the member has given up; 0: it has not.
	// It may be too high for binary values, and is 1 for inline commands.
	dropped int
	tail    []byte // of the dropped bytes
}

// backlogPart has either of its fields.
type backlogPart struct {
	bytes   []byte
	spooled int64 // the next so many bytes of the queue
}

// pending reports whether the next input comes from the backlog, and not from the socket.
func (l *backlog) pending() bool { return len(l.parts) > 0 || l.dropped > 0 }

func (l *backlog) size() int64 { return l.inMemory.Load() + l.spooled.size.Load() }

// keep appends a copy of b in memory.
func (l *backlog) keep(b []byte) {
	if last := len(l.parts) - 1; last >= 0 && l.parts[last].spooled == 0 && len(l.parts[last].bytes)+len(b) <= maxAhead {
		l.parts[last].bytes = append(l.parts[last].bytes, b...)
	} else {
		l.parts = append(l.parts, backlogPart{bytes: bytes.Clone(b)})
	}
	l.count(len(b))
}

// spool appends b in the spool, and returns false if that has no space.
func (l *backlog) spool(b []byte) bool {
	err := l.spooled.push(b)
	if err != nil {
		return false
	}
	if len(l.parts) == 0 || l.parts[len(l.parts)-1].spooled == 0 {
		l.parts = append(l.parts, backlogPart{})
	}
	l.parts[len(l.parts)-1].spooled += int64(len(b))
	return true
}

// drop counts the commands in b. No later input may be kept.
func (l *backlog) drop(b []byte) {
	joined := append(l.tail, b...) //nolint:gocritic // the tail is replaced below
	l.dropped = max(l.dropped, 1) + bytes.Count(joined, []byte(commandStart))
	l.tail = append(joined[:0], joined[max(len(joined)-len(commandStart)+1, 0):]...)
}

// Read removes the first bytes. Behind the last kept one it returns errCut.
func (l *backlog) Read(b []byte) (n int, err error) {
	if len(l.parts) == 0 {
		return 0, errCut
	}
	first := &l.parts[0]
	if first.spooled == 0 {
		n = copy(b, first.bytes)
		first.bytes = first.bytes[n:]
		l.count(-n)
	} else {
		n, err = l.spooled.pop(b[:min(int64(len(b)), first.spooled)])
		if err != nil {
			return 0, fmt.Errorf("read a pipeline from the disk: %w", err)
		}
		first.spooled -= int64(n)
	}
	if len(first.bytes) == 0 && first.spooled == 0 {
		*first = backlogPart{}
		l.parts = l.parts[1:]
	}
	return n, nil
}

func (l *backlog) count(bytes int) {
	l.inMemory.Add(int64(bytes))
	l.memory.Add(mempool.Backlog, int64(bytes))
}

func (l *backlog) clear() {
	l.parts = nil
	l.count(-int(l.inMemory.Load()))
	l.spooled.truncate(0)
}
