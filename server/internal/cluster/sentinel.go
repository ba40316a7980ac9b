package cluster

import (
	"cmp"
	"fmt"
	"time"

	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/route"
)

// ReplicaPriority is the priority of each follower in the terms of Sentinel: any voter may become the leader.
const ReplicaPriority = 100

// Sentinel is this member's knowledge of its group at one moment. Its methods return
// replies in RESP3.
type Sentinel struct {
	member *Member
	view   *route.View
	down   paxos.Members // have failed
	status replica.Status
	// alone hides the followers. With standalone replies they all call themselves master, and the clients
	// of the Sentinel port would take each for a primary with keys of its own.
	alone bool
}

// Sentinel returns the group as the clients of the main port see it, or those of --sentinel-listen.
func (m *Member) Sentinel(ownPort bool) *Sentinel {
	s := &Sentinel{member: m, view: m.router.View(), alone: ownPort && m.Standalone()}
	_ = m.node.Do(func(r *replica.Replica) { s.status = r.Status() })
	for i, health := range m.router.Health(m.group()) {
		if health == route.Failed {
			s.down = s.down.With(paxos.ReplicaID(i))
		}
	}
	return s
}

// Info returns the section Sentinel of INFO.
func (s *Sentinel) Info() string {
	status := "ok"
	if s.view.Move.Primary.Address == "" && (!s.view.Known || s.down.Has(s.view.Leader)) {
		status = "sdown"
	}
	host, port := HostPort(MasterAddr(s.view))
	return fmt.Sprintf("# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\nsentinel_running_scripts:0\r\n"+
		"sentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\nmaster0:name=%s,status=%s,address=%s:%d,slaves=%d,sentinels=%d\r\n",
		s.member.SentinelName(), status, host, port, s.followers().Size(), s.siblings().Size()+1)
}

// MasterAddr returns the address to which clients of Sentinel send their writes.
func MasterAddr(v *route.View) string { return cmp.Or(v.Move.Primary.Address, v.Addr(v.Leader)) }

func (s *Sentinel) quorum() int { return s.view.Members.Voters.Quorum() }

// followers returns the members that appear as replicas. A source has none, because the group may lack its first copy.
func (s *Sentinel) followers() paxos.Members {
	if s.view.Move.Primary.Address != "" || s.alone {
		return 0
	}
	return s.view.Offered().Without(s.view.Leader)
}

// siblings returns the members that appear as the other sentinels.
func (s *Sentinel) siblings() paxos.Members { return s.view.Offered().Without(s.member.self()) }

// MyID answers SENTINEL MYID.
func (s *Sentinel) MyID() []byte { return resp.AppendBulkString(nil, s.member.ID()) }

func (s *Sentinel) idOf(member paxos.ReplicaID) string {
	return s.member.nodeID(s.member.group(), int(member))
}

