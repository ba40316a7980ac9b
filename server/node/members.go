package node

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/transport"
)

// Members returns the newest known members of the group, with their addresses.
func (n *Node) Members() *paxos.Membership { return n.members.Load() }

// followMembers publishes a new membership, and gives it to the transport. It runs before the
// messages of a round leave, because they may be for the new machine of a place.
func (n *Node) followMembers() {
	m, since := n.replica.Members(), n.replica.Since()
	if m == n.members.Load() && since == n.since {
		return
	}
	n.members.Store(m)
	n.since = since
	var places [paxos.MaxReplicas]transport.Place
	stored := cmp.Or(n.dir.Place(), &datadir.Place{})
	if stored.Number > m.Number { // the log lags, or is lost
		for id, address := range stored.Addresses {
			places[id] = transport.Place{Address: address, Detour: n.opts.Detour(address)}
		}
	} else {
		for id, p := range m.Places {
			places[id] = transport.Place{Address: p.Address, Detour: n.opts.Detour(p.Address), Since: uint32(p.Since)}
		}
	}
	places[n.opts.Index].Since = uint32(max(since, stored.Since))
	n.transport.SetPlaces(places)
}

// notePlace lets the directory keep a changed membership, so that the next start needs no flags.
func (n *Node) notePlace() {
	m := n.members.Load()
	if m == n.noted || m.Number == 0 || n.log == nil {
		return
	}
	n.noted = m
	n.disk.do(func() {
		if err := n.dir.NoteMembers(m, n.opts.Shardmasters); err != nil {
			n.logger.Warn("the next start may need the --peers with which the group formed", "error", err)
		}
	})
}

// AdoptAddress prepares the arrival of a new member. A single node whose options name no address
// that others can dial takes local, at which the request has reached it. The errors are those of
// [replica.Replica.ChangeMembers]. The loop must not call AdoptAddress.
func (n *Node) AdoptAddress(local net.Addr, newcomer string) error {
	m := n.Members()
	own := m.Places[n.opts.Index].Address
	if newcomer == "" || m.All() != paxos.Only(paxos.ReplicaID(n.opts.Index)) {
		return nil
	}
	address, err := config.AddressFor(own, local, newcomer)
	if err != nil || address == own {
		return err
	}
	stopped := n.Do(func(r *replica.Replica) {
		if r.Members().Number == 0 {
			r.SetAddresses([]string{address})
			return
		}
		_, err = r.ChangeMembers(replica.MemberChange{Kind: replica.MoveMember, ID: paxos.ReplicaID(n.opts.Index), Address: address})
	})
	return cmp.Or(stopped, err)
}

// Retired returns a channel that is closed when the member has lost its place in the group. The
// caller then ends its clients and stops the node, and Close returns a [datadir.RetiredError].
func (n *Node) Retired() <-chan struct{} { return n.retired }

func (n *Node) retire(reason string) {
	if n.retirement.CompareAndSwap(nil, &reason) {
		close(n.retired)
	}
}

// refusedAsRetired follows a peer that knows another machine in this place. A member that does not
// vote yet may be that machine, before a notice has told it so.
func (n *Node) refusedAsRetired(_ uint8, fate string, persistent bool) {
	if !persistent && n.dir.Identity().Phase != replica.PhaseMember {
		return
	}
	if fate == "removed" {
		fate += " from its group"
	}
	n.retire(fmt.Sprintf("member %d was %s", n.opts.Index, fate))
}

// overlooked returns advice for an empty member that has reached a running group, if no member dials
// it in return. It then cannot hear them, although they run.
func (n *Node) overlooked() string {
	if n.dir.Cluster() != 0 {
		return ""
	}
	peers := n.Peers()
	reached := slices.IndexFunc(peers, func(p transport.PeerStatus) bool { return p.Connected && p.Cluster != 0 })
	if reached < 0 || slices.ContainsFunc(peers, func(p transport.PeerStatus) bool { return p.Receiving }) {
		return ""
	}
	own := n.opts.OwnAddress()
	advice := fmt.Sprintf("the group runs, but its members do not connect to %s: check that they can reach this address", own)
	if n.opts.Resumed() {
		return advice + "; their logs have the reason"
	}
	return advice + fmt.Sprintf("; if they know member %d at another one, start this machine with --join %s --replace %d instead of --peers and --index",
		n.opts.Index, peers[reached].Address, n.opts.Index)
}

// yieldsFor is the time in which a node that was formed by mistake gives way to members that expect
// another one at its address. They may take that long to load their data after a power cut.
const yieldsFor = 15 * time.Minute

// mistaken ends a node that began empty, and would be a separate store at the address of a member.
// The dialler has proved the secret.
func (n *Node) mistaken(h transport.Hello) {
	if h.Cluster == 0 || !n.beganEmpty || !n.opts.Single() || n.opts.Resumed() || n.opts.Bootstrap {
		return
	}
	expected := fmt.Sprintf("group %d of cluster %v expects its member %d at this address", h.Group, paxos.ClusterID(h.Cluster), h.To)
	switch id := n.dir.Identity(); {
	case id.Phase == replica.PhaseForming:
		n.Fail(misplaced{fmt.Errorf("%s, but data directory %s is empty: mount its disk, or add --join with the address of another member"+
			" to get the data back", expected, n.dir.Path())})
	case id.Alone() && uint64(id.Cluster) != h.Cluster && n.Uptime() < yieldsFor:
		n.retire(expected + ", and this node has formed a separate store instead (is its disk mounted?)")
	}
}
