package redis

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// waitHandlers implement commands that wait until other members hold a connection's
// writes.
var waitHandlers = []handler{
	{&kv.Spec{Name: "wait", Arity: 3, Flags: kv.InConnection | kv.Blocking, Group: "generic", Since: "3.0.0", Complexity: "O(1)",
		Syntax: "#numreplicas #timeout", Tips: "request_policy:all_shards response_policy:agg_min",
		Summary: "Waits until so many followers have on their disks what the connection has written."}, wait},
	{&kv.Spec{Name: "waitaof", Arity: 4, Flags: kv.InConnection | kv.Blocking, Group: "generic", Since: "7.2.0", Complexity: "O(1)",
		Syntax: "#numlocal #numreplicas #timeout", Tips: "request_policy:all_shards response_policy:agg_min",
		Summary: "Waits until so many members have on their disks what the connection has written."}, waitAOF},
}

// wait implements WAIT numreplicas timeout. Every answered write is already on the
// disks of a majority, so WAIT only confirms further copies.
func wait(c *client, args [][]byte) {
	want, ok := resp.ParseInt(args[1])
	if !ok {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	if timeout, ok := c.parseMillis(args[2]); ok {
		if n, ok := c.awaitFollowers(want, timeout); ok {
			c.out = resp.AppendInt(c.out, n)
		}
	}
}

// waitAOF implements WAITAOF numlocal numreplicas timeout. The leader's disk already
// holds every answered write.
func waitAOF(c *client, args [][]byte) {
	local, ok := resp.ParseInt(args[1])
	if !ok || local < 0 || local > 1 {
		c.fail("ERR value is out of range, must be between 0 and 1")
		return
	}
	want, ok := resp.ParseInt(args[2])
	if !ok || want < 0 {
		c.fail("ERR value is out of range, must be positive")
		return
	}
	if timeout, ok := c.parseMillis(args[3]); ok {
		if n, ok := c.awaitFollowers(want, timeout); ok {
			c.out = resp.AppendArray(c.out, 2)
			c.out = resp.AppendInt(c.out, 1)
			c.out = resp.AppendInt(c.out, n)
		}
	}
}

// awaitFollowers waits until want followers durably hold all writes of this connection,
// or until the timeout. It returns their number. A forwarding follower asks its leader.
// Any other one fails as a replica of Redis does.
func (c *client) awaitFollowers(want int64, timeout time.Duration) (n int64, ok bool) {
	var slot paxos.Slot
	away := remoteCount{server: c.server}
	_ = c.server.node.Do(func(r *replica.Replica) { // followersWith reports the end of the node
		s := r.Status()
		slot = c.written(&s)
		if m := s.Membership; m.At == 0 || s.Commit > m.At { // until then only a majority of the earlier voters has the writes
			away.known = int64(m.Voters.Quorum() - 1)
		}
	})
	c.waitWhile(timeout, func() bool {
		n, ok = c.server.followersWith(slot, want)
		if !ok && c.countsAway() {
			n, ok = away.followers(want), true
		}
		return !ok || n >= want || c.executing // as in Redis, nothing waits in a transaction
	})
	if !ok {
		c.fail("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable" +
			" (which is not the default) writes to replicas are just local and are not propagated.")
	}
	return n, ok
}

// countsAway reports whether a follower answers WAIT, instead of refusing it as release 0.1 does.
func (c *client) countsAway() bool {
	return c.server.member.Standalone() || c.forwards() && c.server.router.View().Level >= release.WaitAtFollowers
}

// written returns a slot that covers all writes of the connection. The slots of
// forwarded writes are unknown, but every later leader has them in its log.
func (c *client) written(s *replica.Status) paxos.Slot {
	if c.wroteAway {
		return max(c.wrote, s.Last, 1)
	}
	return max(c.wrote, 1)
}

// followersWith counts the followers that durably hold everything up to a slot, as far
// as this leader knows. Below want it hastens the others. leading is false on a follower.
func (srv *Server) followersWith(slot paxos.Slot, want int64) (count int64, leading bool) {
	err := srv.node.Do(func(r *replica.Replica) {
		members := r.Status().Members
		leading = len(members) > 0
		for i, m := range members {
			if srv.countsAsFollower(r, i) && m.Match >= slot {
				count++
			}
		}
		if count < want {
			r.Hasten()
		}
	})
	return count, leading && err == nil
}

// countsAsFollower reports whether a member is a voter beside this one.
func (srv *Server) countsAsFollower(r *replica.Replica, member int) bool {
	return r.Members().Voters.Without(srv.self()).Has(paxos.ReplicaID(member))
}

// remoteCount counts at a follower the copies of all writes before a WAIT.
type remoteCount struct {
	server *Server
	slot   int64 // the leader's commit index in its first answer
	known  int64 // at first the followers of a majority, which has every answered write
}

// leaderPatience limits a question of WAIT to the leader, and so its delay beyond the timeout.
const leaderPatience = 250 * time.Millisecond

// followers returns the number of followers that are known to hold the writes. Below want,
// it updates the number from the leader's INFO. Its ROLE may describe the feed or a source instead.
func (r *remoteCount) followers(want int64) int64 {
	if r.known >= want {
		return r.known
	}
	info := resp.InfoFields(r.server.router.QueryLeader(leaderPatience, arguments("INFO", "diskv")).Str)
	if info["consensus_role"] != "leader" {
		return r.known
	}
	commit, _ := resp.ParseInt([]byte(info["slot_commit"]))
	r.slot = cmp.Or(r.slot, commit)
	var count int64
	for id := range paxos.MaxReplicas {
		_, rest, _ := strings.Cut(info[fmt.Sprint("member", id)], ",accepted=")
		accepted, _, _ := strings.Cut(rest, ",")
		votes := strings.Contains(info[fmt.Sprint("place", id)], ",state=voter,") && fmt.Sprint(id) != info["member"]
		if slot, ok := resp.ParseInt([]byte(accepted)); ok && votes && slot >= r.slot {
			count++
		}
	}
	r.known = max(r.known, count)
	return r.known
}

// gone reports whether either side has closed the connection, even if unread bytes
// remain.
func (c *client) gone() bool { return c.raw.HungUp() }

// waitWhile polls done until it returns true, the timeout passes, or the client or the
// node is gone. A timeout of zero means no limit.
func (c *client) waitWhile(timeout time.Duration, done func() bool) {
	const often, seldom = time.Millisecond, 20 * time.Millisecond
	if !c.executing && c.mute == muteNothing && !c.flush() { // the client may be waiting for earlier replies
		c.quit = true
		return
	}
	c.setBlocked(true)
	defer c.setBlocked(false)
	begun, every := time.Now(), often
	for !done() && !c.server.stopping.Load() {
		left := every
		if timeout > 0 {
			if left = min(every, timeout-time.Since(begun)); left <= 0 {
				return
			}
		}
		select {
		case <-time.After(left):
		case <-c.server.node.Done():
			return
		}
		every = min(every+every/4, seldom)
		if every == seldom && c.gone() {
			return
		}
	}
}

// forever replaces a longer timeout. Any uptime or date can be added to it.
const forever = 100 * 365 * 24 * time.Hour

// parseMillis parses a timeout in milliseconds, or answers with an error.
func (c *client) parseMillis(arg []byte) (time.Duration, bool) {
	n, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		c.fail("ERR timeout is not an integer or out of range")
	case n < 0:
		c.fail("ERR timeout is negative")
	case n > math.MaxInt64-time.Now().UnixMilli():
		c.fail("ERR timeout is out of range")
	default:
		return time.Duration(min(n, forever.Milliseconds())) * time.Millisecond, true
	}
	return 0, false
}

// countReplicas renews fewReplicas. It runs on the loop, once a second as in Redis.
func (srv *Server) countReplicas(r *replica.Replica) {
	members := r.Status().Members
	good, lag := int64(0), srv.settings.MaxLag.Load()
	for i, m := range members {
		if srv.countsAsFollower(r, i) && m.Match > 0 && int64(m.Silence/time.Second) <= lag {
			good++
		}
	}
	srv.fewReplicas.Store(len(members) > 0 && lag > 0 && good < srv.settings.MinReplicas.Load())
}
