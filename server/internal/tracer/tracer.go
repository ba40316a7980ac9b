// Package tracer sends the lines of MONITOR to the clients that have asked for them.
package tracer

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
)

// Monitor is a client of MONITOR.
type Monitor interface {
	push.Receiver
	// Relays reports whether the client is another member, which passes the lines on to its own client.
	Relays() bool
}

// Monitors are the clients of MONITOR at one member. Any goroutine may use them, and no line takes a lock here.
// The zero value has none.
type Monitors struct {
	mu  sync.Mutex
	all atomic.Pointer[[]Monitor] // replaced under mu
}

// Set adds or removes a monitor.
func (ms *Monitors) Set(m Monitor, on bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(ms.list()), func(other Monitor) bool { return other == m })
	if on {
		next = append(next, m)
	}
	ms.all.Store(&next)
}

// Any reports whether there is a monitor.
func (ms *Monitors) Any() bool { return len(ms.list()) > 0 }

func (ms *Monitors) list() []Monitor {
	if all := ms.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Scripts runs scripts.
type Scripts interface {
	// TracesLogged reports whether the running script comes from the log.
	TracesLogged() bool
}

// ForScripts returns the function that shows the commands of one round's scripts, or nil without a monitor. That
// happens on the event loop, so it stops after maxTraceWork.
func (ms *Monitors) ForScripts(s Scripts) func(db uint8, args [][]byte) {
	monitors := len(ms.list())
	if monitors == 0 {
		return nil
	}
	work := 0
	return func(db uint8, args [][]byte) {
		if work < maxTraceWork {
			work += ms.Trace(db, "lua", args, s.TracesLogged()) + push.Overhead*monitors
		}
	}
}

// maxTraceWork is in bytes.
const maxTraceWork = 1 << 20

// maxTrace bounds a line of MONITOR in bytes.
const maxTrace = 16 << 10

// Trace sends one line to all monitors, and returns its length. Other members get no line
// that they make themselves from the log. It never blocks.
func (ms *Monitors) Trace(db uint8, origin string, args [][]byte, logged bool) int {
	now := time.Now().UnixMicro()
	line := fmt.Appendf(nil, "+%d.%06d [%d %s]", now/1e6, now%1e6, db, origin)
	for _, arg := range args {
		if len(line)+len(arg) > maxTrace {
			line = append(line, ` "..."`...)
			break
		}
		line = appendQuoted(append(line, ' '), arg)
	}
	m := &push.Message{Body: append(line, "\r\n"...), Monitor: true}
	for _, c := range ms.list() {
		if !logged || !c.Relays() {
			c.Push(m)
		}
	}
	return len(line)
}

// appendQuoted appends an argument with the quoting of redis-cli.
func appendQuoted(dst, arg []byte) []byte {
	dst = append(dst, '"')
	for _, b := range arg {
		switch i := strings.IndexByte("\\\"\n\r\t\a\b", b); {
		case i >= 0:
			dst = append(dst, '\\', `\"nrtab`[i])
		case b < ' ' || b > '~':
			dst = hex.AppendEncode(append(dst, `\x`...), []byte{b})
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '"')
}
