package proxy

import (
	"hash/fnv"

	"diskv/internal/redis/resume"
)

// A plain message stays out of the log, so no member can tell whether an unanswered one was delivered. It may be lost, but is neither
// doubled nor delivered behind a later one of its connection (see [resume.Turn]).

// nextTurn numbers a message, and returns its turn. That is zero for a member that would not understand it.
func (c *Conn) nextTurn(cmd *command) resume.Turn {
	if c.turn.Publisher == 0 {
		name := fnv.New64a()
		_, _ = name.Write([]byte(c.token))
		c.turn.Publisher = name.Sum64() | 1
	}
	c.turn.Number++
	cmd.turn = c.turn.Number
	if !c.link.following.possible {
		return resume.Turn{}
	}
	return c.turn
}

// giveUpMessage answers a message whose link has broken.
func (c *Conn) giveUpMessage(cmd *command) {
	cmd.risky = false
	cmd.answer = []byte(":0\r\n")
	c.turn.GiveUp(cmd.turn)
	c.counts.Unpublished++
}
