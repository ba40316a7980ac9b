package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/tests/support/bag"
)

// Long commands are ordinary operations with additional work: a script that spins after its
// call, a transaction that spins between its two changes, and a DEL that repeats its key. So the
// history judges them, and their keys are half changed while they pause. The work is real but
// small, and the virtual clock stretches it over several election timeouts.

// longPlan has the parameters of a run's long commands.
type longPlan struct {
	dice   dice
	share  float64 // of the operations; 0: the run has no long commands
	millis int     // command-time-limit
	// timeouts is the duration of the whole limit on the slowest processor, in election timeouts.
	timeouts float64
	alone    bool // the faults have stopped, but commands take their time again
}

// workPerMilli converts command-time-limit to work.
const workPerMilli = 640 << 10

// limit returns command-time-limit as work.
func (p *longPlan) limit() int { return p.millis * workPerMilli }

// drawLong gives some runs long commands.
func (w *world) drawLong() {
	d := newDice(w.seed, 15)
	w.long = longPlan{dice: d, millis: 1, timeouts: 1 + 5*d.Float64()}
	if d.chance(0.25) {
		w.long.millis = 3 // more than the budget of a penalized script
	}
	switch {
	case w.changes && d.chance(0.7):
	case w.light && d.chance(0.3):
		w.long.share = 0.1 * d.Float64()
	case !w.light && d.chance(0.15):
		w.long.share = 0.04 * d.Float64()
	}
}

// mayLengthen makes some operations long. A third of these exceed the limit.
func (w *world) mayLengthen(op *operation) {
	if p := &w.long; !w.calm && op.canBeLong() && p.dice.chance(p.share) {
		w.lengthen(op, 1.5*p.dice.Float64())
	}
}

// lengthen adds a multiple of the limit to the work of an operation.
func (w *world) lengthen(op *operation, limits float64) {
	op.work, op.script = 1+int(limits*float64(w.long.limit())), w.long.dice.IntN(scriptVariants)
}

func (o *operation) canBeLong() bool {
	switch o.key[0] {
	case keyBank:
		return o.verb == verbTransfer
	case keyRegister, keyCounter, keyList, keyVolatile:
		return o.verb != verbTransact && o.bag != bag.ScriptedHash && !o.merges
	case keyBacklog:
		return o.backlog != nil && !o.backlog.inScript
	}
	return false
}

// scripted reports whether the operation runs a script.
func (o *operation) scripted() bool {
	return o.work > 0 || o.tried || o.bag == bag.ScriptedHash || o.merges || o.isBacklogScript()
}

const (
	// callAndSpin runs a command, and then spins. An empty loop would pause too seldom for tiny limits.
	callAndSpin = "local r = redis.call(unpack(ARGV, 2)) for i = 1, ARGV[1] + 0 do redis.call('EXISTS', KEYS[1]) end return r"
	// scriptVariants is the number of texts of callAndSpin. The penalty tells them apart.
	scriptVariants = 4
	// workPerKey is about the work of one key of DEL.
	workPerKey = 2 << 10
	// maxRepeatedKeys keeps a DEL as small as other commands are.
	maxRepeatedKeys = 400
)

// workPerSpin measures one round of the loop in callAndSpin.
var workPerSpin = sync.OnceValue(func() int {
	const spins = 1000
	s := kv.New()
	s.RaiseLevel(release.Second)
	s.Begin(1, epoch)
	cmd := kv.Command{Args: words("EVAL", callAndSpin, "1", "k", strconv.Itoa(spins), "GET", "k")}
	s.Apply(nil, cmd.Append(nil))
	return int(s.Work() / spins)
})

// longArgs returns a command with the effect and the reply of args, and with the operation's work.
func (o *operation) longArgs(args []string) []string {
	script := func(name, key string, call []string) []string {
		text := fmt.Sprint(callAndSpin, "--", o.script)
		return append([]string{name, text, "1", key, strconv.Itoa(o.work / workPerSpin())}, call...)
	}
	switch keys := o.work / workPerKey; {
	case o.verb == verbTransfer:
		const debit, credit = 3, 7 // the positions of the two commands, each behind its length
		first := script("EVAL", args[debit+2], args[debit+1:credit])
		return slices.Concat(args[:debit], []string{strconv.Itoa(len(first))}, first, args[credit:])
	case o.verb == verbDelete && keys <= maxRepeatedKeys:
		return append(args, slices.Repeat([]string{o.key}, keys)...)
	case o.reads():
		return script("EVAL_RO", o.key, args)
	}
	return script("EVAL", o.key, args)
}

