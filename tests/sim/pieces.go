package sim

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica"
)

// In some runs pieces are tiny, so that values of a few hundred bytes go through the log in pieces.
// The usual checks judge these commands, and this file adds two rules:
//
//   - A Whole executes exactly the command of a client, or nothing.
//   - After the faults no member keeps a piece.

// piecePlan has the parameters of a run's large commands.
type piecePlan struct {
	dice  dice
	bytes int     // about the length of a piece; 0: the default, which no command reaches
	share float64 // of the writes, which get a large value
}

// drawPieces gives some runs large commands.
func (w *world) drawPieces() {
	d := newDice(w.seed, 16)
	w.pieces.dice = d
	if d.chance(0.15) || w.light && d.chance(0.2) {
		w.pieces.bytes, w.pieces.share = 16<<d.IntN(3), 0.2*d.Float64()
	}
}

// uploadDelay returns the further time that the migrations to the newest config may take. A leader sends the chunks of a
// config, about 16 KiB, in pieces, and only a few of these in each slot.
func (w *world) uploadDelay() time.Duration {
	if w.moves == nil || w.pieces.bytes == 0 {
		return 0
	}
	newest := w.moves.newest().Num
	settled := newest
	for _, g := range w.stores {
		for _, n := range g.members((*node).runs) {
			settled = min(settled, n.machine().migration.Settled)
		}
	}
	const chunkBytes, slotTime = 16 << 10, 20 * time.Millisecond
	slots := chunkBytes / (replica.WindowPieces * w.pieces.bytes)
	return time.Duration(int(newest-settled+1)*slots) * slotTime
}

// drawPieceBytes returns the option of a member's next process.
func (p *piecePlan) drawPieceBytes() int { return p.bytes + p.dice.IntN(p.bytes+1) }

// enlarge makes the value of a write longer than a window of pieces.
func (p *piecePlan) enlarge(op *operation) {
	pieces := 2*replica.WindowPieces + p.dice.IntN(4*replica.WindowPieces)
	op.arg = strings.Replace(op.arg, ".", "."+strings.Repeat("x", pieces*p.bytes), 1)
}

// uploadOf returns the arrived pieces that a Whole would execute, or nil for another command.
func (m *machine) uploadOf(command []byte) []byte {
	h, _, _ := origin.Cut(command)
	if h.Kind != origin.Whole || m.store == nil {
		return nil
	}
	t := m.store.Origins()
	member := slices.IndexFunc(t[:], func(e origin.Entry) bool { return e.ID == h.Origin })
	if member < 0 {
		return nil
	}
	return bytes.Join(slices.Collect(t.Parts(member)), nil)
}

// joined returns the command that a Whole has executed, or nil.
func (c *checker) joined(m *machine, body, reply []byte, first bool) []byte {
	w := c.w
	switch {
	case len(reply) == 0:
		return nil
	case len(origin.ReadEnding(body).Refusal) > 0:
		w.mark("members: upload refused or given up")
	case incomplete(reply):
		w.mark("members: upload lacks a piece")
	case w.source != nil:
		w.mark("source: step in pieces")
		return m.upload
	case c.migrates(m.upload):
		w.mark("cluster: command of migration in pieces")
		w.remember(m.upload)
		return m.upload
	case proxied(m.upload):
		return m.upload
	default:
		op := c.commandOf(m.upload)
		if op == nil || !op.once && op.verb != verbTransact && !bytes.Equal(m.upload, op.encode(0)) {
			w.fail("member %d joins pieces in slot %d to a command that no client sent: %q", m.node.id, m.slot, m.upload)
		}
		w.mark("command in pieces executed")
		return m.upload
	}
	if first {
		c.refusals++
	}
	return nil
}

func incomplete(reply []byte) bool { return string(reply) == origin.Incomplete }

// between reports whether a member's state has some, but not all pieces of an upload of a sender.
func (n *node) between(sender paxos.ReplicaID) bool {
	if !n.runs() || n.machine().store == nil {
		return false
	}
	p := n.machine().store.Origins().Progress(int(sender))
	return p.Arrived > 0 && p.Arrived < p.Length
}

// markPieces counts the crash of a member in the middle of an upload.
func (n *node) markPieces() {
	switch {
	case n.between(n.id):
		n.w.mark("members: sender crashes between two pieces")
	case n.led && slices.ContainsFunc(n.w.nodes, func(o *node) bool { return n.between(o.id) }):
		n.w.mark("members: leader crashes between two pieces")
	}
}

// awaitNoPieces requires that a group which has recovered drops the pieces of dead senders.
func (w *group) awaitNoPieces() {
	keeps := func(n *node) bool { return !n.runs() || n.machine().store.Origins().Unfinished() > 0 }
	if !w.runUntil(3*maxFinal, func() bool { return !slices.ContainsFunc(w.nodes, keeps) }) {
		w.fail("%v after the group has settled, it still keeps pieces: %s", 3*maxFinal, w.world.state())
	}
}

// faultMeetsPieces sends a large write, and harms its sender or the leader between two pieces.
func (s *scene) faultMeetsPieces() {
	sender, large := s.anyMember(), s.plainPut(s.keyOf(keyRegister))
	s.pieces.enlarge(large)
	ops := append(s.writes(), large)
	if s.dice.chance(0.3) {
		ops = append(ops, s.writes()...)
	}
	p := s.send(sender, ops...)
	if !s.runUntil(2*s.timeout, func() bool { return s.leader.between(sender.id) }) {
		return
	}
	s.loadAll()
	switch patience := 2 * s.leader.opts.RequestTimeout; s.dice.IntN(6) {
	case 0:
		s.restart(sender)
	case 1:
		s.restart(s.leader)
	case 2: // the leader drops the pieces of a sender that is silent for so long
		s.freeze(sender, patience)
		s.sleep(patience)
	case 3: // another member finds the pieces in a snapshot
		s.mute[sender.id], s.deaf[s.followers[0].id] = sender != s.leader, len(s.nodes) > 3
		s.coverBySnapshot()
		s.mute[sender.id], s.deaf[s.followers[0].id] = false, false
		s.restart(s.followers[0])
	case 4:
		s.lowDisks = true
	default:
		s.fault(sudden[s.dice.IntN(len(sudden))])
	}
	s.runUntil(6*s.timeout, func() bool { return p.left == 0 })
}
