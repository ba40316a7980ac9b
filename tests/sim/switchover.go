package sim

import (
	"bytes"

	"diskv/internal/redis/backlog"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/replica"
)

// In half of the runs with a source, diskvctl migrate moves in and back all the time. Many runs of the tool overlap:
// each acts on the state that some leader has applied, and its edits may arrive late. A client tries to write to the group
// throughout. The group may take a write only while the source is a replica, and must have its last write by then.

// migrator is all runs of the tool.
type migrator struct {
	source *primary
	dice   dice
	// demotions counts the times that the source has become a replica. Each closes the connections of all runs.
	demotions int
	frozenAt  backlog.Position // of the feed, at the last freeze
	phase     switchover.Phase // after the newest command
	mayGuard  bool             // the group has the feature level for that
}

// ownKey is the key of the client.
const ownKey = "own"

// closingScript writes a document, which the source lacks. It leaves only a change of ownKey behind.
const closingScript = "redis.call('APPEND', KEYS[1], 'x') redis.call('JSON.SET', KEYS[2], '$', 1) return redis.call('DEL', KEYS[2])"

// recorded is the token of an edit. It continues the run after a success.
type recorded struct{ then func() }

// Finish implements finisher.
func (r *recorded) Finish(reply replica.Reply) {
	if reply.Outcome == replica.Done && !isError(reply.Data) && r.then != nil {
		r.then()
	}
}

// propose sends a command to the leader of a later moment.
func (m *migrator) propose(args [][]byte, then func()) {
	w := m.source.w
	delay := w.plan.replica.ElectionTimeout / 20
	if !w.calm && m.dice.chance(0.1) {
		delay *= 60
	}
	w.after(m.dice.around(delay), func() {
		if n := w.leader(); n != nil {
			cmd := kv.Command{User: kv.Member, Args: args}
			n.put(func(r *replica.Replica) { r.Propose(&recorded{then}, cmd.Append(nil)) })
		}
	})
}

func (m *migrator) record(e switchover.Edit, then func()) {
	e.Guarded = m.mayGuard && e.Phase == switchover.Switched && m.dice.chance(0.7)
	m.propose(append(words("DISKV.SWITCHOVER", e.Phase.String()), e.Append(nil)), then)
}

// run begins a run of the tool. It reports false if the group cannot move yet. Without faults it leads back to Following.
func (m *migrator) run(n *node) bool {
	if n.rep.Level() < release.Switchover {
		return false
	}
	m.mayGuard = n.rep.Level() >= release.GuardedWayBack
	p, store := m.source, n.machine().store
	move, onward := *store.Switchover(), !p.w.calm && m.dice.chance(0.7)
	edit := func(next switchover.Phase) switchover.Edit {
		return switchover.Edit{Version: move.Version, Phase: next}
	}
	connection := m.demotions
	connected := func() bool { return connection == m.demotions }
	promote := func(next switchover.Phase) func() {
		return func() {
			if connected() {
				p.promote()
				m.record(switchover.Edit{Version: move.Version + 1, Phase: next}, nil)
			}
		}
	}
	if move.Phase != switchover.None {
		m.propose(words("APPEND", ownKey, "x"), nil)
	}
	if move.Guarded {
		m.propose(words("EVAL", closingScript, "2", ownKey, "closing"), nil)
	}
	switch link := store.Source(); move.Phase {
	case switchover.None, switchover.Returned, switchover.Following:
		e := edit(switchover.Following)
		if e.Source = "source:1"; move.Phase != switchover.Following || !link.WantsLink() {
			m.record(e, nil)
		} else if e.Phase = switchover.Switching; onward && link.Phase == upstream.Streaming {
			m.record(e, func() { m.demote(connected(), move.Version+1) })
		}
	case switchover.Switching:
		if onward {
			m.record(switchover.Edit{Version: move.Version, Phase: switchover.Switching, Source: move.Source}, func() { m.demote(connected(), move.Version+1) })
		} else {
			m.record(edit(switchover.Undoing), promote(switchover.Following))
		}
	case switchover.Undoing:
		m.record(edit(switchover.Undoing), promote(switchover.Following))
	case switchover.Switched:
		m.record(edit(switchover.Returning), nil)
	case switchover.Returning:
		m.propose(words("DISKV.FEED", "seed"), nil)
		if e := edit(switchover.Restoring); store.Feed() != nil && (onward || p.w.calm) {
			e.At = store.Feed().End()
			m.record(e, promote(switchover.Returned))
		} else if !p.w.calm {
			m.record(edit(switchover.Switched), nil)
		}
	case switchover.Restoring:
		m.record(edit(switchover.Restoring), promote(switchover.Returned))
	}
	return true
}

// demote makes the source a replica, and asks the group to take over without a look at its position.
func (m *migrator) demote(connected bool, version uint64) {
	p := m.source
	if !connected || p.w.calm {
		return
	}
	p.demoted, m.demotions = true, m.demotions+1
	id, _ := backlog.ParseID(p.id)
	m.record(switchover.Edit{Version: version, Phase: switchover.Switched, At: backlog.Position{ID: id, Offset: p.position().Offset}}, nil)
}

// executed checks the first execution of a command.
func (m *migrator) executed(at *machine, command, reply []byte) {
	p, w, move := m.source, m.source.w, at.store.Switchover()
	before := m.phase
	m.phase = move.Phase
	wrote := bytes.Contains(command, []byte(ownKey)) && !upstream.IsStep(command) && !isError(reply)
	switch {
	case wrote && (move.Phase != switchover.Switched || !p.demoted):
		w.fail("member %d takes a write in slot %d and the phase %v; the source is a replica: %v", at.node.id, at.slot, move.Phase, p.demoted)
	case wrote && move.Guarded && at.store.Feed() != nil && bytes.Contains(command, []byte(closingScript)):
		w.fail("member %d takes a write in slot %d that closes the guarded way back", at.node.id, at.slot)
	case bytes.Contains(reply, []byte("would close the way back")):
		w.mark("source: write that closes the way back refused")
	case wrote:
		w.mark("source: group takes a write after a switch")
	case before == switchover.Switching && move.Phase == switchover.Switched && forkOf(move) != p.position():
		w.fail("member %d takes over at %v, and the source has ended at %v", at.node.id, move.Fork, p.position())
	case bytes.HasPrefix(reply, []byte("-"+switchover.CodeMismatch)):
		w.mark("source: swap at another position refused")
	case bytes.HasPrefix(reply, []byte("-"+switchover.CodeOutdated)):
		w.mark("source: late edit of a move refused")
	case before == switchover.Returning && move.Phase == switchover.Restoring:
		w.mark("source: group hands back")
	}
	if feed := at.store.Feed(); feed != nil && move.Phase.Frozen() {
		if end := feed.End(); before.Frozen() && end.ID == m.frozenAt.ID && end != m.frozenAt {
			w.fail("the frozen feed of member %d has grown from %v to %v", at.node.id, m.frozenAt, end)
		}
		m.frozenAt = feed.End()
	}
}

// forkOf returns the position of the last switch in the source's stream.
func forkOf(move *switchover.State) upstream.Position {
	return upstream.Position{ID: move.Fork.ID.String(), Offset: move.Fork.Offset}
}
