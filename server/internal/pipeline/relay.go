package pipeline

import (
	"bytes"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resume"
	"diskv/kv"
	"diskv/server/internal/command"
)

// This file has the rules for the connection of a proxy; package relay states them. Everything else treats such a
// connection like that of any client, so its operations share slots as the writes of a pipeline do.

// errWaitSpent makes the proxy wait again under a new number. The session would answer each further attempt with its kept null.
const errWaitSpent = "TRYAGAIN the wait has found nothing, and has used up its number"

// beginRun takes a command if it is the head of a relay's run.
func (r *resolver) beginRun(args [][]byte) (isHead bool) {
	if !r.session.Relay {
		return false
	}
	return r.run.Begin(args)
}

// parseSession parses the session of an operation. Most operations have that of the one before.
func (r *resolver) parseSession(text []byte) (kv.SessionID, error) {
	if last := &r.lastSession; last.id.IsValid() && bytes.Equal(text, last.text) {
		return last.id, nil
	}
	id, err := kv.ParseSessionID(text)
	if err == nil {
		r.lastSession = parsedSession{id, append(r.lastSession.text[:0], text...)}
	}
	return id, err
}

type parsedSession struct {
	id   kv.SessionID
	text []byte
}

// cutPrefix removes the prefix of a relay's command, and keeps it until the next command.
func (r *resolver) cutPrefix(args [][]byte) [][]byte {
	if r.session.Relay {
		r.prefix, args = r.run.Cut(args)
		r.resumable = r.resumable || r.prefix.Resumes
		r.session.Subs.Asks = r.prefix.Follows
		r.session.Subs.Cursor, _ = resume.ParseCursor(r.prefix.Cursor) // the proxy finds a gap behind a malformed one
	}
	return args
}

// number makes a prepared command the operation of a prefix, or returns a refusal. A read with a key becomes a
// logged command, so that the group keeps its reply.
func (r *resolver) number(req *command.Request, prefix *relay.Prefix) (refusal string) {
	if prefix == nil || prefix.Seq == 0 {
		return ""
	}
	id, err := r.parseSession(prefix.Session)
	switch {
	case err != nil:
		return "ERR " + err.Error()
	case req.Command.Session.IsValid() || !req.Write && !req.Keyed:
		return "ERR this command cannot be an operation of a session"
	}
	req.Command.Session, req.Command.Seq = id, prefix.Seq
	req.Command.Owner = kv.OwnedByProxy
	if !req.Write && !r.resumable {
		req.Command.Owner = kv.OwnedByUser // the store would hold its reply for a receipt that never comes
	}
	req.Write = true
	return ""
}

// isClustered reports whether the client takes the member for a node of a cluster. That of a proxy sees one server.
func (c *client) isClustered() bool { return c.member.Cluster.Clustered() && !c.seesOneServer() }

// hidesCluster reports whether CLUSTER is refused.
func (c *client) hidesCluster() bool { return c.member.Cluster.HidesCluster() || c.seesOneServer() }

func (c *client) seesOneServer() bool { return c.session.Relay && c.member.Router.View().Plain() }

// endAfterVital ends a relay whose vital command has not succeeded: the proxy takes a later write for the proof that it has.
func (p *Pipeline) endAfterVital() {
	if p.resolver.prefix.Vital {
		p.executor.finishBatch()
		p.conn.Quit()
	}
}

// isOfProxy reports whether a command is one that a proxy sends on its own, or a login with which it or a tool asks for the members.
func (c *client) isOfProxy(cmd *command.Command) bool {
	switch cmd.Named.Name {
	case command.Routes.Name, "diskv.relay", "diskv.revoke":
		return true
	case "diskv.session":
		return c.session.Relay
	case "auth":
		return c.session.Native
	}
	return false
}

// relayEnded reports whether a relay may execute nothing more.
func (c *client) relayEnded() bool { return c.session.Relay && c.conn.Quitting() }

// refuse answers a command with its refusal. A relay ends with a refused MULTI: the proxy has given the following
// commands no numbers, and they would run outside a transaction.
func (p *Pipeline) refuse(cmd *command.Command) {
	p.executor.reject(&cmd.Request, p.session.Abort(cmd))
	if p.session.Relay && cmd.Named != nil && cmd.Named.Name == "multi" && !p.session.Tx.Open {
		p.conn.Quit()
	}
}

// keptForProxy reports whether a session keeps the elements of the pop. Only the proxy may then have them put back,
// because it can still fetch them for its worker.
func (b *blockingCall) keptForProxy() bool {
	return b.session.Relay && b.req.Command.Session.IsValid()
}

// hasOperations reports whether a proxy has numbered one of the requests.
func (b *batch) hasOperations() bool {
	for i := 0; b.session.Relay && i < len(b.reqs); i++ {
		if b.reqs[i].isOfProxy() {
			return true
		}
	}
	return false
}

// continues reports whether the prefix of the present command asks for no more than that of an earlier request: a further
// operation in the middle of the same round, or none.
func (r *resolver) continues(earlier *command.Request) bool {
	p := &r.prefix
	switch {
	case !r.session.Relay:
		return true
	case p.Resumes || p.Vital || p.Follows || p.Fresh || p.Millis != 0 || p.Turn.Publisher != 0:
		return false
	case p.Seq == 0:
		return !earlier.Write
	}
	return earlier.Followed && earlier.Round == r.rounds+1
}
