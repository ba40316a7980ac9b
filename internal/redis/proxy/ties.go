package proxy

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/resp"
)

// While the proxy returns to its first member, or uses a spare one, its links are at different members. Three things would show that:
//
//   - Two members relay their messages independently, so a publisher that moves could overtake itself. It stays until it pauses.
//   - A new link has a new id, so CLIENT UNBLOCK and CLIENT KILL would miss it. A connection that has asked for its id stays.
//   - CLIENT TRACKING can only REDIRECT to a connection of its own member. So it goes to the member of its target.

// relayTime is the time in which a message has reached all members that are well.
const relayTime = time.Second

// ties is what binds a connection to its present link.
type ties struct {
	id           int64         // the reply to CLIENT ID; 0: none
	relayedAfter time.Duration // its last message
}

// noteTies follows each reply.
func (c *Conn) noteTies(cmd *command, reply []byte) {
	if cmd.verb == publish {
		c.link.ties.relayedAfter = c.now + relayTime
	}
	asksID := cmd.name == "client" && len(cmd.args) == 2 && bytes.EqualFold(cmd.args[1], []byte("ID"))
	if asksID {
		c.link.ties.id = max(c.link.ties.id, valueOf(reply).Int)
	}
}

func (c *Conn) isTied() bool { return c.link.ties.id != 0 || c.now < c.link.ties.relayedAfter }

// redirectsTo returns the id behind the REDIRECT of a CLIENT TRACKING, or 0.
func (c *command) redirectsTo() int64 {
	if c.name != "client tracking" {
		return 0
	}
	i := slices.IndexFunc(c.args[:len(c.args)-1], func(arg []byte) bool { return bytes.EqualFold(arg, []byte("REDIRECT")) })
	if i < 0 {
		return 0
	}
	id, _ := resp.ParseInt(c.args[i+1])
	return id
}

// joinTarget begins a link to another member if the last command of the next round needs that, and returns whether it has. It tries
// once for each command.
func (c *Conn) joinTarget(last *command) bool {
	id := last.redirectsTo()
	if id == 0 || last.joined || !c.isPlain() {
		return false
	}
	i := slices.IndexFunc(c.conns, func(other *Conn) bool { return other.link.ties.id == id })
	if i < 0 || c.conns[i].link.address == c.link.address {
		return false
	}
	last.joined = true
	c.leaveByChoice()
	c.link.recheck = c.conns[i].link.address
	c.connect()
	return true
}
