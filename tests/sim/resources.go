package sim

import (
	"time"

	"diskv/kv"
	"diskv/replica"
)

// cost adds the time of a command or query to the machine's work, and returns it, in ns. A
// heavy command is heavy on every member.
func (m *machine) cost(command []byte) (work int64) {
	w := m.node.w
	if !w.calm && w.plan.heavy > 0 && hash(command)%w.plan.heavy == 0 {
		work = int64(w.plan.heavyTime())
	}
	m.work += work
	return work
}

func (p *plan) heavyTime() time.Duration { return p.replica.ElectionTimeout / 4 }

// Work implements replica.StateMachine.
func (m *machine) Work() int64 { return m.work }

// turn returns the replica's output and status, and stops the process for the time that this
// took. No turn may last long enough to endanger a leader.
func (n *node) turn() (replica.Output, replica.Status) {
	m := n.machine()
	before := m.work
	out := n.loop.Output()
	n.forgiveDeletions(false)
	st := n.rep.Status()
	n.checkUnsavedWork(&st)
	took := time.Duration(m.work - before)
	if took > time.Duration(n.opts.TurnWork)+n.w.plan.heavyTime()+n.w.plan.replica.ElectionTimeout/turnsPerTimeout {
		n.w.fail("member %d works for %v without a heartbeat", n.id, took)
	}
	n.paused = max(n.paused, n.w.now+took/n.speed)
	if m.open {
		n.w.mark("turn ends inside a batch")
	}
	return out, st
}

// LimitMemory implements replica.StateMachine.
func (m *machine) LimitMemory(bytes int64) {
	m.limit = bytes
	m.state.LimitMemory(bytes)
}

// checkMemory checks an operation that has just been executed for the first time.
func (m *machine) checkMemory(op *operation, command []byte) {
	if m.limit == 0 {
		return
	}
	// One command may pass the limit, by its data and by the costs of a key and a session.
	const overhead = 1 << 10
	p, _ := kv.Prepare(words(op.shortArgs(phaseExec)...)) // as in Redis, a script may delete above the limit
	limit := m.limit + m.store.Values().Spared()
	if m.cache { // its writes wait at the leader, and the state refuses them only at a hard limit
		limit += max(limit/4, 1<<20)
	}
	limit += op.paddingBytes()
	if op.recreatesIndex() {
		m.checkScan(limit + overhead)
		return
	}
	if op.altersIndex() || op.pushesNothing() {
		return // its script may run in a full group
	}
	if p.Grows && !op.refunds() && !op.rotatesBacklog() && !m.hasRenewed(op, overhead) && m.Memory() > limit+int64(len(command))+overhead+indexCharge(op) {
		m.node.w.fail("%v is executed with %d bytes in use and a limit of %d", op, m.Memory(), m.limit)
	}
}

// extent is the size of a store.
type extent struct {
	keys  int
	bytes int64
}

func (m *machine) extent() extent {
	if m.store == nil {
		return extent{}
	}
	return extent{m.store.Keys(), m.Memory()}
}

// hasRenewed reports whether an operation has only replaced a value with a deadline by one that is no larger. A full group takes
// that, so that workers keep their locks. sessionBytes is the most that its session adds.
func (m *machine) hasRenewed(op *operation, sessionBytes int64) bool {
	now, allowed := m.extent(), m.before.bytes
	if op.session.IsValid() {
		allowed += sessionBytes
	}
	return op.verb == verbPutFor && now.keys <= m.before.keys && now.bytes <= allowed
}

// shrink gives some members a small memory or a nearly full disk for a while.
func (w *group) shrink() {
	d := w.faultDice
	small := replica.Resources{FreeDisk: w.lowFreeSpace()}
	if leader := w.leader(); leader != nil && d.chance(0.5) {
		small = replica.Resources{MemoryLimit: uint64(float64(leader.machine().Memory()) * (1 + 1.5*d.Float64()))}
	}
	for _, n := range w.members(func(*node) bool { return d.chance(0.5) }) {
		w.printf("member %d has %+v", n.id, small)
		n.resources = small
		w.after(d.around(2*time.Second), func() { n.resources = replica.Resources{} })
	}
}

// lowFreeSpace returns the free bytes of a low disk. In half of the runs it is so full that only deletions may write.
func (w *group) lowFreeSpace() uint64 {
	if w.seed%2 == 1 {
		return leastDisk / 32
	}
	return leastDisk - 1
}

// leastDisk is --min-free-bytes.
const leastDisk = 1 << 20

// transmit returns the time in which bytes pass a link.
func (w *group) transmit(bytes int) time.Duration {
	if w.calm || w.plan.bandwidth == 0 {
		return 0
	}
	t := time.Duration(bytes) * time.Second / time.Duration(w.plan.bandwidth)
	if t > w.plan.replica.Heartbeat {
		w.mark("message takes longer than a heartbeat")
	}
	return t
}

// memberRunsShort gives only the leader a low disk or no archive, or only one member too little memory, while requests
// arrive. The leader must hand over, and the small member must stop, unless the majority needs it.
func (s *scene) memberRunsShort() {
	switch {
	case s.slipsOptions() && s.dice.chance(0.5):
		s.leader.own.cannotArchive = true
		s.sleep(4 * s.timeout)
	case s.dice.chance(0.5):
		s.leader.resources = replica.Resources{FreeDisk: s.lowFreeSpace()}
		s.sleep(2 * s.plan.replica.Heartbeat)
		s.send(s.followers[0], s.filler(1))
	default:
		for _, n := range s.nodes {
			n.resources = replica.Resources{MemoryLimit: 1 << 30}
		}
		s.anyMember().resources.MemoryLimit = uint64(s.leader.machine().Memory())
	}
	for range 3 {
		s.sleep(time.Second) // the members report so often
		s.loadAll()
	}
	s.leader.own.cannotArchive = false
	for _, n := range s.nodes {
		n.resources = replica.Resources{}
	}
}
