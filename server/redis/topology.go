package redis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/route"
	"diskv/server/transport"
	"diskv/shard"
)

// topology describes a config in the terms of Redis Cluster. The leader of a group is
// the master of its shards, and the other members are its replicas.
type topology struct {
	config *shard.Config
	// leaders are the known leaders by group. For a group without a known leader, the
	// first living member takes the place and redirects clients.
	leaders map[shard.GroupID]int
	health  map[shard.GroupID]route.GroupHealth
	rosters map[shard.GroupID][]string // see roster
	epoch   uint64
	// leaderless means that the own group has no leader now. leaders then holds the
	// last one.
	leaderless bool
}

// topology describes the newest config that this member has applied, or a group that
// owns every shard.
//
// As in Redis Cluster, a dead leader keeps its shards until another one takes over.
// Some clients never ask again after a reply without an owner.
func (srv *Server) topology() *topology { return srv.topologyWith(srv.router.Health) }

// topologyWith is like topology, with another source for the health of members.
func (srv *Server) topologyWith(health func(shard.GroupID) route.GroupHealth) *topology {
	v, own := srv.router.View(), srv.router.OwnGroup()
	t := &topology{config: cmp.Or(v.Placed, &shard.Config{}), leaders: make(map[shard.GroupID]int), rosters: make(map[shard.GroupID][]string)}
	t.epoch = t.config.Num
	if v.Plain() {
		t.config.Groups = []shard.Group{own}
		for i := 0; v.HadLeader && i < shard.Count; i++ {
			t.config.Owner[i] = own.ID
		}
		_ = srv.node.Do(func(r *replica.Replica) { t.epoch = r.Status().Ballot.Round })
	}
	t.health = map[shard.GroupID]route.GroupHealth{own.ID: health(own.ID)}
	for _, g := range t.config.Groups {
		if g.ID != own.ID {
			t.health[g.ID] = health(g.ID)
		}
		copy(t.roster(g.ID), srv.router.Roster(g))
		t.leaders[g.ID] = t.presumedLeader(g.ID, v.Leaders[g.ID])
	}
	if v.HadLeader && v.LeaderAddr != "" {
		t.leaders[own.ID], t.leaderless = int(v.Leader), !v.Known
		t.roster(own.ID)[v.Leader] = v.LeaderAddr // it may just have been removed
	}
	return t
}

// roster returns the addresses of a group's voters by id. Other places are empty.
func (t *topology) roster(g shard.GroupID) []string {
	if t.rosters[g] == nil {
		t.rosters[g] = make([]string, paxos.MaxReplicas)
	}
	return t.rosters[g]
}

// presumedLeader returns the member with the address of a group's leader. Otherwise it returns the
// first living member, or the first one.
func (t *topology) presumedLeader(g shard.GroupID, leader string) int {
	roster := t.roster(g)
	if i := slices.Index(roster, leader); i >= 0 && leader != "" {
		return i
	}
	for i, address := range roster {
		if address != "" && t.health[g].Of(i) == route.Online {
			return i
		}
	}
	return max(slices.IndexFunc(roster, func(address string) bool { return address != "" }), 0)
}

// members returns the members of a group that clients should know, the leader first.
func (t *topology) members(g shard.GroupID) []int {
	all := []int{t.leaders[g]}
	for i, address := range t.roster(g) {
		if i != all[0] && address != "" && t.health[g].Of(i) != route.Drained {
			all = append(all, i)
		}
	}
	return all
}

// appendSlots appends the reply of CLUSTER SLOTS. It omits the replicas that cannot serve reads.
func (t *topology) appendSlots(dst []byte, srv *Server) []byte {
	var rows []byte
	count := 0
	for r, owner := range t.config.Rows() {
		g, ok := t.config.Group(owner)
		if !ok {
			continue
		}
		count++
		members := slices.DeleteFunc(t.members(g.ID), func(member int) bool {
			return member != t.leaders[g.ID] && t.health[g.ID].Of(member) != route.Online
		})
		rows = resp.AppendArray(rows, 2+len(members))
		rows = resp.AppendInt(rows, int64(r.First))
		rows = resp.AppendInt(rows, int64(r.Last))
		for _, member := range members {
			host, port := hostPort(t.roster(g.ID)[member])
			rows = resp.AppendArray(rows, 4)
			rows = resp.AppendBulkString(rows, host)
			rows = resp.AppendInt(rows, int64(port))
			rows = resp.AppendBulkString(rows, srv.nodeID(g.ID, member))
			rows = resp.AppendArray(rows, 0)
		}
	}
	return append(resp.AppendArray(dst, count), rows...)
}

// appendShards appends the reply of CLUSTER SHARDS.
func (t *topology) appendShards(dst []byte, srv *Server) []byte {
	dst = resp.AppendArray(dst, len(t.config.Groups))
	rows := t.rows()
	for _, g := range t.config.Groups {
		dst = resp.AppendMap(dst, 2)
		dst = resp.AppendBulkString(dst, "slots")
		dst = resp.AppendArray(dst, 2*len(rows[g.ID]))
		for _, r := range rows[g.ID] {
			dst = resp.AppendInt(dst, int64(r.First))
			dst = resp.AppendInt(dst, int64(r.Last))
		}
		dst = resp.AppendBulkString(dst, "nodes")
		members := t.members(g.ID)
		dst = resp.AppendArray(dst, len(members))
		for _, member := range members {
			host, port := hostPort(t.roster(g.ID)[member])
			role, health := "replica", t.health[g.ID].Of(member)
			if member == members[0] {
				role = "master"
			}
			if health == route.Drained { // a leader that has yet to hand over
				health = route.Online
			}
			dst = resp.AppendMap(dst, 7)
			for _, pair := range [][2]string{
				{"id", srv.nodeID(g.ID, member)}, {"ip", host}, {"endpoint", host}, {"role", role},
				{"health", string(health)},
			} {
				dst = resp.AppendBulkString(dst, pair[0])
				dst = resp.AppendBulkString(dst, pair[1])
			}
			dst = resp.AppendBulkString(dst, "port")
			dst = resp.AppendInt(dst, int64(port))
			dst = resp.AppendBulkString(dst, "replication-offset")
			dst = resp.AppendInt(dst, 0)
		}
	}
	return dst
}

