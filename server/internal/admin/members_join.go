package admin

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
)

// checkAddress returns an error unless members can dial an address.
func checkAddress(address string) error {
	if err := shard.CheckAddress(address); err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	switch {
	case strings.HasPrefix(address, "unix:"):
	case err != nil && !hostName.MatchString(host):
		return fmt.Errorf("address %q: give a name or an IP address, without a scheme or a login", address)
	case ip.IsUnspecified() || ip.IsMulticast():
		return fmt.Errorf("address %s names no single machine: give the one at which the other members reach it", address)
	}
	return nil
}

// locality reports whether an address is valid only on its own machine. A name may lead anywhere.
func locality(address string) (local, known bool) {
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback(), true
	}
	return true, host == "localhost"
}

// checkNewcomer refuses a new address that belongs to another group, or does not fit the others.
func (s *Service) checkNewcomer(m *paxos.Membership, o *order) error {
	if _, has := m.Find(o.Address); o.Address == "" || o.Kind == replica.RemoveMember || has {
		return nil
	}
	if slices.Contains(s.Router.OtherGroups(), o.Address) || !s.opts.Shardmaster() && slices.Contains(s.Router.Shardmasters(), o.Address) {
		return fmt.Errorf("%s belongs to another group of this cluster: give the member an address of its own", o.Address)
	}
	return checkReach(m, o.MemberChange)
}

// checkReach refuses an address whose machine could not talk to a member.
func checkReach(m *paxos.Membership, o replica.MemberChange) error {
	local, known := locality(o.Address)
	if !known || o.Kind == replica.MoveMember { // a move is the way out
		return nil
	}
	for id := range m.Voters.All() {
		address := m.Places[id].Address
		switch otherLocal, otherKnown := locality(address); {
		case !otherKnown || otherLocal == local || o.Kind == replica.ReplaceMember && id == o.ID:
		case local:
			return fmt.Errorf("%s is a loopback address, and member %d is at %s: give the address at which other machines reach the new member", o.Address, id, address)
		default:
			return fmt.Errorf("member %d has the loopback address %s, which %s cannot reach: let it listen on another one, and run diskvctl member move %d ADDRESS",
				id, address, o.Address, id)
		}
	}
	return nil
}

// prepareAlone readies a single node for its first change, which makes its address known to others.
func (s *Service) prepareAlone(c Conn, o *order) error {
	switch {
	case !s.Router.View().Alone():
		return nil
	case o.Kind == replica.SetPriority:
		return errors.New("a single member always leads, so it needs no priority: add another member first")
	case o.Address == "" || o.Kind == replica.RemoveMember:
		return nil
	case !s.opts.Joinable():
		return errors.New("this single node has no cluster secret, so no member can join it: restart it with --cluster-secret-file, and give the same file to the others")
	case o.Kind == replica.MoveMember:
		return nil
	}
	return s.Node.AdoptAddress(c.LocalAddr(), o.Address)
}

// join implements DISKV.MEMBERS JOIN.
func (s *Service) join(c Conn, args [][]byte) {
	if s.opts.Joinable() && s.opts.ClusterSecret != "" && !c.FromMember() {
		c.Fail("NOPERM only diskvd --join with the cluster secret may send this command: see diskvctl member add")
		return
	}
	s.changeMembers(c, args)
}

// admit returns the place of a starting member. An address that has a place keeps it, because the
// flags of the first start stay in a unit file.
func (s *Service) admit(r *replica.Replica, o *order) (resp.Value, error) {
	m := r.Members()
	id, has := m.Find(o.Address)
	if !has || m.Leaving.Has(id) {
		if o.reserved {
			return resp.Value{}, fmt.Errorf("%w: the group has no place for this member: diskvctl member add %s makes one", replica.ErrPending, o.Address)
		}
		err := s.checkNewcomer(m, o)
		if err == nil && o.Kind == replica.ReplaceMember && m.All().Has(o.ID) {
			err = s.checkGone(r, o.ID)
		}
		if err == nil {
			id, err = r.ChangeMembers(o.MemberChange)
		}
		if err != nil {
			return resp.Value{}, err
		}
	}
	return textsValue(append(s.groupFacts(r), "index", fmt.Sprint(id), "since", fmt.Sprint(m.Places[id].Since))), nil
}

// goneAfter is the silence of a connected member after which a starting one may take its place.
const goneAfter = 2 * time.Second

// checkGone returns nil if the machine of a member no longer answers. A machine that has just died
// was heard a moment ago, so only a message well after the first request proves that it runs.
func (s *Service) checkGone(r *replica.Replica, id paxos.ReplicaID) error {
	connected := false
	for _, p := range s.Node.Peers() {
		connected = connected || p.Peer == uint8(id) && p.Receiving
	}
	disk, address := r.Status().Disks[id], r.Members().Places[id].Address
	since := &s.claimed[id]
	if time.Since(*since) > 2*goneAfter {
		*since = time.Now()
	}
	switch {
	case int(id) == s.opts.Index || connected && disk.Heard && disk.Silence < min(goneAfter/4, time.Since(*since)-goneAfter/4):
		*since = time.Time{}
		return fmt.Errorf("member %d still runs at %s: stop it first, or join without --replace and run diskvctl member remove %d", id, address, id)
	case connected && disk.Silence < goneAfter:
		return fmt.Errorf("%w: member %d at %s has answered a moment ago", replica.ErrPending, id, address)
	}
	return nil
}

// describeGroup implements DISKV.MEMBERS DESCRIBE.
func (s *Service) describeGroup(c Conn, _ [][]byte) {
	var facts []string
	formed := false
	err := s.Node.Do(func(r *replica.Replica) { facts, formed = s.groupFacts(r), r.Identity().Cluster != 0 })
	st, stopped := s.Node.Status()
	switch {
	case err != nil || stopped != nil:
		c.Fail(errStopped)
	case !formed:
		c.Fail("TRYAGAIN " + s.Router.View().Why)
	default:
		replyValue(c, textsValue(append(facts, s.demandFacts(&st)...)))
	}
}

// groupFacts returns the names and values from which a new member makes its options. Size and
// service are those with which the group formed.
func (s *Service) groupFacts(r *replica.Replica) []string {
	id, m := r.Identity(), r.Members()
	addresses := make([]string, m.All().Span())
	for member := range m.All().All() {
		addresses[member] = m.Places[member].Address
	}
	var masters []string
	if id.Service == paxos.ServiceSharded {
		masters = s.Router.Shardmasters()
	}
	return []string{
		"cluster", id.Cluster.String(), "group", fmt.Sprint(s.opts.Group), "service", id.Service.String(), "size", fmt.Sprint(id.Size),
		"shardmasters", strings.Join(masters, ","), "number", fmt.Sprint(m.Number), "addresses", strings.Join(addresses, ","),
	}
}

func textsValue(texts []string) resp.Value {
	v := resp.Value{Kind: resp.KindArray}
	for _, text := range texts {
		v.Elems = append(v.Elems, textValue(text))
	}
	return v
}
