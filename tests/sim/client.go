package sim

import (
	"bytes"
	"slices"
	"time"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
)

// client runs one operation after the other. It follows the redirections of members. It
// retries when that is safe: after a refusal, for a read, and for an operation of a
// session, which the group executes only once.
type client struct {
	w    *world
	at   *group // the group that the client asks
	id   int
	dice dice

	reads   float64       // share of reads among its operations, for every key
	think   time.Duration // mean pause between two operations
	op      *operation    // the current operation
	try     *attempt      // its current attempt
	target  *node
	targets []*node             // the targets in the other groups, by index
	places  map[shard.ID]*group // the last known groups of the shards
	session kv.SessionID
	seq     uint64
	logTime int64 // the newest session time in an answer
	idle    bool
	stays   bool // lets a follower serve it, and does not look for the leader
}

// attempt is one request for an operation.
type attempt struct {
	client *client
	op     *operation
	phase  int
	at     *group
	to     *node
	floor  paxos.Slot  // the highest slot that any member had applied when the request was sent
	ended  bool        // answered or abandoned
	readAt logPosition // of its last execution at a member with caches
}

func (a *attempt) reads() bool { return a.op.phaseReads(a.phase) }

func newClient(w *world, id int) *client {
	at := w.stores[id%len(w.stores)]
	c := &client{
		w: w, at: at, id: id, dice: newDice(w.seed, 200+uint64(id)),
		target: at.nodes[id%len(at.nodes)], think: w.load.think,
		places: make(map[shard.ID]*group),
	}
	for _, g := range w.stores {
		c.targets = append(c.targets, g.nodes[0])
	}
	c.stays = c.dice.chance(0.5)
	if id > 0 && c.dice.chance(0.25) {
		// A client that only reads never waits for a write at an isolated leader. It
		// therefore sees the reads that such a leader still answers.
		c.reads, c.think = 1, w.load.think/2
	}
	return c
}

// run starts the next operation, if there is one.
func (c *client) run() {
	if c.w.hushed {
		c.w.after(c.dice.around(c.think), c.run)
		return
	}
	op := c.w.nextOperation(c)
	if op == nil {
		c.idle = true
		return
	}
	c.begin(op)
}

// begin starts an operation.
func (c *client) begin(op *operation) {
	c.idle = false
	c.op = op
	op.call = c.w.now
	if c.w.moves != nil {
		op.tenure = c.w.moves.tenures[op.shard()].since
		if at := c.places[op.shard()]; at != nil {
			c.turn(at)
		}
	}
	if !c.w.calm && c.dice.chance(c.w.load.roam) {
		c.target = c.at.drawNode(c.dice)
	}
	c.w.trace.note(c.w.now, noteCall, uint64(c.id), hash([]byte(op.key)))
	c.send()
}

// send starts an attempt.
func (c *client) send() {
	w, g := c.w, c.at
	op := c.op
	op.tries++
	a := &attempt{client: c, op: op, phase: op.phase, at: g, to: c.target, floor: g.check.highest}
	c.try = a
	g.printf("client %d: %v, to member %v, attempt %d", c.id, op, c.target, op.tries)
	if w.calm || !c.dice.chance(g.plan.loss/2) {
		w.after(g.net.clientDelay(), func() {
			if !a.to.request(a) {
				w.after(g.net.clientDelay(), func() { c.refused(a) })
			}
		})
	}
	w.after(c.patience(), func() {
		if !a.ended && c.try == a {
			w.mark("client timeout")
			c.noAnswer(a)
		}
	})
}

// patience returns the time limit for an answer. A command of many tiny pieces takes as many syncs.
func (c *client) patience() time.Duration {
	w := c.w
	if !w.calm || w.pieces.bytes == 0 {
		return w.load.timeout
	}
	return w.load.timeout + time.Duration(len(c.op.encode(c.op.phase))/w.pieces.bytes)*c.at.plan.sync
}

