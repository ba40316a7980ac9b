package handlers

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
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
func wait(c *Client, args [][]byte) {
	want, ok := resp.ParseInt(args[1])
	if !ok {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	if timeout, ok := parseMillis(c, args[2]); ok {
		if n, ok := awaitFollowers(c, want, timeout); ok {
			c.integer(n)
		}
	}
}

// waitAOF implements WAITAOF numlocal numreplicas timeout. The leader's disk already
// holds every answered write.
func waitAOF(c *Client, args [][]byte) {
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
	if timeout, ok := parseMillis(c, args[3]); ok {
		if n, ok := awaitFollowers(c, want, timeout); ok {
			c.array(2)
			c.integer(1)
			c.integer(n)
		}
	}
}

// awaitFollowers waits until want followers durably hold all writes of this connection,
// or until the timeout. It returns their number. A forwarding follower asks its leader.
// Any other one fails as a replica of Redis does.
func awaitFollowers(c *Client, want int64, timeout time.Duration) (n int64, ok bool) {
	var slot paxos.Slot
	away := remoteCount{member: c.member}
	_ = c.member.Node.Do(func(r *replica.Replica) { // followersWith reports the end of the node
		s := r.Status()
		slot = c.replies.Written(&s)
		if m := s.Membership; m.At == 0 || s.Commit > m.At { // until then only a majority of the earlier voters has the writes
			away.known = int64(m.Voters.Quorum() - 1)
		}
	})
	c.replies.Await(timeout, func() bool {
		n, ok = c.member.followersWith(slot, want)
		if !ok && countsAway(c) {
			n, ok = away.followers(want), true
		}
		return !ok || n >= want || c.session.InExec // as in Redis, nothing waits in a transaction
	})
	if ok && n < want && !c.session.InExec && c.conn.Gone() { // the commands behind WAIT may rely on it
		c.conn.Quit()
		return 0, false
	}
	if !ok {
		c.fail("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable" +
			" (which is not the default) writes to replicas are just local and are not propagated.")
	}
	return n, ok
}

// countsAway reports whether a follower answers WAIT, instead of refusing it as a replica of Redis does.
func countsAway(c *Client) bool {
	return c.appearance().Standalone() || c.session.Forwards()
}

// followersWith counts the followers that durably hold everything up to a slot, as far
// as this leader knows. Below want it hastens the others. leading is false on a follower.
func (m *Member) followersWith(slot paxos.Slot, want int64) (count int64, leading bool) {
	err := m.Node.Do(func(r *replica.Replica) {
		members := r.Status().Members
		leading = len(members) > 0
		for i, other := range members {
			if m.countsAsFollower(r, i) && other.Match >= slot {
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
func (m *Member) countsAsFollower(r *replica.Replica, member int) bool {
	return r.Members().Voters.Without(m.self()).Has(paxos.ReplicaID(member))
}

// remoteCount counts at a follower the copies of all writes before a WAIT.
type remoteCount struct {
	member *Member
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
	info := resp.InfoFields(r.member.Router.QueryLeader(leaderPatience, command.Args("INFO", "diskv")).Str)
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

// forever replaces a longer timeout. Any uptime or date can be added to it.
const forever = 100 * 365 * 24 * time.Hour

// parseMillis parses a timeout in milliseconds, or answers with an error.
func parseMillis(c *Client, arg []byte) (time.Duration, bool) {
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