// CheckQuorum answers SENTINEL CKQUORUM.
func (s *Sentinel) CheckQuorum() []byte {
	usable := (s.view.Members.Voters &^ s.down).Size()
	if usable < s.quorum() {
		return resp.AppendError(nil, fmt.Sprintf("NOQUORUM %d usable Sentinels. An election needs %d members", usable, s.quorum()))
	}
	return resp.AppendSimple(nil, fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

// silence returns the time since this member has heard another one. It stands for the age of Sentinel's last PING.
func (s *Sentinel) silence(member paxos.ReplicaID) time.Duration {
	switch {
	case member == s.member.self():
		return 0
	case int(member) < len(s.status.Disks) && s.status.Disks[member].Heard:
		return s.status.Disks[member].Silence
	}
	return s.member.node.Uptime()
}

// offset returns the last slot of a member. Only that member and the leader know it, and the others return 0.
func (s *Sentinel) offset(member paxos.ReplicaID) paxos.Slot {
	switch {
	case member == s.member.self():
		return s.status.Applied
	case int(member) < len(s.status.Members):
		return s.status.Members[member].Match
	}
	return 0
}

// describe appends the common fields of a member, and more names and values. The order is that of
// Redis Sentinel, because Predis takes fields by their position.
func (s *Sentinel) describe(dst []byte, member paxos.ReplicaID, addr, name, role string, more ...any) []byte {
	flags, silence, failAfter := role, s.silence(member), s.member.router.FailAfter()
	if s.down.Has(member) {
		flags = "s_down," + role + ",disconnected"
	}
	host, port := HostPort(addr)
	fields := []any{"name", name, "ip", host, "port", port, "runid", s.idOf(member), "flags", flags,
		"link-pending-commands", 0, "link-refcount", 1, "last-ping-sent", 0, "last-ok-ping-reply", silence, "last-ping-reply", silence}
	if s.down.Has(member) {
		fields = append(fields, "s-down-time", max(silence-failAfter, 0))
	}
	fields = append(fields, "down-after-milliseconds", failAfter)
	if role == "sentinel" {
		fields = append(fields, "last-hello-message", silence, "voted-leader", "?", "voted-leader-epoch", 0) // it has cast no vote of Sentinel
	} else {
		fields = append(fields, "info-refresh", silence, "role-reported", role, "role-reported-time", s.member.node.Uptime()-s.view.LeaderSince)
	}
	dst = resp.AppendMap(dst, (len(fields)+len(more))/2)
	for _, field := range append(fields, more...) {
		if d, ok := field.(time.Duration); ok {
			field = d.Milliseconds()
		}
		dst = resp.AppendBulkString(dst, fmt.Sprint(field))
	}
	return dst
}

// Master describes the leader. Without one, it describes the last leader as down. A leader that has just failed is not
// down yet, because clients retry a refused connection, but not the lack of a master.
func (s *Sentinel) Master() []byte {
	leader := s.view.Leader
	if !s.view.Known {
		s.down = s.down.With(leader)
	} else {
		s.down = s.down.Without(leader)
	}
	return s.describe(nil, leader, MasterAddr(s.view), s.member.SentinelName(), "master", "config-epoch", s.status.Ballot.Round,
		"num-slaves", s.followers().Size(), "num-other-sentinels", s.siblings().Size(), "quorum", s.quorum(),
		"failover-timeout", s.member.opts.Replica.RequestTimeout, "parallel-syncs", max(s.followers().Size(), 1))
}

// Masters answers SENTINEL MASTERS.
func (s *Sentinel) Masters() []byte { return append(resp.AppendArray(nil, 1), s.Master()...) }

// Replicas answers SENTINEL REPLICAS.
func (s *Sentinel) Replicas() []byte {
	host, port := HostPort(s.view.Addr(s.view.Leader))
	out, link, downFor := resp.AppendArray(nil, s.followers().Size()), "ok", time.Duration(0)
	if !s.view.Known {
		link, downFor = "err", s.silence(s.view.Leader)
	}
	for id := range s.followers().All() {
		addr := s.view.Addr(id)
		out = s.describe(out, id, addr, addr, "slave", "master-link-down-time", downFor, "master-link-status", link, "master-host", host,
			"master-port", port, "slave-priority", ReplicaPriority, "slave-repl-offset", uint64(s.offset(id)), "replica-announced", 1)
	}
	return out
}

// HidesReplicas reports whether the group has followers that the replies do not name.
func (s *Sentinel) HidesReplicas() bool { return s.alone && !s.view.Alone() }

// Address returns the address of a member's main port.
func (s *Sentinel) Address(id paxos.ReplicaID) string { return s.view.Addr(id) }

// Sentinels answers SENTINEL SENTINELS. It omits the members with an empty address.
func (s *Sentinel) Sentinels(address func(paxos.ReplicaID) string) []byte {
	var entries []byte
	count := 0
	for id := range s.siblings().All() {
		if addr := address(id); addr != "" {
			entries = s.describe(entries, id, addr, s.idOf(id), "sentinel")
			count++
		}
	}
	return append(resp.AppendArray(nil, count), entries...)
}
