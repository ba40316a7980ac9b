package sim

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// The simulation has no package pipeline, so this file divides the pipeline of an archivist into parts as a member does. A part is
// one query, or writes with the logged reads between them. Package settle decides what follows each part.

// connection is a client's connection with one pipeline.
type connection struct {
	w        *group
	at       *node      // executes the next part
	commands []exchange // without a reply
	stop     settle.Stop
	then     func()
}

// library is the caller of such a connection.
var library = settle.Caller{Kind: settle.Library, Forwards: true}

// runArchivist sends one pipeline after the other, each to a random member.
func (w *group) runArchivist(a *archivist) {
	w.whenDue(a.dice, func() {
		w.connect(w.drawNode(a.dice), a.draw(), func() { w.runArchivist(a) })
	})
}

// connect sends a pipeline to a member, and calls then after its last reply.
func (w *group) connect(n *node, commands []exchange, then func()) {
	c := &connection{w: w, at: n, commands: commands, then: then}
	c.next()
}

func (e exchange) prepare() *kv.Prepared {
	p, _ := kv.Prepare(words(e.words...))
	return &p
}

// next answers the commands that the stop refuses, and begins the next part.
func (c *connection) next() {
	if len(c.commands) == 0 {
		c.then()
		return
	}
	first := c.commands[0].prepare()
	switch refusal := c.stop.Refusal(describe(first), c.w.now); {
	case !c.at.runs():
		c.giveUp(replyNoLeader)
	case refusal != "":
		if refusal == verdict.Unread {
			c.w.mark("members: deletion refused behind a failed read")
		}
		c.answer(resp.AppendError(nil, refusal))
		c.next()
	case !first.Write && !c.w.calm && c.w.archive.dice.chance(readFailures):
		c.answer([]byte(readFailure))
		c.next()
	default:
		c.submit(c.nextPart())
	}
}

// nextPart returns the operations of the first commands.
func (c *connection) nextPart() (part []*operation) {
	for _, e := range c.commands[:c.partLength()] {
		op := c.w.literal(keyRecord, e.words...)
		switch {
		case e.prepare().Write:
		case len(part) == 0:
			op.verb = verbGet
		default:
			op.loggedRead = true
		}
		part = append(part, op)
	}
	return part
}

// partLength returns the number of commands in the next part. A later write exposes each read, so none rides.
func (c *connection) partLength() int {
	const longestCommand = 64 // with its marks
	r := c.at.rep
	if !c.commands[0].prepare().Write || r.Splits(longestCommand) || r.Level() < release.Floor { // the ancient build logs no read
		return 1
	}
	_, lowDisk := c.at.loop.LowDisk()
	length := 0
	for i, e := range c.commands {
		p := e.prepare()
		if c.stop.Refusal(describe(p), c.w.now) != "" || !p.Write && (lowDisk || !p.MayBeLogged()) {
			break
		}
		if p.Write {
			length = i + 1
		}
	}
	return length
}

// submit passes a part to the member, and waits for its outcomes or for the end of the process.
func (c *connection) submit(part []*operation) {
	replies := make([]replica.Reply, len(part))
	p := &pipeline{}
	p.answered = func(r replica.Reply) {
		r.Data = slices.Clone(r.Data)
		replies[slices.Index(p.requests, r.Token.(*request))] = r
	}
	var await func()
	await = func() {
		switch {
		case p.left == 0:
			c.settle(part, replies)
		case p.requests[0].alive():
			p.then = await
			c.w.after(c.w.load.timeout, p.end)
		default:
			c.giveUp(replyUnknown)
		}
	}
	p.then = await
	c.w.sendPipeline(c.at, p, part)
}

// settle takes the steps for a finished part.
func (c *connection) settle(part []*operation, replies []replica.Reply) {
	results, steps := make([]settle.Result, len(part)), make([]settle.Step, len(part))
	for i, op := range part {
		results[i] = settle.Result{Kind: settle.Write, Outcome: outcomeOf(replies[i])}
		if op.reads() || op.loggedRead {
			results[i].Kind = settle.Read
		}
	}
	settle.Settle(library, results, steps)
	for i, step := range steps {
		if part[i].loggedRead {
			c.markLoggedRead(part[i].request, results[i].Outcome, len(replies[i].Data))
		}
		if step.Action == settle.Forward {
			c.forward()
			return
		}
		if step.Action.EndsBatch() {
			break
		}
		c.answer(replyAfter(step, replies[i].Data))
	}
	c.next()
}

func (c *connection) markLoggedRead(q *request, outcome settle.Outcome, size int) {
	switch {
	case outcome == settle.SentBack && q.slot != 0:
		c.w.mark("members: logged read sent back")
	case outcome != settle.Executed || size <= kv.MaxSessionReply:
	case !q.executed:
		c.w.mark("members: large logged read found in a snapshot")
	case !q.at.led:
		c.w.mark("members: large logged read at a follower")
	}
}

// forward takes the rest of the pipeline to the leader.
func (c *connection) forward() {
	c.w.after(c.w.soon(), func() {
		leader := c.w.leader()
		if leader == nil {
			c.giveUp(replyNoLeader)
			return
		}
		c.w.mark("members: archivist forwarded")
		c.at = leader
		c.next()
	})
}

// answer gives the first command its reply.
func (c *connection) answer(reply []byte) {
	first := c.commands[0]
	c.commands = c.commands[1:]
	if isError(reply) {
		c.stop.Note(library, reply, c.w.now)
	}
	if p := first.prepare(); p.OnlyReads() {
		c.stop.NoteRead(p, reply, c.w.now)
	}
	first.check(must(parseReply(reply)))
}

// giveUp ends the connection, with the same error for all commands.
func (c *connection) giveUp(reply string) {
	for len(c.commands) > 0 {
		c.answer([]byte(reply))
	}
	c.then()
}