// names reports whether CLUSTER NODES contains a member with this id.
func (t *topology) names(srv *Server, id string) bool {
	for line := range strings.Lines(t.nodes(srv)) {
		if strings.HasPrefix(line, id+" ") {
			return true
		}
	}
	return false
}

// nodes returns the reply of CLUSTER NODES. It always includes this node, even without
// shards.
func (t *topology) nodes(srv *Server) string {
	var w strings.Builder
	own, shown := shard.GroupID(srv.opts.Group), false
	line := func(g shard.GroupID, member int, address, role, master string, rows []shard.Range) {
		if g == own && member == srv.opts.Index {
			role, shown = "myself,"+role, true
		}
		link := "connected"
		if t.health[g].Of(member) == route.Failed {
			role, link = role+",fail", "disconnected"
		}
		host, port := hostPort(address)
		fmt.Fprintf(&w, "%s %s:%d@%d %s %s 0 0 %d %s", srv.nodeID(g, member), host, port, port, role, master, t.epoch, link)
		for _, r := range rows {
			w.WriteString(" " + r.String())
		}
		w.WriteByte('\n')
	}
	rows := t.rows()
	for _, g := range t.config.Groups {
		members, roster := t.members(g.ID), t.roster(g.ID)
		line(g.ID, members[0], roster[members[0]], "master", "-", rows[g.ID])
		for _, member := range members[1:] {
			line(g.ID, member, roster[member], "slave", srv.nodeID(g.ID, members[0]), nil)
		}
	}
	role, master := "master", "-"
	if _, placed := t.config.Group(own); placed { // this member joins, or is drained
		role, master = "slave", srv.nodeID(own, t.leaders[own])
	}
	if !shown {
		line(own, srv.opts.Index, cmp.Or(srv.router.PeerAddr(srv.self()), srv.router.Addr()), role, master, nil)
	}
	return w.String()
}

// info returns the reply of CLUSTER INFO. The failure of another group leaves the state ok, as
// in a Redis without cluster-require-full-coverage.
func (t *topology) info(srv *Server) string {
	assigned, failed, nodes, size := 0, 0, 0, 0
	rows, stuck := t.rows(), false
	for _, g := range t.config.Groups {
		nodes += len(t.members(g.ID))
		for _, r := range rows[g.ID] {
			shards := int(r.Last-r.First) + 1
			assigned += shards
			leaderless := t.leaderless && uint64(g.ID) == srv.opts.Group
			if leaderless || t.health[g.ID].Of(t.leaders[g.ID]) == route.Failed {
				failed += shards
			}
			stuck = stuck || leaderless
		}
		if len(rows[g.ID]) > 0 {
			size++
		}
	}
	state := "fail"
	if assigned == shard.Count && !stuck {
		state = "ok"
	}
	return fmt.Sprintf("cluster_enabled:%d\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\ncluster_current_epoch:%d\r\n",
		boolInt(srv.clustered()), state, assigned, assigned-failed, failed, nodes, size, t.epoch)
}

// rows returns the shards of every group.
func (t *topology) rows() map[shard.GroupID][]shard.Range {
	out := make(map[shard.GroupID][]shard.Range)
	for r, owner := range t.config.Rows() {
		out[owner] = append(out[owner], r)
	}
	return out
}

// hostPort splits a valid address into host and port as Redis shows them. A unix socket
// has port 0.
func hostPort(address string) (host string, port int) {
	if network, _, err := transport.ParseAddress(address); err != nil || network != "tcp" {
		return address, 0
	}
	host, p, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(p)
	return host, port
}

// isNative reports whether a command is one of diskv's own. Pollers call it.
func isNative(s *kv.Spec) bool { return s != nil && strings.HasPrefix(s.Name, "diskv.") }

// movedAddress returns an address for MOVED. Redis writes an IPv6 host without brackets. The
// members, tools and Go clients of release 0.1 need them, and their commands reveal them.
func (req *request) movedAddress(address string) string {
	if req.native || !strings.HasPrefix(address, "[") {
		return address
	}
	host, port := hostPort(address)
	return host + ":" + strconv.Itoa(port)
}

// nodeID returns a member's id of 40 hex digits, as in Redis Cluster. Tools show the
// first eight digits, so these distinguish members: six for the group and two for the
// member. All members of a sharded cluster compute the same ids.
func (srv *Server) nodeID(group shard.GroupID, member int) string {
	cluster := uint64(0)
	if srv.plain() {
		cluster = srv.node.Dir().Cluster()
	}
	return fmt.Sprintf("%06x%02x%016x%016x", uint64(group)&0xffffff, member, cluster, uint64(group))
}

func (srv *Server) ownID() string { return srv.nodeID(shard.GroupID(srv.opts.Group), srv.opts.Index) }

// clustered reports whether Redis clients should treat the member as part of a cluster. A
// plain group is one server to them, unless its followers redirect.
func (srv *Server) clustered() bool {
	v := srv.router.View()
	return !v.Plain() || !v.Forwards && !v.Alone()
}
