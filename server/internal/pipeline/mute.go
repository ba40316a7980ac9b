package pipeline

import (
	"bytes"

	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/replica"
	"diskv/server/internal/command"
)

// mute is the state of CLIENT REPLY. Whether a command gets a reply is decided when the command arrives, and
// travels with its request. So commands with and without replies share their batches.
type mute struct {
	off      bool
	skipNext bool
	skipped  bool // SKIP covers the latest command
	silent   bool // the reply that is being written is not for the client
}

// advance begins the next command.
func (m *mute) advance() {
	m.skipped = m.skipNext
	m.skipNext = false
	m.silent = m.off || m.skipped
}

// drops reports whether the reply that is being written is needed by nobody.
func (w *Replies) drops() bool { return w.mute.silent && !w.capturing }

// endIfMuted closes the connection in place of an error that the client would neither get nor expect. Only the earlier replies
// leave, because a later one would pass for the proof that the command has run. Pollers answer no such error.
func (w *Replies) endIfMuted(reply []byte) {
	if !w.mute.silent || !settle.IsOwnError(reply) || w.conn.Closed() {
		return
	}
	if verdict.AtMaxmemory.HasReply(reply) && w.hasMaxmemory() {
		return
	}
	w.member.Node.Logger().Warn("a command has failed under CLIENT REPLY OFF or SKIP, so its connection was closed",
		"client", w.session.Addr, "error", command.ErrorText(reply))
	w.out.LockWriter()
	w.send()
	w.conn.HangUp()
}

// hasMaxmemory reports whether the group has the setting with which Redis, too, drops muted writes. It waits for the event loop.
func (c *client) hasMaxmemory() bool {
	var maxmemory int64
	err := c.member.Node.Do(func(r *replica.Replica) { _, maxmemory = r.MemoryBounds() })
	return err == nil && maxmemory != 0
}

// Enable turns the replies on or off, from that to the current command on.
func (w *Replies) Enable(on bool) { w.mute = mute{off: !on, silent: !on} }

// SkipNext drops the reply to the next command.
func (w *Replies) SkipNext() { w.mute.skipNext = !w.mute.off }

// Reset turns the replies on. Unlike Enable, it leaves a skipped command without one.
func (w *Replies) Reset() { w.mute = mute{silent: w.mute.skipped} }

// onlyMutes reports whether a command is CLIENT REPLY OFF or SKIP. It has no reply, so it need not wait for earlier ones.
func onlyMutes(cmd *command.Command) bool {
	return cmd.Handler == "client|reply" && (bytes.EqualFold(cmd.Args[2], []byte("OFF")) || bytes.EqualFold(cmd.Args[2], []byte("SKIP")))
}
