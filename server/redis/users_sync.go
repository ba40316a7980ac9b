package redis

import (
	"time"

	"diskv/internal/resp"
	"diskv/replica"
)

// awaitRoster waits for a limited time until the roster meets a condition.
func (srv *Server) awaitRoster(limit time.Duration, done func(*roster) bool) bool {
	deadline := time.Now().Add(limit)
	for r := srv.roster(); !done(r); r = srv.roster() {
		select {
		case <-r.replaced:
		case <-time.After(time.Until(deadline)):
			return false
		case <-srv.node.Done():
			return false
		case <-srv.closed:
			return false
		}
	}
	return true
}

// usersPatience is the longest time that a client waits for newer users.
func (srv *Server) usersPatience() time.Duration { return srv.opts.Replica.RequestTimeout / 4 }

func (srv *Server) awaitVersion(version int64) bool {
	return srv.awaitRoster(srv.usersPatience(), func(r *roster) bool { return r.applied.Version >= uint64(version) })
}

// syncUsers waits until a follower has all edits of the users that were acknowledged before
// the call. Without an answer of the leader, the applied users stay in force.
func (srv *Server) syncUsers() {
	if !srv.users.leading.Load() {
		srv.confirmUsers(nil)
	}
}

// confirmUsers is syncUsers for any member, because a leader may be deposed without knowing
// it. It returns false if stop closes before the question. Callers share one question, so that
// strangers cannot flood the leader.
func (srv *Server) confirmUsers(stop <-chan struct{}) bool {
	if srv.opts.Shardmaster() {
		return true
	}
	called := srv.node.Uptime()
	select {
	case srv.users.syncing <- struct{}{}:
		defer func() { <-srv.users.syncing }()
	case <-stop:
		return false
	}
	if srv.users.asked > called {
		return true
	}
	srv.users.asked = srv.node.Uptime()
	if srv.catchUpUsers() {
		srv.users.confirmed.Store(int64(srv.users.asked))
	}
	return true
}

// hasUsersOf reports whether the roster has all edits that were acknowledged before an uptime.
func (srv *Server) hasUsersOf(uptime time.Duration) bool {
	return time.Duration(srv.users.confirmed.Load()) >= uptime
}

// awaitUsers waits until hasUsersOf holds, for as long as a forwarded command waits for a leader.
func (srv *Server) awaitUsers(uptime time.Duration) bool {
	deadline := time.Now().Add(2 * srv.opts.Replica.RequestTimeout)
	for srv.confirmUsers(nil); !srv.hasUsersOf(uptime); srv.confirmUsers(nil) {
		if time.Now().After(deadline) || srv.stopping.Load() {
			return false
		}
		select {
		case <-time.After(usersInterval):
		case <-srv.node.Done():
			return false
		}
	}
	return true
}

// catchUpUsers asks the leader for its users once, and reports whether this member has them.
func (srv *Server) catchUpUsers() bool {
	if srv.users.leading.Load() {
		return srv.router.View().Alone() || srv.opts.ClusterSecret == "" || srv.catchUp(srv.usersPatience())
	}
	if !srv.catchUpWithLeader() {
		return false
	}
	if !srv.roster().loaded {
		_ = srv.node.Do(func(*replica.Replica) { srv.publishUsers(srv.roster().applied, true) })
	}
	return true
}

// catchUpWithLeader waits until a follower has applied the leader's users.
func (srv *Server) catchUpWithLeader() bool {
	if srv.router.View().Serving {
		return srv.catchUp(srv.usersPatience())
	}
	v := srv.router.QueryLeader(srv.usersPatience(), arguments("DISKV.USERS"))
	return v.Kind == resp.KindInt && srv.awaitVersion(v.Int)
}

// usersVersion implements DISKV.USERS.
func usersVersion(c *client, _ [][]byte) {
	if c.isMember() {
		c.showAsMember()
	}
	srv, called := c.server, c.server.node.Uptime()
	if srv.users.leading.Load() {
		srv.confirmUsers(nil)
	}
	if !srv.hasUsersOf(called) {
		c.fail("TRYAGAIN this member does not lead")
		return
	}
	c.out = resp.AppendInt(c.out, int64(srv.roster().applied.Version))
}
