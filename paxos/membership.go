package paxos

import (
	"fmt"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// Membership names the members of a group after a chosen prefix of its log. The three sets are
// disjoint. A Membership never changes once it is shared.
type Membership struct {
	Number  uint64  // of the last Change; 0: the group is as it formed
	Voters  Members // the members whose votes count
	Joining Members // they catch up, and count after a later Change
	// Leaving are the members that the last Change has removed. They go on voting, because the
	// others may not know yet that the Change is chosen.
	Leaving Members
	At      Slot // of the last Change that altered Voters
	Places  [MaxReplicas]Place
}

// Place describes the machine that has one ReplicaID.
type Place struct {
	Address string
	// Since is the Number of the Change that gave the place to its present machine, or freed it.
	// It is 0 for a member that formed the group.
	Since    uint64
	Priority uint8 // a member with a higher one is preferred as the leader
	Drained  bool  // the member leads only while no other can
	Moved    bool  // its present machine has had another address
}

// The bits of a place's flags.
const (
	flagDrained = 1 << iota
	flagMoved
)

// MaxAddressBytes limits the address of a Place.
const MaxAddressBytes = 512

// All returns the members that have a place.
func (m *Membership) All() Members { return m.Voters | m.Joining | m.Leaving }

// Find returns the member with an address.
func (m *Membership) Find(address string) (id ReplicaID, ok bool) {
	for id := range m.All().All() {
		if m.Places[id].Address == address {
			return id, true
		}
	}
	return 0, false
}

// Next returns a draft of the following membership. The places of the leaving members are free
// in it: once an entry above their removal is chosen, the group needs them no longer.
func (m *Membership) Next() Membership {
	next := *m
	next.Number++
	for id := range m.Leaving.All() {
		next.Free(id)
	}
	return next
}

// Free empties a place of a draft. It must not be the place of a voter.
func (m *Membership) Free(id ReplicaID) {
	m.Joining, m.Leaving = m.Joining.Without(id), m.Leaving.Without(id)
	m.Places[id] = Place{Since: m.Number}
}

// Change is the value of a KindChange entry.
type Change struct {
	Before Members // the voters of the membership that it replaces
	Membership
}

// barrier reports whether the Change alters the voters. A leader proposes nothing above such a
// Change, and its term ends when the Change is chosen.
func (ch *Change) barrier() bool { return ch.Before != ch.Voters }

// ApplyTo returns the membership after the Change. A leader may adopt a Change behind other
// entries than those on which it was proposed. It then has no effect.
func (ch *Change) ApplyTo(m *Membership) *Membership {
	if ch.Number != m.Number+1 || ch.Before != m.Voters {
		return m
	}
	return &ch.Membership
}

// changeVersion is the first byte of an encoded Change, on disk and on the wire.
const changeVersion = 1

// encodeChange returns version u8 | before u8 | membership.
func encodeChange(ch *Change) []byte {
	return appendMembership([]byte{changeVersion, byte(ch.Before)}, &ch.Membership)
}

// DecodeChange decodes the value of a KindChange entry.
func DecodeChange(value []byte) (Change, error) {
	r := wire.NewReader(value)
	if v := r.Uint8(); r.Err() == nil && v != changeVersion {
		return Change{}, release.Unreadable("change of members of version", v, changeVersion)
	}
	ch := Change{Before: readMembers(r), Membership: readMembership(r)}
	if err := r.Close(); err != nil {
		return Change{}, fmt.Errorf("change of members: %w", err)
	}
	return ch, nil
}

// appendMembership appends
//
//	number u64 | voters u8 | joining u8 | leaving u8 | at u64 |
//	7 times: address u32 + bytes, since u64, priority u8, flags u8
func appendMembership(dst []byte, m *Membership) []byte {
	dst = append(le.AppendUint64(dst, m.Number), byte(m.Voters), byte(m.Joining), byte(m.Leaving))
	dst = le.AppendUint64(dst, uint64(m.At))
	for _, p := range m.Places {
		dst = le.AppendUint64(wire.AppendBytes(dst, []byte(p.Address)), p.Since)
		var flags uint8
		if p.Drained {
			flags |= flagDrained
		}
		if p.Moved {
			flags |= flagMoved
		}
		dst = append(dst, p.Priority, flags)
	}
	return dst
}

func readMembership(r *wire.Reader) Membership {
	m := Membership{Number: r.Uint64(), Voters: readMembers(r), Joining: readMembers(r), Leaving: readMembers(r), At: Slot(r.Uint64())}
	for i := range m.Places {
		p := Place{Address: string(r.Bytes(MaxAddressBytes)), Since: r.Uint64(), Priority: r.Uint8()}
		flags := r.Uint8()
		if flags > flagDrained|flagMoved {
			r.Fail(fmt.Errorf("%w: flags %#x of place %d", wire.ErrBadValue, flags, i))
		}
		p.Drained, p.Moved = flags&flagDrained != 0, flags&flagMoved != 0
		m.Places[i] = p
	}
	if err := m.valid(); r.Err() == nil && err != nil {
		r.Fail(fmt.Errorf("%w: %w", wire.ErrBadValue, err))
	}
	return m
}

func readMembers(r *wire.Reader) Members {
	m := Members(r.Uint8())
	if m.Span() > MaxReplicas {
		r.Fail(fmt.Errorf("%w: members %v, the highest is %d", wire.ErrBadValue, m, MaxReplicas-1))
	}
	return m
}

// valid returns an error if no Change can have m as its result.
func (m *Membership) valid() error {
	if m.Number == 0 || m.Voters == 0 || m.All().Span() > MaxReplicas || m.Voters.Size()+m.Joining.Size()+m.Leaving.Size() != m.All().Size() {
		return fmt.Errorf("membership %d with the voters {%v}, joining {%v} and leaving {%v}", m.Number, m.Voters, m.Joining, m.Leaving)
	}
	for id, p := range m.Places {
		if len(p.Address) > MaxAddressBytes {
			return fmt.Errorf("the address of member %d has %d bytes, at most %d", id, len(p.Address), MaxAddressBytes)
		}
	}
	return nil
}
