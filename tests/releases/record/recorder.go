package main

import (
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/releases/goldenlog"
)

const (
	firstDate = 1_800_000_000 * int64(time.Second) // of the first slot, in ns
	maxValue  = 8 << 20
	penalty   = 61 * time.Second
)

// recorder writes the log of one group into a chapter.
type recorder struct {
	chapter *goldenlog.Chapter
	seen    map[*kv.Spec]bool // commands that have succeeded
	machine *goldenlog.Machine
	random  *rand.Rand

	next  goldenlog.Slot  // head of the next slot
	open  *goldenlog.Slot // nil between slots
	stamp kv.Command      // has the fields of the following commands, except their arguments

	staysStalled bool // otherwise the next slot ends a stall, after the penalties of its scripts
}

func newRecorder(c *goldenlog.Chapter, seen map[*kv.Spec]bool, group shard.GroupID) *recorder {
	r := &recorder{
		chapter: c,
		seen:    seen,
		machine: goldenlog.NewMachine(group, c.Level),
		random:  rand.New(rand.NewPCG(uint64(group), uint64(len(c.Name)))),
		next:    goldenlog.Slot{Group: group, Number: 1, LogTime: firstDate},
		stamp:   kv.Command{MaxValue: maxValue},
	}
	r.expect("+OK", "DISKV.SETTINGS command-time-limit 103") // replaying a whole budget stays quick
	return r
}

func (r *recorder) begin() {
	if r.open == nil {
		r.open = new(r.next)
		r.machine.Begin(r.open)
		r.next.Number++
		r.next.Anew = false
		if stalled := r.machine.Store.Stalled(); stalled != 0 && !r.staysStalled {
			r.apply(origin.Head{Kind: origin.Mark, Seen: stalled}.Append(nil, nil))
		}
	}
}

// pass ends the present slot, which may be empty. The next one follows after d.
func (r *recorder) pass(d time.Duration) {
	r.begin()
	r.open.State = r.machine.State()
	r.chapter.Slots = append(r.chapter.Slots, *r.open)
	r.open = nil
	if r.machine.Store.Stalled() != 0 && !r.staysStalled {
		d += penalty
	}
	r.next.LogTime += int64(d)
}

// image ends the present slot with an image.
func (r *recorder) image() {
	r.begin()
	r.open.Image = r.machine.Image()
	r.pass(time.Millisecond)
}

// apply adds an entry to the present slot, and returns its reply.
func (r *recorder) apply(entry []byte) []byte {
	r.begin()
	result, reply := r.machine.Apply(entry)
	r.open.Commands = append(r.open.Commands, goldenlog.Command{Entry: entry, Result: result})
	return reply
}

func (r *recorder) encode(args [][]byte) []byte {
	c := r.stamp
	c.Args = args
	return c.Append(nil)
}

// add adds a command to the present slot.
func (r *recorder) add(args [][]byte) []byte {
	reply := r.apply(r.encode(args))
	if spec, ok := kv.Find(args); ok && len(reply) > 0 && reply[0] != '-' {
		r.seen[spec] = true
	}
	return reply
}

// do ends the present slot with a command. The arguments in more follow those of the line.
func (r *recorder) do(line string, more ...string) []byte {
	reply := r.add(words(line, more...))
	r.pass(1300 * time.Microsecond)
	return reply
}

// expect is like do for a reply with a known beginning. It ensures that a chapter reaches
// the case that it describes.
func (r *recorder) expect(prefix, line string, more ...string) {
	reply := r.do(line, more...)
	if !bytes.HasPrefix(reply, []byte(prefix)) {
		log.Panicf("%.200s: got %.200q, want %q", line, reply, prefix)
	}
}

// repeat executes the body of a Lua loop for i from 1 to n. The log stays small that way.
func (r *recorder) repeat(n int, body string) {
	const step = 250
	for first := 1; first <= n; first += step {
		r.expect("_", "EVAL", "for i=ARGV[1]+0,ARGV[2]+0 do "+body+" end", "0", fmt.Sprint(first), fmt.Sprint(min(first+step-1, n)))
	}
}

// query reads without the log.
func (r *recorder) query(line string) resp.Value {
	c := kv.Command{DB: r.stamp.DB, Args: words(line)}
	reply, _ := r.machine.Store.Query(nil, 0, c.Append(nil))
	return parse(reply)
}

// newSession returns the id of a session that is born after d.
func (r *recorder) newSession(d time.Duration) kv.SessionID {
	return kv.NewSessionID(r.machine.Store.SessionTime(r.next.LogTime)+int64(d), r.random.Uint64())
}

func words(line string, more ...string) [][]byte {
	args, ok := resp.SplitInline([]byte(line))
	if !ok {
		log.Panicf("unbalanced quotes: %s", line)
	}
	for _, arg := range more {
		args = append(args, []byte(arg))
	}
	return args
}

// transaction returns the arguments of a transaction of lines.
func transaction(watched []kv.Watched, lines ...string) [][]byte {
	var commands [][][]byte
	for _, line := range lines {
		commands = append(commands, words(line))
	}
	return kv.TransactionArgs(nil, watched, commands)
}

func parse(reply []byte) resp.Value {
	return must(resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply())
}

func text(n int) string { return strings.Repeat("v", n) }
