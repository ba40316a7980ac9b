package redis

import (
	"slices"
	"time"

	"diskv/kv"
)

// doubt is a login that only this member's copy of the users has admitted. The group may
// have revoked the password, or set its first one, while the member lagged or was cut off.
//
// The connection may examine and configure this member meanwhile, so that an operator can help
// a group without a leader. Nothing reaches the state until a leader has confirmed the users.
// The login then holds like any other, or it ends.
type doubt struct {
	since      time.Duration // uptime at the login
	user, hash string        // the hash is empty without a password
}

// refuted replaces the doubt about a login that the confirmed users do not admit.
var refuted = new(doubt)

const errUnconfirmed = "CLUSTERDOWN no leader has confirmed the login of this connection; the command was not executed"

// doubtLogin records a new login that began at an uptime. A group without a secret has no
// password to revoke, and a shardmaster has a fixed one.
func (c *client) doubtLogin(since time.Duration, hash string) {
	if !c.isMember() && !c.server.opts.Shardmaster() {
		c.doubt.Store(&doubt{since, c.state.user, hash})
	}
}

// settle ends the doubt if the users are confirmed by now. It returns the remaining doubt: nil
// for a valid login. Any goroutine may call it.
func (c *client) settle() *doubt {
	if d := c.doubt.Load(); d != nil && d != refuted && c.server.hasUsersOf(d.since) {
		outcome := refuted
		if c.server.roster().Get(d.user).Accepts(d.hash) {
			outcome = nil
		}
		c.doubt.CompareAndSwap(d, outcome)
	}
	return c.doubt.Load()
}

// doubted reports whether the login still awaits its confirmation. The server then goes on
// asking for the users, also while the client is idle.
func (c *client) doubted() bool {
	d := c.settle()
	if d == nil || d == refuted {
		return false
	}
	signal(c.server.users.doubted)
	return true
}

// confirmAdmission tries once to confirm that a new connection needs no password.
func (c *client) confirmAdmission() {
	if c.doubt.Load() != nil {
		c.server.confirmUsers(nil)
		c.doubted()
	}
}

// confirmLogin settles a doubt before a command, and returns the refusal if that fails. Only a
// command of the state waits for a leader.
func (c *client) confirmLogin(cmd *command) (refusal string) {
	switch {
	case c.doubt.Load() == nil || cmd.Spec == nil || cmd.Spec.Flags&kv.NoAuth != 0:
	case cmd.handler == nil && cmd.refusal == "":
		return c.awaitLogin()
	case c.doubted() && !slices.Contains(unloadedCommands, cmd.Named.Name):
		c.server.confirmUsers(nil)
	}
	return ""
}

// awaitLogin waits until the login is valid, and otherwise returns the refusal. Without a
// leader the connection ends, so that no later command of its pipeline runs.
func (c *client) awaitLogin() (refusal string) {
	if d := c.settle(); d != nil && d != refuted && !c.awaitUsers(d.since) {
		c.finishBatch()
		c.quit = true
		return errUnconfirmed
	}
	if c.settle() == refuted {
		return errNoAuth
	}
	return ""
}

// awaitUsers waits for the users of an uptime as long as a forwarded command waits for a leader.
func (c *client) awaitUsers(uptime time.Duration) bool {
	srv := c.server
	deadline := time.Now().Add(2 * srv.opts.Replica.RequestTimeout)
	for !srv.hasUsersOf(uptime) {
		srv.confirmUsers(nil)
		if srv.hasUsersOf(uptime) || !c.forwards() || time.Now().After(deadline) || srv.stopping.Load() {
			break
		}
		select {
		case <-time.After(usersInterval):
		case <-srv.node.Done():
			return false
		}
	}
	return srv.hasUsersOf(uptime)
}
