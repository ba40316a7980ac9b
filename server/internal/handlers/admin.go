package handlers

import (
	"net"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/admin"
)

// adminHandlers run the commands of package admin.
var adminHandlers = func() (all []handler) {
	for _, cmd := range admin.Commands {
		if cmd.Subcommands == nil {
			all = append(all, handler{cmd.Spec, runAdmin(cmd.Run)})
			continue
		}
		var subs []subcommand
		for _, s := range cmd.Subcommands {
			sub := subcommand{name: s.Name, arity: s.Arity, since: s.Since, summary: s.Summary, syntax: s.Syntax, tips: s.Tips, usage: s.Usage, run: runAdmin(s.Run)}
			if sub.run == nil {
				sub.run = noKeys
			}
			subs = append(subs, sub)
		}
		all = append(all, container(cmd.Spec, runAdmin(cmd.Run), subs...)...)
	}
	return all
}()

// adminHandlersNamed returns the handlers of some of these commands, with their subcommands.
func adminHandlersNamed(names ...string) (named []handler) {
	for _, cmd := range admin.Commands {
		if slices.Contains(names, cmd.Spec.Name) {
			first := slices.IndexFunc(adminHandlers, func(h handler) bool { return h.spec == cmd.Spec })
			named = append(named, adminHandlers[first:first+1+len(cmd.Spec.Subcommands)]...)
		}
	}
	return named
}

func runAdmin(run admin.Handler) func(*Client, [][]byte) {
	if run == nil {
		return nil
	}
	return func(c *Client, args [][]byte) {
		run(c.member.Admin, adminConn{c}, args)
		kept := 0
		if c.session.Backup.Running() {
			kept = admin.BackupChunkBytes
		}
		c.replies.KeepBuffer(kept)
	}
}

// adminConn implements [admin.Conn].
type adminConn struct{ c *Client }

func (a adminConn) Reply(resp3 []byte)                            { a.c.replies.Reply(resp3) }
func (a adminConn) ReplyBulk(b []byte)                            { a.c.replies.Bulk(b) }
func (a adminConn) Fail(text string)                              { a.c.replies.Fail(text) }
func (a adminConn) Commands() *kv.Table                           { return a.c.session.Table.Table }
func (a adminConn) DB() uint8                                     { return a.c.session.State.DB }
func (a adminConn) RemoteAddr() net.Addr                          { return a.c.conn.RemoteAddr() }
func (a adminConn) LocalAddr() net.Addr                           { return a.c.conn.LocalAddr() }
func (a adminConn) May(words ...string) bool                      { return a.c.session.May(words...) }
func (a adminConn) Confirm() string                               { return a.c.session.AwaitLogin() }
func (a adminConn) FromMember() bool                              { return a.c.session.ProvedSecret() }
func (a adminConn) FromProxy() bool                               { return a.c.session.Relay }
func (a adminConn) Backup() *admin.Backup                         { return &a.c.session.Backup }
func (a adminConn) Pursue(p kv.Purpose) string                    { return a.c.session.Pursue(p) }
func (a adminConn) Await(timeout time.Duration, done func() bool) { a.c.replies.Await(timeout, done) }
func (a adminConn) AskLeader(p kv.Purpose, args [][]byte) resp.Value {
	return a.c.pipeline.AskLeader(p, args)
}
func (a adminConn) EditUsers(p kv.Purpose, args [][]byte) resp.Value { return editUsers(a.c, p, args) }

func (a adminConn) AwaitWork(timeout time.Duration, done func() bool) {
	a.c.replies.AwaitWork(timeout, done)
}

func (a adminConn) TellRole(replica bool) {
	a.c.session.AskedRole = true
	a.c.conn.TellRole(replica)
}

func (a adminConn) StopMember() {
	a.c.session.StopsMember = true
	a.c.conn.Quit()
}
