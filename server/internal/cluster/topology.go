package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/route"
	"diskv/shard"
)

// Topology describes a config in the terms of Redis Cluster. The leader of a group is
// the master of its shards, and the other members are its replicas.
type Topology struct {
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

	// The member that answers.
	group     shard.GroupID
	index     int
	address   string
	store     uint64 // see Member.storeID
	Clustered bool
}

// Topology describes the newest config that this member has applied, or a group that
// owns every shard.
//
// As in Redis Cluster, a dead leader keeps its shards until another one takes over.
// Some clients never ask again after a reply without an owner.
func (m *Member) Topology() *Topology { return m.topologyWith(m.router.Health) }

// ForLibraries is Topology as a Redis library must see it. The library sends a command on all keys to each master, and learns
// of a new group only from MOVED. So a cluster that forwards, where any member covers all keys, appears as one group.
func (m *Member) ForLibraries() *Topology {
	t := m.Topology()
	if m.router.CoversAllGroups() {
		t.showOneGroup()
	}
	return t
}

// showOneGroup gives all shards to the own group, or to the first one if the config lacks it.
func (t *Topology) showOneGroup() {
	if len(t.config.Groups) == 0 {
		return
	}
	shown, ok := t.config.Group(t.group)
	if !ok {
		shown = t.config.Groups[0]
	}
	t.config = &shard.Config{Num: t.config.Num, Groups: []shard.Group{shown}}
	for id := range t.config.Owner {
		t.config.Owner[id] = shown.ID
	}
}

// Routes is like Topology, and includes the failed members.
func (m *Member) Routes() *Topology {
	return m.topologyWith(func(shard.GroupID) route.GroupHealth { return nil })
}

// topologyWith is like Topology, with another source for the health of members.
func (m *Member) topologyWith(health func(shard.GroupID) route.GroupHealth) *Topology {
	m.router.FindNewLeaders()
	v, own := m.router.View(), m.router.OwnGroup()
	t := &Topology{config: cmp.Or(v.Placed, &shard.Config{}), leaders: make(map[shard.GroupID]int), rosters: make(map[shard.GroupID][]string)}
	t.epoch, t.store, t.Clustered = t.config.Num, m.storeID(), m.Clustered()
	t.group, t.index, t.address = m.group(), m.opts.Index, cmp.Or(m.router.PeerAddr(m.self()), m.router.Addr())
	if v.Sharded() {
		t.config = closeGaps(t.config, own.ID, v.Awaits)
	}
	if v.Plain() {
		t.config.Groups = []shard.Group{own}
		for i := 0; v.HadLeader && i < shard.Count; i++ {
			t.config.Owner[i] = own.ID
		}
		_ = m.node.Do(func(r *replica.Replica) { t.epoch = r.Status().Ballot.Round })
	}
	t.health = map[shard.GroupID]route.GroupHealth{own.ID: health(own.ID)}
	for _, g := range t.config.Groups {
		if g.ID != own.ID {
			t.health[g.ID] = health(g.ID)
		}
		copy(t.roster(g.ID), m.router.Roster(g))
		t.leaders[g.ID] = t.presumedLeader(g.ID, v.Leaders[g.ID])
	}
	if v.HadLeader && v.LeaderAddr != "" {
		t.leaders[own.ID], t.leaderless = int(v.Leader), !v.Known
		t.roster(own.ID)[v.Leader] = v.LeaderAddr // it may just have been removed
	}
	return t
}

// roster returns the addresses of a group's voters by id. Other places are empty.
func (t *Topology) roster(g shard.GroupID) []string {
	if t.rosters[g] == nil {
		t.rosters[g] = make([]string, paxos.MaxReplicas)
	}
	return t.rosters[g]
}

// presumedLeader returns the member with the address of a group's leader. Otherwise it returns the
// first living member, or the first one.
func (t *Topology) presumedLeader(g shard.GroupID, leader string) int {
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
func (t *Topology) members(g shard.GroupID) []int {
	all := []int{t.leaders[g]}
	for i, address := range t.roster(g) {
		if i != all[0] && address != "" && t.health[g].Of(i) != route.Drained {
			all = append(all, i)
		}
	}
	return all
}

// AppendSlots appends the reply of CLUSTER SLOTS. It omits the replicas that cannot serve reads.
func (t *Topology) AppendSlots(dst []byte) []byte {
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
			host, port := HostPort(t.roster(g.ID)[member])
			rows = resp.AppendArray(rows, 4)
			rows = resp.AppendBulkString(rows, host)
			rows = resp.AppendInt(rows, int64(port))
			rows = resp.AppendBulkString(rows, nodeID(t.store, g.ID, member))
			rows = resp.AppendArray(rows, 0)
		}
	}
	return append(resp.AppendArray(dst, count), rows...)
}

