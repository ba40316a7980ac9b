package sim

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// A third of the runs about values have backlogs. An operator sets list-spill-bytes to 1, so that a list of a few KiB is sealed into
// blocks of 256 bytes. These spill, rot and return from a peer like other values. Three kinds of queues grow that long:
//
//   - All clients push to a key of the kind keyBacklog, pop from it, rotate it, trim it and read parts of it, also in scripts.
//     Its history must be that of a list, so each job comes out once and in order. It moves with its shard.
//   - The second list of the workers gets bursts of jobs, which blocking pops take from both ends (check_jobs.go).
//   - So does the queue behind the proxy (proxy_apps.go).

const (
	// backlogShare is the share of the operations that go to the backlog.
	backlogShare = 0.35
	// burstJobs is a number of jobs that seals an empty queue.
	burstJobs = 30
	// backlogMemory is about what the plain ends of the queues count toward a memory limit.
	backlogMemory = 8 << 10
	// jobPrefix begins each job.
	jobPrefix = "j"

	callInScript   = "return redis.call(unpack(ARGV))"
	backlogSetting = "list-spill-bytes"
)

// backlogPlan draws the commands on the backlog.
type backlogPlan struct {
	dice   dice
	jobs   int
	length map[string]int // of each key, after the last command that has run
}

// backlogCommand is the command of an operation on a backlog.
type backlogCommand struct {
	name     string
	jobs     []string // of a push
	count    int      // of the jobs that it removes or reads; 0: it reads all
	first    int      // of the jobs that it reads
	inScript bool
	hidden   bool // that script names another key of the shard, so that no block is read ahead
}

// hasBacklogs reports whether a run about values has them. The writes of a source seal nothing.
func (o *Options) hasBacklogs() bool { return o.Values && !o.Source && o.Seed%3 == 2 }

// startSealing lets the operator turn the setting on. Now and then it is off for a while, and the blocks stay.
func (w *group) startSealing() {
	d := w.backlog.dice
	w.sometimes(d, w.plan.replica.ElectionTimeout/2, func() {
		n, value := w.leader(), int64(1)
		if d.chance(0.03) {
			value = 0
		}
		if n == nil || n.rep.Level() < release.SealedLists || n.machine().store.Settings().ListSpillBytes == value {
			return
		}
		cmd := kv.Command{Args: words("DISKV.SETTINGS", backlogSetting, strconv.FormatInt(value, 10))}
		n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
	})
}

func switchesSealing(command []byte) bool { return bytes.Contains(command, []byte(backlogSetting)) }

// chooseBacklogCommand gives an operation its command. Once the faults have stopped, each read returns the whole list.
func (w *world) chooseBacklogCommand(op *operation) {
	p := w.backlog
	switch {
	case !op.reads():
		op.backlog = p.drawWrite(op.key)
	case w.calm || p.dice.chance(0.3):
		op.backlog = &backlogCommand{name: "LRANGE"}
	default:
		op.backlog = &backlogCommand{name: "LRANGE", first: p.dice.IntN(1 + p.length[op.key]), count: 1 + p.dice.IntN(6)}
	}
}

// drawWrite draws a write that keeps a backlog at one to two bursts, most of the time. Most jobs go from the tail to the head.
func (p *backlogPlan) drawWrite(key string) *backlogCommand {
	d, length := p.dice, p.length[key]
	c := &backlogCommand{count: 1 + d.IntN(12), inScript: d.chance(0.3), hidden: d.chance(0.5)}
	if length == 0 {
		c.count = burstJobs
	}
	if d.IntN(2*burstJobs) >= length-burstJobs/2 {
		c.name = []string{"RPUSH", "RPUSH", "RPUSH", "LPUSH"}[d.IntN(4)]
		for range c.count {
			p.jobs++
			c.jobs = append(c.jobs, jobPrefix+strconv.Itoa(p.jobs)+strings.Repeat(".", d.IntN(200)))
		}
		return c
	}
	c.name = []string{"LPOP", "LPOP", "LPOP", "RPOP", "LTRIM", "LMOVE"}[d.IntN(6)]
	return c
}

