package redis

import (
	"net"
	"time"

	"diskv/internal/redis/acl"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/auth"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
	"diskv/server/node"
)

// watchUsers loads the users, settles unconfirmed logins and enforces each edit, until the
// server closes.
func (srv *Server) watchUsers() {
	var enforced *auth.Roster
	for {
		r := srv.users.Roster()
		if r.Loaded && r != enforced {
			enforced = r
			srv.handlers.CloseRevoked()
		}
		added, again := srv.realm.Unsettled(), (<-chan time.Time)(nil)
		pending := srv.realm.SettleLogins()
		if pending || !r.Loaded {
			srv.users.Confirm(nil)
			pending = srv.realm.SettleLogins()
			if pending || !r.Loaded {
				added, again = nil, time.After(auth.Interval)
			}
		}
		select {
		case <-r.Replaced():
		case <-again:
		case <-added:
		case <-srv.pool.Closed():
			return
		}
	}
}

// updateUsers publishes the users of the store, and logs the denials in scripts. It runs on the loop, after the listener.
func (srv *Server) updateUsers(r *replica.Replica) {
	if srv.opts.Shardmaster() {
		return
	}
	inherited, leading := srv.listener.Inherited()
	srv.users.Update(r, inherited, leading)
	store := node.StoreOf(r)
	for _, d := range store.Scripts().TakeDenials() {
		if srv.listener.CaughtUp(store) {
			srv.aclLog.AddScript(d)
		}
	}
}

// Admits reports whether an HTTP request with these credentials may see as much as a command
// shows. An empty name means the default user.
func (srv *Server) Admits(remote net.Addr, name, password, commandName string) bool {
	u := srv.users.Roster().Get(name)
	spec, _ := srv.commands.Lookup([]byte(commandName))
	return srv.realm.ShutsOut(remote) == "" && u.Accepts(acl.Hash(password)) &&
		spec.Check(u, command.Args(commandName), kv.NewMatcher(session.CheckWork)).Reason == acl.Allowed
}

// Trusts reports whether an HTTP request proves the password of a user who may run a command.
// A user without a password accepts any, and so proves nothing.
func (srv *Server) Trusts(name, password string, words ...string) bool {
	r, args := srv.users.Roster(), command.Args(words...)
	u := r.Get(name)
	spec, _ := srv.commands.Find(args)
	return r.Loaded && u.Accepts(acl.Hash(password)) && !u.NoPassword() &&
		spec.Check(u, args, kv.NewMatcher(session.CheckWork)).Reason == acl.Allowed
}
