package proxy

import "diskv/internal/redis/relay"

// The operations of a round share a session, and one head gives most of them their numbers ([relay.Run]). Only the last write
// keeps its prefix, which ends the round for the member.
//
// A pop has its own session, which can return its job. The operations behind it share another session than those before it.
// Otherwise their revocation would stop these too, while the pop could still run.

// run is a [relay.Run] of the next round.
type run struct {
	relay.Run
	first *command
}

// numbering gives the commands of one round their numbers.
type numbering struct {
	sessions *sessions
	user     string
	heads    bool // the member knows runs

	shared  *session // that the next operation can share; nil: none yet
	open    run      // of that session
	skipped uint64   // commands since its last operation, each of which has taken a number of the run
	runs    []run    // that have ended
}

// numberRound makes operations of the new writes of a round, and of the reads before its last write. It returns their runs.
func (c *Conn) numberRound(p *plan) []run {
	// The group may have no space for the replies of a whole round, while single sessions still keep their small ones.
	shares := p.sessions > 1 && !c.trouble.lacksSpace
	n := numbering{sessions: &c.sessions, user: c.state.user, heads: c.link.runs}
	for i, r := range p.roles {
		cmd := c.queue[i]
		if cmd.answer != nil {
			continue
		}
		if cmd.session != nil { // it is sent again
			n.endRun()
			continue
		}
		cmd.write = r == write || r == blocks && cmd.traits.Write
		if c.link.unnumbered || !cmd.write && (r != read || i > p.lastWrite) {
			n.skip()
			continue
		}
		cmd.numberedAt = c.now
		if !shares || cmd.traits.IsPlainPop() {
			n.numberAlone(cmd, r == blocks)
		} else {
			n.numberShared(cmd, i < p.lastWrite)
		}
	}
	n.endRun()
	return n.runs
}

// skip passes a command that is no operation.
func (n *numbering) skip() {
	if n.heads {
		n.skipped++
	}
}

// numberAlone makes a command the operation of a session of its own.
func (n *numbering) numberAlone(cmd *command, waits bool) {
	n.endRun()
	cmd.session = n.sessions.take(purpose{user: n.user}, waits)
	cmd.seq = n.sessions.begin(cmd.session)
}

// numberShared makes a command the next operation of the shared session.
func (n *numbering) numberShared(cmd *command, inRun bool) {
	if s := n.shared; s != nil && relay.SameRound(s.seq, s.seq+n.skipped+1) {
		s.seq += n.skipped
	} else {
		n.endRun()
		n.shared = n.sessions.take(purpose{user: n.user, shared: true}, false)
	}
	n.skipped = 0
	cmd.session = n.shared
	cmd.seq = n.sessions.begin(n.shared)
	if !inRun {
		return
	}
	if n.open.first == nil {
		n.open = run{first: cmd, Run: relay.Run{Session: n.shared.id, Seq: cmd.seq}}
	}
	n.open.Commands = int(cmd.seq-n.open.Seq) + 1
}

// endRun lets no further operation share the session. A single command needs no head.
func (n *numbering) endRun() {
	if n.heads && n.open.Commands > 1 {
		n.runs = append(n.runs, n.open)
	}
	n.shared = nil
	n.open = run{}
}
