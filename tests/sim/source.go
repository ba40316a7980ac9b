package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/replica"
)

// In a run with a source, the group has no clients and follows a simulated Redis under all faults.
// The source loses its backlog, fails over, and restarts with other data. One rule is checked after
// every step: the live keys are exactly those of the source at the group's position.

// primary is the source. Its n-th unit takes unitBytes of the stream.
type primary struct {
	w       *group
	dice    dice
	id      string
	epoch   int              // counts the restarts, each of which begins other data
	units   int64            // of this epoch
	backlog int64            // the units up to here are forgotten
	epochs  map[string]int   // by id
	earlier map[string]int64 // ids before a failover, with their last units

	migrator *migrator // nil: the operator only sends REPLICAOF
	demoted  bool      // it is a replica of the group, and stands still
}

const (
	unitBytes  = 10
	linkWindow = 4
)

// followSource runs both phases of a run with a source.
func (w *world) followSource() {
	g := w.groups[0]
	p := &primary{w: g, dice: newDice(w.seed, 30), epochs: map[string]int{}}
	w.source = p
	p.restart()
	g.startFaults()
	timeout := g.plan.replica.ElectionTimeout
	if d := newDice(w.seed, 59); d.chance(0.5) {
		p.migrator = &migrator{source: p, dice: d}
	}
	asPrimary := func(do func()) func() {
		return func() {
			if !p.demoted {
				do()
			}
		}
	}
	w.sometimes(p.dice, timeout/8, asPrimary(func() { p.units++ }))
	w.sometimes(p.dice, 15*timeout, func() { p.backlog = p.units })
	w.sometimes(p.dice, 20*timeout, asPrimary(p.failOver))
	w.sometimes(p.dice, 30*timeout, asPrimary(p.restart))
	p.operate()
	w.sleep(min(60*timeout, maxFaults))
	w.settle()
	behind := func(n *node) bool { return !n.runs() || n.machine().store.Source().Position != p.position() }
	limit := maxSettle
	if w.pieces.bytes != 0 { // a unit then takes several rounds of tiny pieces
		limit += time.Duration(p.units) * timeout / 2
	}
	if !w.runUntil(limit, func() bool { return !slices.ContainsFunc(g.nodes, behind) && w.whole() }) {
		w.fail("%v after the group has settled, its source is at %v, and member 0 has %+v: %s", limit, p.position(), g.nodes[0].machine().store.Source(), w.state())
	}
	for _, n := range g.nodes {
		n.machine().compare()
		p.compare(n.machine())
	}
}

func (p *primary) position() upstream.Position {
	return upstream.Position{ID: p.id, Offset: p.units * unitBytes}
}

func (p *primary) newID() {
	p.id = fmt.Sprintf("%040x", 1+len(p.epochs))
	p.epochs[p.id] = p.epoch
}

func (p *primary) restart() {
	p.epoch, p.units, p.backlog, p.earlier = p.epoch+1, 0, 0, map[string]int64{}
	p.newID()
}

func (p *primary) failOver() {
	p.earlier[p.id] = p.units
	p.newID()
}

// promote ends the time as a replica, if it is one.
func (p *primary) promote() {
	if p.demoted {
		p.demoted = false
		p.failOver()
	}
}

// continues reports whether the source grants a partial sync.
func (p *primary) continues(from upstream.Position) bool {
	last, known := p.earlier[from.ID]
	return from.Offset >= p.backlog*unitBytes && (from.ID == p.id || known && from.Offset <= last*unitBytes)
}

// unit returns the n-th transaction of the stream. By the group's clock its key has long expired.
// For a group that can follow them, a producer repeats its message, and a script fails after its write.
func unit(n int64, level release.Level) upstream.Unit {
	add := fmt.Sprintf("XADD jobs MAXLEN 1 IDMP p %d ", n)
	lines := []string{"INCR count", "PEXPIRE count 1", fmt.Sprintf("APPEND log %d,", n), fmt.Sprintf("%s%d-1 f v", add, n)}
	if level >= max(release.IdempotentProducers, release.LenientFollowing) {
		lines[0] = "EVAL redis.call('incr','count');error() 0"
		lines = append(lines, add+"* f v")
	}
	return unitOf(unitBytes, lines...)
}