// refused handles a refused connection. The member certainly did not execute the request.
func (c *client) refused(a *attempt) {
	if !a.ended {
		a.ended = true
		c.elsewhere()
		c.again()
	}
}

// reset handles the death of a member's process, which loses all its requests.
func (c *client) reset(n *node) {
	if a := c.try; a != nil && a.to == n && !a.ended {
		c.w.after(a.at.net.clientDelay(), func() {
			if !a.ended && c.try == a {
				c.noAnswer(a)
			}
		})
	}
}

// noAnswer ends an attempt with an unknown outcome.
func (c *client) noAnswer(a *attempt) {
	a.ended = true
	c.elsewhere()
	op := a.op
	if a.reads() || op.once {
		op.unsure = op.unsure || !a.reads()
		c.again()
		return
	}
	op.ret = never
	c.finish()
}

// answer is a member's answer to an attempt, with the member's state at that time.
type answer struct {
	outcome replica.Outcome
	data    []byte
	leader  *node // nil: not known
	logTime int64
	applied paxos.Slot

	wrong bool   // the group does not serve the shard, and did not execute the request
	owner *group // the group that serves it according to the member's config, or nil
}

// answer handles a member's answer, which may be late.
func (c *client) answer(a *attempt, r answer) {
	w := c.w
	if a.ended || c.try != a || !w.calm && c.dice.chance(a.at.plan.loss/2) {
		return
	}
	w.trace.note(w.now, noteReturn, uint64(c.id)<<8|uint64(r.outcome), hash(r.data))
	if r.wrong {
		a.ended = true
		c.redirected(a, r.owner)
		return
	}
	c.logTime = max(c.logTime, r.logTime)
	switch r.outcome {
	case replica.Done:
		a.ended = true
		a.at.check.answered(a, r.applied, isError(r.data))
		c.done(a, r.data, r.logTime)
	case replica.NotLeader, replica.NoLeader:
		w.mark("not leader")
		a.ended = true
		if r.leader != nil && r.leader != a.to {
			c.target = r.leader
		} else {
			c.elsewhere()
		}
		c.again()
	case replica.Overloaded:
		w.mark("overloaded")
		a.ended = true
		c.again()
	case replica.Unknown:
		w.mark("unknown outcome")
		c.noAnswer(a)
	}
}

// redirected turns to the group that owns the shard. If that is the same group, the client
// waits until the shard arrives.
func (c *client) redirected(a *attempt, owner *group) {
	id := a.op.shard()
	switch owner {
	case a.at:
		c.w.mark("cluster: client awaits a shard")
	case nil:
		// That group has no config, but another one may.
		c.turn(c.w.stores[(a.at.index+1)%len(c.w.stores)])
	default:
		c.w.mark("cluster: redirected")
		c.places[id] = owner
		c.turn(owner)
	}
	c.again()
}

// turn changes the group that the client asks.
func (c *client) turn(to *group) {
	if to != c.at {
		c.targets[c.at.index], c.target = c.target, c.targets[to.index]
		c.at = to
	}
}

// late sends copies of an answered session operation to any group, long after the answer.
func (c *client) late(op *operation) {
	w := c.w
	for w.moves != nil && op.once && !w.calm && c.dice.chance(w.load.late) {
		w.after(c.dice.around(3*w.load.change), func() {
			at := w.stores[c.dice.IntN(len(w.stores))]
			if owner := w.ownerOf(w.moves.newest(), op.shard()); owner != nil && c.dice.chance(0.7) {
				at = owner
			}
			if leader := at.leader(); leader != nil && !w.calm {
				at.printf("a late copy of %v comes to member %d", op, leader.id)
				leader.request(&attempt{client: c, op: op, phase: op.phase, at: at, to: leader, ended: true})
			}
		})
	}
}

