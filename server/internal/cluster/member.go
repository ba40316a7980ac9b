// Package cluster describes a member and its group in the terms of Redis Cluster and Redis Sentinel.
//
// Libraries deduce the topology from a few replies, and choose their whole behaviour by it. If two of these
// replies disagree, a library lists each key three times, or writes to a follower that redirects it. So this
// package alone decides how the member appears: as one server, as a node of a cluster, or as a Sentinel.
package cluster

import (
	"fmt"
	"net"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/state/groupopt"
	"diskv/paxos"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/server/route"
	"diskv/server/transport"
	"diskv/shard"
)

// Member answers the questions about one member's appearance. Any goroutine may use it.
type Member struct {
	opts   *config.Options
	node   *node.Node
	router *route.Router
	// relayed selects the appearance for the client of a proxy, which must see one server whatever the settings are.
	relayed bool
}

// NewMember returns the appearance of the member with a node and its router.
func NewMember(n *node.Node, router *route.Router) *Member {
	return &Member{opts: n.Options(), node: n, router: router}
}

// For returns the appearance for a connection. relay means that it is that of a proxy.
func (m *Member) For(relay bool) *Member {
	if !relay {
		return m
	}
	return &Member{opts: m.opts, node: m.node, router: m.router, relayed: true}
}

func (m *Member) self() paxos.ReplicaID { return paxos.ReplicaID(m.opts.Index) }

func (m *Member) group() shard.GroupID { return shard.GroupID(m.opts.Group) }

// HostPort splits a valid address into host and port as Redis shows them. A unix socket
// has port 0.
func HostPort(address string) (host string, port int) {
	if network, _, err := transport.ParseAddress(address); err != nil || network != "tcp" {
		return address, 0
	}
	host, p, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(p)
	return host, port
}

// nodeID returns a member's id of 40 hex digits, as in Redis Cluster. Tools show the
// first eight digits, so these distinguish members: six for the group and two for the
// member. All members of a sharded cluster compute the same ids.
func (m *Member) nodeID(group shard.GroupID, member int) string {
	return nodeID(m.storeID(), group, member)
}

// storeID returns the part of the ids that distinguishes plain groups from each other.
func (m *Member) storeID() uint64 {
	if m.router.View().Plain() {
		return m.node.Dir().Cluster()
	}
	return 0
}

func nodeID(cluster uint64, group shard.GroupID, member int) string {
	return fmt.Sprintf("%06x%02x%016x%016x", uint64(group)&0xffffff, member, cluster, uint64(group))
}

// ID returns the id of this member.
func (m *Member) ID() string { return m.nodeID(m.group(), m.opts.Index) }

// ShardID returns an id that the members of the group share. It is that of a member which no group has.
func (m *Member) ShardID() string { return m.nodeID(m.group(), 0xff) }

// Clustered reports whether Redis clients should treat the member as part of a cluster. A
// plain group is one server to them, unless its followers redirect.
func (m *Member) Clustered() bool {
	v := m.router.View()
	return !v.Plain() || !v.Forwards && !v.Alone() && !m.relayed
}

// Standalone reports whether the member answers probes as a standalone Redis does. Clients
// deduce the topology from them, and must see one server. Pollers call it, so it must not
// block.
func (m *Member) Standalone() bool {
	return !m.Clustered() && (m.relayed || m.router.View().StandaloneReplies)
}

// HidesCluster reports whether CLUSTER is refused. The primary and the replicas behind a Sentinel are no
// cluster, and StackExchange.Redis takes any server that answers CLUSTER NODES for one.
func (m *Member) HidesCluster() bool {
	return m.Standalone() || m.opts.SentinelListen != "" && !m.Clustered()
}

// Mode returns the server's mode for Redis clients.
func (m *Member) Mode() string {
	if m.Clustered() {
		return "cluster"
	}
	return "standalone"
}

// Databases returns the number of databases.
func (m *Member) Databases() int {
	if !m.router.View().Plain() {
		return 1
	}
	return m.node.Shared().Databases
}

// SentinelName returns the name of the group for Sentinel clients.
func (m *Member) SentinelName() string { return m.node.Shared().Values[groupopt.SentinelName] }

// Links returns the reply of CLUSTER LINKS in RESP3. It lists the connections to the other members
// of the group.
func (m *Member) Links() []byte {
	var links []byte
	n := 0
	for _, p := range m.node.Peers() {
		for _, l := range []struct {
			there     bool
			direction string
			waiting   int
		}{{p.Connected, "to", p.QueuedBytes}, {p.Receiving, "from", 0}} {
			if !l.there {
				continue
			}
			n++
			links = resp.AppendMap(links, 3)
			links = resp.AppendBulkString(links, "direction")
			links = resp.AppendBulkString(links, l.direction)
			links = resp.AppendBulkString(links, "node")
			links = resp.AppendBulkString(links, m.nodeID(m.group(), int(p.Peer)))
			links = resp.AppendBulkString(links, "send-buffer-used")
			links = resp.AppendInt(links, int64(l.waiting))
		}
	}
	return append(resp.AppendArray(nil, n), links...)
}