func unitOf(length uint32, lines ...string) upstream.Unit {
	u := upstream.Unit{Length: length}
	for _, line := range lines {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			args = append(args, []byte(word))
		}
		u.Commands = append(u.Commands, args)
	}
	return u
}

// keysAt returns the data of an epoch after some units.
func keysAt(epoch int, units int64) map[string]string {
	log := []byte(",")
	for n := range units {
		log = fmt.Appendf(log, "%d,", n+1)
	}
	return map[string]string{fmt.Sprint("epoch", epoch): "1", "count": fmt.Sprint(units), "log": string(log)}
}

// operate sends REPLICAOF whenever a leader does not follow, and now and then names another address.
func (p *primary) operate() {
	w := p.w
	w.after(w.plan.replica.ElectionTimeout, p.operate)
	n := w.leader()
	if n == nil || p.migrator != nil && p.migrator.run(n) || n.machine().store.Source().WantsLink() && !n.suffers(0.05) {
		return
	}
	cmd := kv.Command{User: kv.Member, Args: unitOf(0, fmt.Sprint("DISKV.FOLLOW source:", p.dice.IntN(1000))).Commands[0]}
	n.put(func(r *replica.Replica) { r.Propose(&linkStep{}, cmd.Append(nil)) })
}

// executed checks the state after a command of a run with a source.
func (p *primary) executed(m *machine, command, reply []byte, first bool) {
	if !first {
		return
	}
	if p.migrator != nil {
		p.migrator.executed(m, command, reply)
	}
	step, err := upstream.DecodeStep(command)
	switch st := m.store.Source(); {
	case err != nil:
	case isError(reply) && step.Link < st.Link:
		p.w.mark("source: step of an old link refused")
	case step.Kind == upstream.Switch && st.FullCopies > 1:
		p.w.mark("source: copy replaces a copy")
	case step.Kind == upstream.Discard && st.FullCopies > 0:
		p.w.mark("source: old keys discarded for a copy")
	case step.Kind == upstream.Continue && st.Link > 2:
		p.w.mark("source: new link continues")
	}
	p.compare(m)
}

// compare compares the live keys with those of the source at the member's position.
func (p *primary) compare(m *machine) {
	st, want, got := m.store.Source(), map[string]string{}, map[string]string{}
	move, at := m.store.Switchover(), st.Position
	forked := move.Fork != backlog.Position{}
	if _, known := p.epochs[at.ID]; forked && !known {
		at = forkOf(move)
	}
	if at.ID != "" {
		want = keysAt(p.epochs[at.ID], at.Offset/unitBytes)
		want["jobs"] = fmt.Sprint(at.Offset/unitBytes, "-1")
	}
	var reader kv.ImageReader
	_ = m.store.Image().Records(func(record []byte) error {
		for _, it := range must(reader.Read(record)).Items {
			got[string(it.Key)] = string(it.Value)
			if it.Type == kv.TypeStream {
				got[string(it.Key)] = it.Collection.Stream().Last.String()
			}
		}
		return nil
	})
	if forked && at != st.Position { // the group has been the primary since
		for _, key := range []string{"count", ownKey} {
			delete(want, key)
			delete(got, key)
		}
	}
	if !maps.Equal(want, got) {
		p.w.fail("member %d has %v in slot %d; at %v the source had %v", m.node.id, got, m.slot, at, want)
	}
	if st.FullCopies > 0 && st.ID == "" && !st.Copies.Awaited && p.migrator == nil {
		p.w.fail("member %d serves without its keys in slot %d", m.node.id, m.slot)
	}
	if st.Phase == upstream.Stopped && !strings.Contains(st.Problem, "OOM") && !move.Phase.KeepsData() {
		p.w.fail("member %d stops the import: %s", m.node.id, st.Problem)
	}
}