// beginSession starts a new session after a group refused the old one. The old session has
// another group's log time, which is ahead of this group's. The group did not execute the
// operation. The client can repeat it in the new session unless an earlier attempt may have
// succeeded.
func (c *client) beginSession(op *operation, logTime int64) {
	c.w.mark("session refused")
	c.session, c.seq = kv.NewSessionID(logTime, c.dice.Uint64()), 0
	if op.unsure {
		op.ret = never
		c.finish()
		return
	}
	c.seq++
	op.session, op.seq, op.owner = c.session, c.seq, c.w.sessionOwner()
	c.again()
}

// done handles the result of the current operation.
func (c *client) done(a *attempt, data []byte, logTime int64) {
	w, op := c.w, a.op
	w.printf("client %d: %v: %q", c.id, op, data)
	if w.moves != nil && bytes.HasPrefix(data, []byte("-"+kv.CodeSessionInvalid)) ||
		bytes.HasPrefix(data, []byte("-"+kv.CodeSessionExpired)) && w.mostLog(0, w.now)+w.spreadOfStarts() > kv.SessionLifetime {
		c.beginSession(op, logTime)
		return
	}
	if outOfMemory(data) {
		w.mark("out of memory")
		if op.once && op.scripted() {
			c.once(op) // the script has run, so the session keeps its error
		}
		c.sendAfter(c.dice.between(time.Millisecond, max(40*time.Millisecond, c.think)))
		return
	}
	if w.mayOverrun(op, data) {
		op.ret = never
		c.finish()
		return
	}
	if isError(data) {
		w.fail("client %d: %v: %s", c.id, op, bytes.TrimSpace(data))
	}
	if op.verb == verbTransact && op.phase < phaseExec {
		c.onward(op, data)
		return
	}
	op.ret, op.reply = w.now, string(data)
	if op.verb == verbTransact && op.changedNothing() {
		w.mark("transaction failed")
	} else if op.verb == verbTransact {
		w.mark("transaction done")
	}
	switch {
	case op.once && op.unsure:
		w.mark("retry answered")
		fallthrough
	case !op.reads():
		w.mark("write done")
	default:
		w.mark("read done")
	}
	c.finish()
}

// onward starts the next phase of a transaction. Its key may have moved by then.
func (c *client) onward(op *operation, data []byte) {
	v := must(parseReply(data))
	switch {
	case op.phase == phaseWatch:
		op.token = string(v.Str)
	case op.key[0] == keyBank:
		op.seen = balancesOf(v)
	default:
		op.arg = string(v.Str)
	}
	op.phase++
	wait := c.w.load.think / 4
	if c.w.moves != nil && !c.w.calm && c.dice.chance(0.1) {
		wait = 3 * c.w.load.change // the key moves away, and perhaps returns
	}
	c.sendAfter(c.dice.around(wait))
}

// finish ends the current operation and schedules the next one.
func (c *client) finish() {
	op := c.op
	c.op, c.try = nil, nil
	c.late(op)
	if op.then != nil {
		op.then(op)
		return
	}
	c.w.after(c.dice.around(c.think), c.run)
}

// again makes another attempt after a pause.
func (c *client) again() { c.sendAfter(c.dice.between(time.Millisecond, 40*time.Millisecond)) }

func (c *client) sendAfter(pause time.Duration) {
	op := c.op
	c.try = nil
	c.w.after(pause, func() {
		if c.op == op {
			c.send()
		}
	})
}

// elsewhere selects another member.
func (c *client) elsewhere() {
	nodes := c.at.nodes
	c.target = nodes[(slices.Index(nodes, c.target)+1)%len(nodes)]
}

// forgetFormer makes the client ask only present members.
func (c *client) forgetFormer() {
	if c.target.retired {
		c.elsewhere()
	}
	for i, n := range c.targets {
		if n.retired {
			c.targets[i] = n.w.nodes[0]
		}
	}
}

// isError reports whether a reply is an error.
func isError(reply []byte) bool { return len(reply) > 0 && (reply[0] == '-' || reply[0] == '!') }
