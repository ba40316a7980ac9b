package proxy

import (
	"hash/fnv"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
)

// A plain message stays out of the log, so no member can tell whether an unanswered one was delivered. The proxy sends it again under its
// old turn, and whoever has got it drops the copy (see [resume.Turn]). Where nobody would know the copy, the reply is UNKNOWNRESULT.

var errMessageUnknown = resp.AppendError(nil, verdict.UnknownResult+" the message may have been published: its member has failed before the reply, "+
	"and the proxy can repeat a message only for 30 s, from feature level 0.8")

// turnOf numbers a new message, and returns the turn of the message.
func (c *Conn) turnOf(cmd *command) resume.Turn {
	if c.turn.Publisher == 0 {
		name := fnv.New64a()
		_, _ = name.Write([]byte(c.token))
		c.turn.Publisher = name.Sum64() | 1
	}
	if cmd.unanswered {
		c.turn.Unanswered.Add(cmd.turn)
	} else {
		c.turn.Number++
		cmd.turn = c.turn.Number
		cmd.numberedAt = c.now
		cmd.repeatable = c.knowsCopies()
	}
	return resume.Turn{Publisher: c.turn.Publisher, Number: cmd.turn, Unanswered: c.turn.Unanswered}
}

// knowsCopies reports whether all members would drop the second copy of a message.
func (c *Conn) knowsCopies() bool {
	who := c.members.find(c.link.address)
	return who != nil && who.level >= release.RecoveredMessages
}

// loseMessage notes that the link of a message has broken before its reply.
func (c *Conn) loseMessage(cmd *command) {
	cmd.risky = false
	cmd.unanswered = true
	if !cmd.repeatable {
		c.giveUpMessage(cmd)
	}
}

// giveUpLateMessages answers the messages whose first copy the subscribers may have forgotten.
func (c *Conn) giveUpLateMessages() {
	for _, cmd := range c.queue[:min(len(c.queue), maxRound)] {
		if cmd.unanswered && cmd.answer == nil && c.now-cmd.numberedAt > resume.RepeatTime {
			c.giveUpMessage(cmd)
		}
	}
}

// giveUpMessage answers a message that is not sent again. The next turns name it, so that it does not arrive behind them.
func (c *Conn) giveUpMessage(cmd *command) {
	cmd.answer = errMessageUnknown
	c.turn.Unanswered.Add(cmd.turn)
	c.counts.Unpublished++
}