// sourceLink is the link of one process. Unlike diskvd it ignores the loss of the leadership, and goes on
// until a step fails.
type sourceLink struct {
	upstream.Link
	at      *node
	waiting [][]byte // steps without room in the window
	pending int
	alone   bool // the pending step travels in pieces
	ended   bool

	id    string // of the connection; empty: none
	units int64  // received
}

// linkStep is the token of a step. It has no link for a command of the operator.
type linkStep struct{ link *sourceLink }

// Finish implements finisher.
func (s *linkStep) Finish(reply replica.Reply) {
	if l := s.link; l != nil {
		l.pending, l.alone = l.pending-1, false
		l.ended = l.ended || reply.Outcome != replica.Done || isError(reply.Data)
	}
}

// follow lets a leader without a working link claim one.
func (n *node) follow() {
	if n.w.source == nil || !n.led {
		return
	}
	st := n.machine().store.Source()
	if (st.WantsLink() || st.AwaitsMemory()) && (n.link == nil || n.link.ended) {
		l := &sourceLink{Link: upstream.Link{Number: st.Link + 1}, at: n}
		n.link, l.waiting = l, [][]byte{l.Claim()}
		n.put(l.work)
	}
}

// work receives and submits some steps, again and again until the link ends.
func (l *sourceLink) work(r *replica.Replica) {
	n := l.at
	if l.ended {
		return
	}
	n.later(n.dice.around(n.w.plan.replica.ElectionTimeout/10), func() { n.put(l.work) })
	if len(l.waiting) == 0 {
		l.receive(n.w.source)
	}
	for len(l.waiting) > 0 && l.pending < linkWindow && !l.alone {
		splits := r.Splits(len(l.waiting[0]))
		if splits && l.pending > 0 {
			return
		}
		l.pending, l.alone = l.pending+1, splits
		r.SubmitForGood(&linkStep{l}, l.waiting[0])
		l.waiting = l.waiting[1:]
	}
}

func (l *sourceLink) log(step upstream.Step, units ...upstream.Unit) {
	for i := range units {
		l.Add(&units[i])
	}
	l.waiting = append(l.waiting, l.Next(step))
}

// receive turns the news of the source into steps.
func (l *sourceLink) receive(p *primary) {
	switch {
	case l.id == "" && l.pending == 0:
		l.connect(p)
	case l.id == "":
	case l.id != p.id || l.at.suffers(0.01):
		l.id = ""
		l.log(upstream.Step{Kind: upstream.Down, Text: "closed"})
	case l.units < p.units:
		var units []upstream.Unit
		for ; l.units < p.units && len(units) < 8; l.units++ {
			units = append(units, unit(l.units+1, l.at.machine().store.Level()))
		}
		l.log(upstream.Step{Kind: upstream.Apply}, units...)
	}
}

// connect does PSYNC with the position of the applied state.
func (l *sourceLink) connect(p *primary) {
	st := l.at.machine().store.Source()
	if st.Link != l.Number {
		l.ended = true
		return
	}
	l.id = p.id
	if p.continues(st.Position) {
		l.units = st.Offset / unitBytes
		l.log(upstream.Step{Kind: upstream.Continue, Text: p.id})
		return
	}
	l.units = p.units
	l.log(upstream.Step{Kind: upstream.Begin, Text: p.id, Offset: p.units * unitBytes})
	if p.migrator == nil && l.at.machine().store.Level() >= release.CopyFromDisk && p.dice.chance(0.5) {
		l.log(upstream.Step{Kind: upstream.Discard})
	}
	keys := keysAt(p.epoch, p.units)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		for part := range slices.Chunk([]byte(keys[key]), 1+len(keys[key])/3) {
			l.log(upstream.Step{Kind: upstream.Load}, unitOf(0, fmt.Sprintf("APPEND %s %s", key, part)))
		}
	}
	l.log(upstream.Step{Kind: upstream.Load}, unitOf(0, "PEXPIRE count 1"), unitOf(0, fmt.Sprintf("XADD jobs %d-1 f v", p.units)))
	l.log(upstream.Step{Kind: upstream.Switch})
}