// overran reports whether a reply refuses a command for its work.
func overran(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-ERR not executed")) && bytes.Contains(reply, []byte(timeLimitSetting))
}

// mayOverrun reports whether a reply is a refusal that the operation's work justifies. Less than
// half the limit must always fit.
func (w *world) mayOverrun(op *operation, reply []byte) bool {
	return overran(reply) && op.work > w.long.limit()/2
}

const timeLimitSetting = "command-time-limit"

// limitsTime reports whether a command sets command-time-limit.
func limitsTime(command []byte) bool { return bytes.Contains(command, []byte(timeLimitSetting)) }

// startTimeLimit lets leaders propose the limit until the group has it.
func (w *group) startTimeLimit() {
	if w.long.share == 0 || w.check.limited() || w.calm {
		return
	}
	if n := w.leader(); n != nil && n.rep.Level() >= release.Second {
		cmd := kv.Command{Args: words("DISKV.SETTINGS", timeLimitSetting, strconv.Itoa(w.long.millis))}
		n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
	}
	w.after(w.plan.replica.ElectionTimeout/2, w.startTimeLimit)
}

// startCongestion lets members hold back their machines, like those whose clients read no replies.
// The replica treats that wait as a long command.
func (w *group) startCongestion() {
	if d, timeout := w.long.dice, w.plan.replica.ElectionTimeout; w.long.share > 0 && d.chance(0.5) {
		w.sometimes(d, 10*timeout, func() { w.congest(d.around(2 * timeout)) })
	}
}

func (w *group) congest(d time.Duration) {
	w.mark("member congested")
	w.anyMember().congested = w.now + d
}

// drawPauseWork returns the option of a member's next process. Runs without long commands pause
// within ordinary ones.
func (n *node) drawPauseWork() int {
	d := n.w.long.dice
	if n.w.long.share == 0 && !n.w.aboutValues && d.chance(0.7) {
		return 0
	}
	return 1 << 10 << d.IntN(4)
}

// progress follows the present call of Apply or Query.
type progress struct {
	interval int           // work between two pauses of the store; 0: no pauses
	pauses   int           // of the store
	owed     time.Duration // for the work since the replica's last turn
	dropped  bool
}

const (
	// ordinaryWork is the work of a command that takes no virtual time.
	ordinaryWork = 24 << 10
	// turnsPerTimeout is the number of a long command's turns in an election timeout.
	turnsPerTimeout = 12
)

// PauseEvery implements replica.Pausing. Beyond the first pauses of a command, the replica gets
// only those after which a turn has passed.
func (m keyMachine) PauseEvery(interval int, pause func() bool) {
	w, p := m.node.w, &m.progress
	p.interval = interval
	m.store.PauseEvery(interval, func() bool {
		p.pauses++
		if p.pauses*interval > ordinaryWork {
			p.owed += m.node.durationOf(interval)
		}
		if turn := w.plan.replica.ElectionTimeout / turnsPerTimeout; p.owed >= turn {
			m.work, p.owed = m.work+int64(turn), min(p.owed-turn, turn)
		} else if p.pauses > 2 {
			return true
		}
		w.mark("pause within a command")
		m.paused = true
		p.dropped = !pause()
		m.paused = false
		return !p.dropped
	})
}

// durationOf returns the virtual time of a long command's work.
func (n *node) durationOf(work int) time.Duration {
	w := n.w
	switch timeout := w.plan.replica.ElectionTimeout; {
	case w.calm && !w.long.alone || w.long.share == 0:
		return 0
	case w.scene != nil && w.scene.crawling == n:
		return timeout
	default:
		return time.Duration(float64(timeout) * w.long.timeouts * float64(work) / float64(w.long.limit()))
	}
}

// inLongCommand reports whether the process is in the middle of a command that takes virtual time.
func (n *node) inLongCommand() bool {
	if !n.runs() || !n.rep.Paused() || n.rep.Loading() {
		return false
	}
	p := &n.machine().progress
	return p.pauses*p.interval > ordinaryWork
}

// Stalled implements replica.Stalling.
func (m keyMachine) Stalled() uint64 { return m.store.Stalled() }

// LimitWorkingMemory implements replica.Bounded.
func (m keyMachine) LimitWorkingMemory(bytes int64) { m.store.LimitWorkingMemory(bytes) }
