package proxy

// A SELECT has no number, so no later member can tell whether it has succeeded, and a repetition may have another outcome than the one
// that a later write has met. But if it ended the writes of its round, a library that shares one connection among databases would
// pay an fsync for each write. So a SELECT between two writes is vital: the member executes nothing behind its refusal.
//
// Invariants:
//  1. A write that has been executed proves that each SELECT before it in its round has succeeded.
//  2. Such a SELECT gets OK, also if the next member refuses it. The connection then ends, because no link can restore its database.

var replyOK = []byte("+OK\r\n")

// mayBeVital reports whether a command can be a vital SELECT. Its refusal costs the link, which only a plain connection can bear.
// So does a long read before it, which must not happen again and again.
func (c *Conn) mayBeVital(cmd *command) bool {
	return cmd.name == "select" && !c.link.unnumbered && c.isPlain() && !c.readsLong
}

// answerProvenSelect gives the first command its reply if it is such a SELECT, and the next link will restore its database.
func (c *Conn) answerProvenSelect() {
	if cmd := c.queue[0]; cmd.proven && c.link.phase == absent {
		cmd.answer = replyOK
	}
}
