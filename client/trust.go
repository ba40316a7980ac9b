package client

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// trust separates the members of the client's cluster from other servers.
//
// The caller's addresses are given, and the first one that names its group defines the
// cluster. All other addresses are advertised: they are valid where the members run, and
// may lead anywhere from the client's machine.
type trust struct {
	given []string // immutable

	mu     sync.Mutex
	anchor *identity         // defines the cluster; nil until a given address has answered
	ids    map[uint64]bool   // cluster ids of all groups of the cluster, also earlier ones
	groups map[uint64]uint64 // the newest cluster id of each group
	// proven has the given addresses that have led to the cluster. The value is false if one
	// leads elsewhere now.
	proven    map[string]bool
	serving   map[string]bool  // given addresses that lead to a member with keys
	places    map[string]place // of advertised addresses
	entrances map[place]string // the given address that last led to a member
	refused   bool             // a server was refused since the last call of takeRefused
}

// standing is the relation of a server to the cluster.
type standing int

const (
	// member may get every command.
	member standing = iota
	// unproven has no cluster id to compare, or the cluster has none. It may get questions
	// about itself.
	unproven
	// unclear has a cluster id that only the other groups can confirm: see [network.leadsBack].
	unclear
)

func newTrust(given []string) *trust {
	t := &trust{given: slices.Clone(given)}
	t.reset()
	return t
}

// reset forgets the cluster. The caller holds mu, or owns t.
func (t *trust) reset() {
	t.anchor = nil
	t.ids = make(map[uint64]bool)
	t.groups = make(map[uint64]uint64)
	t.proven, t.serving = make(map[string]bool), make(map[string]bool)
	t.places, t.entrances = make(map[string]place), make(map[place]string)
}

func (t *trust) isGiven(addr string) bool { return slices.Contains(t.given, addr) }

// plain reports whether the cluster is one plain group.
func (t *trust) plain() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.anchor != nil && t.anchor.service == servicePlain
}

// judge compares a server with the cluster, and records a member. The error wraps
// [ErrOtherCluster].
func (t *trust) judge(addr string, id *identity) (standing, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isGiven(addr) && (t.anchor == nil || t.anchor.nameless()) {
		anchor := *id
		t.anchor = &anchor
		if id.nameless() {
			return unproven, nil
		}
		t.record(addr, id)
		return member, nil
	}
	switch a := t.anchor; {
	case a == nil:
		return unproven, nil
	case t.ids[id.cluster] || t.ids[id.masters]:
		t.record(addr, id)
		return member, nil
	case (id.service == servicePlain) != (a.service == servicePlain),
		id.masters != 0 && a.masters != 0:
		return 0, t.refuse(addr, id.String())
	case id.forming() || a.forming():
		return unproven, nil
	case a.service == servicePlain:
		return 0, t.refuse(addr, id.String())
	}
	return unclear, nil
}

// resembles reports whether an unproven server may get the password: it forms a group like
// the given one, which is forming too.
func (t *trust) resembles(id *identity) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.anchor
	return a != nil && a.forming() && id.forming() && a.service == id.service && a.group == id.group && a.size == id.size
}

// settle records the decision about an unclear server.
func (t *trust) settle(addr string, id *identity, ours bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.anchor == nil || !ours {
		return t.refuse(addr, id.String())
	}
	t.record(addr, id)
	return nil
}

// record adds a member. The caller holds mu.
func (t *trust) record(addr string, id *identity) {
	if id.cluster != 0 {
		t.ids[id.cluster], t.groups[id.group] = true, id.cluster
	}
	if id.masters != 0 {
		t.ids[id.masters], t.anchor.masters = true, id.masters
	}
	if id.service == serviceSharded && t.anchor.service == servicePlain {
		t.anchor.service = serviceSharded // the group has been converted
	}
	if t.isGiven(addr) {
		t.proven[addr] = true
		t.serving[addr] = id.service == servicePlain || id.service == serviceSharded
		maps.DeleteFunc(t.entrances, func(_ place, via string) bool { return via == addr })
		t.entrances[id.place] = addr
	}
}

// refuse returns the error for a server of another cluster. The caller holds mu.
func (t *trust) refuse(addr, what string) error {
	t.refused = true
	if t.proven[addr] {
		t.proven[addr] = false
	}
	if t.anchor == nil {
		return fmt.Errorf("%w: %s", ErrOtherCluster, what)
	}
	return fmt.Errorf("%w: %s, instead of %v", ErrOtherCluster, what, t.anchor)
}

// takeRefused reports whether a server was refused since the last call. The cluster may have new
// ids, which only its known members can confirm.
func (t *trust) takeRefused() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	refused := t.refused
	t.refused = false
	return refused
}

// succeed forgets the cluster if another one has taken over a given address, as a restored
// group does. Call it only when no member answers.
func (t *trust) succeed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, still := range t.proven {
		if !still {
			t.reset()
			return true
		}
	}
	return false
}

// knownGroups returns the cluster id of each known group.
func (t *trust) knownGroups() map[uint64]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.groups)
}

// locate records the places of the addresses in routes.
func (t *trust) locate(ranges []slotRange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range ranges {
		for _, n := range r.named {
			t.places[n.address] = n.place
		}
	}
}

// entrance returns the given address that leads to the member with an advertised address,
// or an empty string.
func (t *trust) entrance(addr string) (via string, at place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, known := t.places[addr]
	if !known || t.isGiven(addr) {
		return "", at
	}
	return t.entrances[at], at
}

// forwarders returns the given addresses that may forward a command for any group.
func (t *trust) forwarders() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.given), func(addr string) bool { return !t.serving[addr] })
}

// advertised returns the address under which the member at addr appears in the routes.
func (t *trust) advertised(addr string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.places[addr]; !known {
		for other, at := range t.places {
			if t.entrances[at] == addr {
				return other
			}
		}
	}
	return addr
}

// closeEntrance stops the use of a given address for a member, until it leads there again.
func (t *trust) closeEntrance(at place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entrances, at)
}
