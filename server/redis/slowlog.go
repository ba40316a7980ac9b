package redis

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
)

// slowlogHandlers implement SLOWLOG.
var slowlogHandlers = container(&kv.Spec{Name: "slowlog", Arity: -2, Flags: kv.Admin | kv.Loading | kv.Stale, Group: "server", Since: "2.2.12",
	Complexity: "O(N) where N is the number of entries", Summary: "Shows commands that took long."}, nil,
	subcommand{name: "get", arity: -2, since: "2.2.12", summary: "Shows the newest entries.", run: slowlogGet, usage: []string{
		"GET [<count>]", "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
		"    Entries are made of:", "    id, timestamp, time in microseconds, arguments array, client IP and port,", "    client name"}},
	subcommand{name: "len", arity: 2, since: "2.2.12", summary: "Counts the entries.", run: slowlogLen, usage: []string{
		"LEN", "    Return the length of the slowlog."}},
	subcommand{name: "reset", arity: 2, since: "2.2.12", summary: "Drops the entries.", run: slowlogReset, usage: []string{
		"RESET", "    Reset the slowlog."}},
)

// slowlog keeps slow commands of clients. The time runs from the read of the command
// until its reply is ready, and includes the sync of the log and the other members.
// Commands of one batch take equally long.
type slowlog struct {
	threshold atomic.Int64 // us; -1: disabled
	most      atomic.Int64 // entries

	mu      sync.Mutex
	next    int64       // id
	entries []slowEntry // a ring: under load every command is slow, and must leave no garbage
	oldest  int         // index; 0 until the ring is full
}

type slowEntry struct {
	id, at, took int64  // at in s since the Unix epoch, took in us
	args         []byte // as a reply
	addr, name   string
}

// Limits of an entry and of the slow log. Redis has the same slowArgs and slowArgBytes.
const (
	slowArgs     = 32
	slowArgBytes = 128
	maxSlowlog   = 10_000 // entries
)

func newSlowlog() *slowlog {
	l := &slowlog{}
	l.threshold.Store(10_000)
	l.most.Store(128)
	return l
}

// noteSlow adds a slow command of the client to the slow log and to the latency spikes.
func (c *client) noteSlow(took time.Duration, words func() [][]byte) {
	c.server.latency.note(took)
	l := c.server.slowlog
	if limit := l.threshold.Load(); limit < 0 || took.Microseconds() < limit || c.migrating {
		return
	}
	at, args := time.Now().Unix(), words()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next++
	switch most := int(l.most.Load()); {
	case most == 0:
		return
	case len(l.entries) < most:
		l.entries = append(l.entries, slowEntry{})
	default:
		l.oldest = (l.oldest + 1) % most
	}
	e := l.newest(0)
	*e = slowEntry{id: l.next - 1, at: at, took: took.Microseconds(), args: appendShortened(e.args[:0], args), addr: c.addr, name: c.state.name}
}

// newest returns the entry that has i newer ones.
func (l *slowlog) newest(i int) *slowEntry {
	return &l.entries[(l.oldest+len(l.entries)-1-i)%len(l.entries)]
}

// resize changes the limit of entries, and drops the oldest ones above it.
func (l *slowlog) resize(most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.most.Store(most)
	ordered := slices.Concat(l.entries[l.oldest:], l.entries[:l.oldest])
	l.entries, l.oldest = slices.Delete(ordered, 0, max(len(ordered)-int(most), 0)), 0
}

// appendShortened appends the part of a command that the slow log keeps, as an array.
func appendShortened(dst []byte, words [][]byte) []byte {
	n := min(len(words), slowArgs)
	dst = resp.AppendArray(dst, n)
	var room [2 * slowArgBytes]byte
	for i, w := range words[:n] {
		switch {
		case i == slowArgs-1 && len(words) > slowArgs:
			w = fmt.Appendf(room[:0], "... (%d more arguments)", len(words)-slowArgs+1)
		case len(w) > slowArgBytes:
			w = fmt.Appendf(append(room[:0], w[:slowArgBytes]...), "... (%d more bytes)", len(w)-slowArgBytes)
		}
		dst = resp.AppendBulk(dst, w)
	}
	return dst
}

func slowlogGet(c *client, args [][]byte) {
	if len(args) > 3 {
		c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try SLOWLOG HELP.", args[1]))
		return
	}
	count := int64(10)
	if len(args) == 3 {
		var ok bool
		if count, ok = resp.ParseInt(args[2]); !ok || count < -1 {
			c.fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	l := c.server.slowlog
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.entries)
	if count >= 0 {
		n = int(min(count, int64(n)))
	}
	c.out = resp.AppendArray(c.out, n)
	for i := range n {
		e := l.newest(i)
		c.out = resp.AppendArray(c.out, 6)
		c.out = resp.AppendInt(c.out, e.id)
		c.out = resp.AppendInt(c.out, e.at)
		c.out = resp.AppendInt(c.out, e.took)
		c.out = append(c.out, e.args...)
		c.out = resp.AppendBulkString(c.out, e.addr)
		c.out = resp.AppendBulkString(c.out, e.name)
	}
}

func slowlogLen(c *client, _ [][]byte) {
	l := c.server.slowlog
	l.mu.Lock()
	defer l.mu.Unlock()
	c.out = resp.AppendInt(c.out, int64(len(l.entries)))
}

func slowlogReset(c *client, _ [][]byte) {
	l := c.server.slowlog
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries, l.oldest = nil, 0
	c.ok()
}