func (o *operation) isBacklogScript() bool { return o.backlog != nil && o.backlog.inScript }

// rotatesBacklog reports whether the operation moves a job. A full group takes that, so that workers go on.
func (o *operation) rotatesBacklog() bool { return o.backlog != nil && o.backlog.name == "LMOVE" }

// executed notes the length of a backlog after the first execution of a write.
func (p *backlogPlan) executed(op *operation) {
	switch c := op.backlog; {
	case c.jobs != nil:
		p.length[op.key] += c.count
	case c.name != "LMOVE":
		p.length[op.key] = max(p.length[op.key]-c.count, 0)
	}
}

func (c *backlogCommand) args(key string) []string {
	args := []string{c.name, key}
	switch c.name {
	case "LPUSH", "RPUSH":
		args = append(args, c.jobs...)
	case "LPOP", "RPOP":
		args = append(args, strconv.Itoa(c.count))
	case "LTRIM":
		args = append(args, strconv.Itoa(c.count), "-1")
	case "LMOVE":
		args = append(args, key, "LEFT", "RIGHT")
	case "LRANGE":
		args = append(args, strconv.Itoa(c.first), strconv.Itoa(c.first+c.count-1))
	}
	return args
}

// scriptArgs returns the call of a script that runs the command.
func (c *backlogCommand) scriptArgs(key string) []string {
	args := c.args(key)
	if c.hidden {
		key = "{" + key + "}other"
	}
	return append([]string{"EVAL", callInScript, "1", key}, args...)
}

// backlogStep is [operation.step] for a backlog, whose jobs are the words of the text.
func (o *operation) backlogStep(v value) (bool, value) {
	reply, jobs := o.backlog.runOn(strings.Fields(v.text))
	unanswered := o.reads() && o.ret == never
	return unanswered || o.result() == string(reply), value{text: strings.Join(jobs, " ")}
}

// runOn returns the reply to the command for a list of jobs, and the list afterwards.
func (c *backlogCommand) runOn(jobs []string) (reply []byte, after []string) {
	n := min(c.count, len(jobs))
	switch c.name {
	case "RPUSH":
		return resp.AppendInt(nil, int64(len(jobs)+len(c.jobs))), slices.Concat(jobs, c.jobs)
	case "LPUSH":
		return resp.AppendInt(nil, int64(len(jobs)+len(c.jobs))), slices.Concat(reversed(c.jobs), jobs)
	case "LTRIM":
		return resp.AppendSimple(nil, "OK"), jobs[n:]
	case "LRANGE":
		part := jobs[min(c.first, len(jobs)):]
		if c.count > 0 {
			part = part[:min(c.count, len(part))]
		}
		return arrayOf(part), jobs
	}
	switch {
	case len(jobs) == 0:
		return resp.AppendNull(nil), nil
	case c.name == "LPOP":
		return arrayOf(jobs[:n]), jobs[n:]
	case c.name == "RPOP":
		return arrayOf(reversed(jobs[len(jobs)-n:])), jobs[:len(jobs)-n]
	default:
		return resp.AppendBulkString(nil, jobs[0]), slices.Concat(jobs[1:], jobs[:1])
	}
}

func arrayOf(jobs []string) []byte { return resp.AppendCommand(nil, words(jobs...)...) }

func reversed[T any](list []T) []T {
	list = slices.Clone(list)
	slices.Reverse(list)
	return list
}

// isBlock reports whether a value of a file is a block of jobs. A whole list begins with its form instead.
func isBlock(value []byte) bool {
	entries, _ := seq.Decode(value, math.MaxInt)
	return len(entries) > 0 && bytes.HasPrefix(entries[0].Key, []byte(jobPrefix))
}