// AppendShards appends the reply of CLUSTER SHARDS.
func (t *Topology) AppendShards(dst []byte) []byte {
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
			host, port := HostPort(t.roster(g.ID)[member])
			role, health := "replica", t.health[g.ID].Of(member)
			if member == members[0] {
				role = "master"
			}
			if health == route.Drained { // a leader that has yet to hand over
				health = route.Online
			}
			dst = resp.AppendMap(dst, 7)
			for _, pair := range [][2]string{
				{"id", nodeID(t.store, g.ID, member)}, {"ip", host}, {"endpoint", host}, {"role", role},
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

// Has reports whether CLUSTER NODES contains a member with this id.
func (t *Topology) Has(id string) bool {
	for line := range strings.Lines(t.Nodes()) {
		if strings.HasPrefix(line, id+" ") {
			return true
		}
	}
	return false
}

// Nodes returns the reply of CLUSTER NODES. It always includes this node, even without
// shards.
func (t *Topology) Nodes() string {
	var w strings.Builder
	own, shown := t.group, false
	line := func(g shard.GroupID, member int, address, role, master string, rows []shard.Range) {
		if g == own && member == t.index {
			role, shown = "myself,"+role, true
		}
		link := "connected"
		if t.health[g].Of(member) == route.Failed {
			role, link = role+",fail", "disconnected"
		}
		host, port := HostPort(address)
		fmt.Fprintf(&w, "%s %s:%d@%d %s %s 0 0 %d %s", nodeID(t.store, g, member), host, port, port, role, master, t.epoch, link)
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
			line(g.ID, member, roster[member], "slave", nodeID(t.store, g.ID, members[0]), nil)
		}
	}
	role, master := "master", "-"
	if _, placed := t.config.Group(own); placed { // this member joins, or is drained
		role, master = "slave", nodeID(t.store, own, t.leaders[own])
	}
	if !shown {
		line(own, t.index, t.address, role, master, nil)
	}
	return w.String()
}

// Info returns the reply of CLUSTER INFO. The failure of another group leaves the state ok, as
// in a Redis without cluster-require-full-coverage.
func (t *Topology) Info() string {
	assigned, failed, nodes, size := 0, 0, 0, 0
	rows, stuck := t.rows(), false
	for _, g := range t.config.Groups {
		nodes += len(t.members(g.ID))
		for _, r := range rows[g.ID] {
			shards := int(r.Last-r.First) + 1
			assigned += shards
			leaderless := t.leaderless && g.ID == t.group
			if leaderless || t.health[g.ID].Of(t.leaders[g.ID]) == route.Failed {
				failed += shards
			}
			stuck = stuck || leaderless
		}
		if len(rows[g.ID]) > 0 {
			size++
		}
	}
	state, enabled := "fail", 0
	if t.Clustered {
		enabled = 1
	}
	if assigned == shard.Count && !stuck {
		state = "ok"
	}
	return fmt.Sprintf("cluster_enabled:%d\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\ncluster_current_epoch:%d\r\n",
		enabled, state, assigned, assigned-failed, failed, nodes, size, t.epoch)
}

// rows returns the shards of every group.
func (t *Topology) rows() map[shard.GroupID][]shard.Range {
	out := make(map[shard.GroupID][]shard.Range)
	for r, owner := range t.config.Rows() {
		out[owner] = append(out[owner], r)
	}
	return out
}

// Replicas returns the lines of CLUSTER NODES for the replicas of a master. It reports whether the id is that of one.
func (t *Topology) Replicas(id string) (replicas []string, isMaster bool) {
	for line := range strings.Lines(t.Nodes()) {
		f := strings.Fields(line)
		isMaster = isMaster || f[0] == id && strings.Contains(f[2], "master")
		if f[3] == id {
			replicas = append(replicas, strings.TrimSuffix(line, "\n"))
		}
	}
	return replicas, isMaster
}
