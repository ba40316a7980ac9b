package redis

import (
	"bytes"
	"strings"
	"time"

	"diskv/internal/verdict"
)

// halt stops the writes of a pipeline after a refusal that invites a retry. go-redis repeats a
// whole pipeline after such a reply, so every write that had run would run twice.
//
// The protocol does not mark the end of a pipeline. A client sends all of it before it reads a
// reply, so the halt lasts until the client falls silent.
type halt struct {
	refusal string // empty: no halt
	since   time.Time
}

const (
	// pipelineGap is the silence that ends a pipeline.
	pipelineGap = 50 * time.Millisecond
	// maxHalt ends the connection of a client that never falls silent.
	maxHalt = time.Second
)

// invitesRetry reports whether a reply is an error after which libraries repeat commands.
func invitesRetry(reply []byte) bool {
	if !isError(reply) {
		return false
	}
	code, _, _ := bytes.Cut(reply[1:], []byte(" "))
	return verdict.InvitesRetry(string(code))
}

// haltIfRetried begins a halt if the reply invites a retry. Members and the Go client repeat
// commands one by one, in sessions. The connection of a member ends instead, unless it refuses all writes already.
func (c *client) haltIfRetried(reply []byte) {
	switch {
	case c.executing || !invitesRetry(reply):
	case c.forwarded && !c.refusing:
		c.endForwarded()
	case c.halt.refusal == "" && !c.forwarded && !c.native:
		c.halt = halt{errorText(reply), time.Now()}
	}
}

// halts reports whether a request gets the refusal of its pipeline. After CLUSTERDOWN that holds
// for reads too, because each batch of them would wait anew for a leader.
func (c *client) halts(req *request) bool {
	return c.halt.refusal != "" && (req.Write || strings.HasPrefix(c.halt.refusal, verdict.ClusterDown))
}

// awaitPipeline reports whether more of a halted pipeline has arrived. Otherwise it ends the halt.
// The client has no whole command left.
func (c *client) awaitPipeline() (more bool) {
	switch {
	case c.halt.refusal == "" || c.quit:
		return false
	case !c.reader.Partial() && !c.input.arrives(pipelineGap):
		c.halt = halt{}
		return false
	}
	c.quit = time.Since(c.halt.since) > maxHalt
	return c.reader.Ready()
}
