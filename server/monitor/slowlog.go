package monitor

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/state/settingdef"
	"diskv/kv"
)

// SlowLog keeps the newest slow commands of clients. The time runs from the read of a
// command until its reply is ready. Two further logs of this type keep large commands.
type SlowLog struct {
	Threshold atomic.Int64 // us, or bytes in a log of large commands; -1: disabled

	mu      sync.Mutex
	limit   int         // entries
	next    int64       // id
	entries []slowEntry // a ring: under load every command is slow, and must leave no garbage
	oldest  int         // index; 0 until the ring is full
	counts  [numStages]uint64
}

// SlowCommand is an entry of the slow log.
type SlowCommand struct {
	ID     int64
	At     time.Time
	Stages Stages
	Bytes  int // of the request or the reply, in a log of large commands
	// Args are shortened. They hold keys and values, so only a user who may run SLOWLOG
	// GET may see more than the first.
	Args       []string
	Addr, Name string // of the client
	client     uint64
}

// slowEntry is a SlowCommand whose arguments lie in reused memory.
type slowEntry struct {
	SlowCommand
	text []byte
	ends []int // of each argument in text
}

// Limits of the slow log, as in Redis.
const (
	slowArgs     = 32
	slowArgBytes = 128
)

// setDefaults gives the log the defaults of two settings.
func (l *SlowLog) setDefaults(threshold, length string) {
	l.Threshold.Store(settingdef.Named(threshold).Number())
	l.Resize(int(settingdef.Named(length).Number()))
}

// Wants reports whether a command of this duration is slow.
func (l *SlowLog) Wants(took time.Duration) bool {
	least := l.Threshold.Load()
	return least >= 0 && took.Microseconds() >= least
}

// WantsSize reports whether a request or a reply with so many bytes is large.
func (l *SlowLog) WantsSize(bytes int) bool {
	least := l.Threshold.Load()
	return least >= 0 && int64(bytes) >= least
}

// Add records a slow command of the client with this address and name.
func (l *SlowLog) Add(args [][]byte, stages Stages, addr, name string) {
	l.AddOf(0, time.Now(), args, stages, addr, name)
}

// AddOf is [SlowLog.Add] with the end of the last stage, and the id of the connection. The clients of
// a unix socket share one address.
func (l *SlowLog) AddOf(client uint64, ended time.Time, args [][]byte, stages Stages, addr, name string) {
	l.add(args, SlowCommand{At: ended, Stages: stages, Addr: addr, Name: name, client: client})
}

// AddSized is [SlowLog.Add] for a large command.
func (l *SlowLog) AddSized(args [][]byte, bytes int, addr, name string) {
	l.add(args, SlowCommand{At: time.Now(), Bytes: bytes, Addr: addr, Name: name})
}

func (l *SlowLog) add(args [][]byte, cmd SlowCommand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	cmd.ID = l.next
	l.next++
	l.counts[cmd.Stages.Slowest()]++
	switch {
	case l.limit == 0:
		return
	case len(l.entries) < l.limit:
		l.entries = append(l.entries, slowEntry{})
	default:
		l.oldest = (l.oldest + 1) % l.limit
	}
	e := l.entry(0)
	e.SlowCommand = cmd
	e.setArgs(kv.WithoutSecrets(args))
}

func (e *slowEntry) setArgs(args [][]byte) {
	e.text, e.ends = e.text[:0], e.ends[:0]
	for i, arg := range args[:min(len(args), slowArgs)] {
		switch {
		case i == slowArgs-1 && len(args) > slowArgs:
			e.text = fmt.Appendf(e.text, "... (%d more arguments)", len(args)-slowArgs+1)
		case len(arg) > slowArgBytes:
			e.text = fmt.Appendf(append(e.text, arg[:slowArgBytes]...), "... (%d more bytes)", len(arg)-slowArgBytes)
		default:
			e.text = append(e.text, arg...)
		}
		e.ends = append(e.ends, len(e.text))
	}
}

// entry returns the entry that has i newer ones.
func (l *SlowLog) entry(i int) *slowEntry {
	return &l.entries[(l.oldest+len(l.entries)-1-i)%len(l.entries)]
}

// Newest returns up to n entries, the newest first.
func (l *SlowLog) Newest(n int) []SlowCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]SlowCommand, min(n, len(l.entries)))
	for i := range out {
		e := l.entry(i)
		out[i] = e.SlowCommand
		out[i].Args = make([]string, len(e.ends))
		text, start := string(e.text), 0
		for j, end := range e.ends {
			out[i].Args[j], start = text[start:end], end
		}
	}
	return out
}

// Size returns the number of entries, and their limit.
func (l *SlowLog) Size() (entries, limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries), l.limit
}

// Resize changes the limit of entries, and drops the oldest ones above it.
func (l *SlowLog) Resize(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ordered := slices.Concat(l.entries[l.oldest:], l.entries[:l.oldest])
	l.entries, l.oldest, l.limit = slices.Delete(ordered, 0, max(len(ordered)-limit, 0)), 0, limit
}

// Reset drops all entries.
func (l *SlowLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries, l.oldest = nil, 0
}

// byStage counts all slow commands since the start by their slowest stage.
func (l *SlowLog) byStage() [numStages]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}
