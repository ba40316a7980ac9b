package paxos

import (
	"fmt"

	"diskv/internal/wire"
)

// Permit names the one member that may give up its data, to make room on its disk. The log decides that, because
// two members that judged alone could both give up theirs, and one intact disk of three cannot readmit anybody.
// Package replica has the conditions under which a leader proposes a permit. The zero value names nobody.
type Permit struct {
	Member ReplicaID
	Slot   Slot // of the entry that has begun it
}

// AppendPermit appends the value of a KindPermit entry: member u8 | slot u64. With slot 0 the entry begins a permit,
// unless there is one. Otherwise it ends that very permit.
func AppendPermit(dst []byte, p Permit) []byte {
	return le.AppendUint64(append(dst, byte(p.Member)), uint64(p.Slot))
}

func readPermit(r *wire.Reader) Permit { return Permit{Member: readReplica(r), Slot: Slot(r.Uint64())} }

// DecodePermit is the inverse of AppendPermit.
func DecodePermit(value []byte) (Permit, error) {
	r := wire.NewReader(value)
	p := readPermit(r)
	if err := r.Close(); err != nil {
		return Permit{}, fmt.Errorf("permit: %w", err)
	}
	return p, nil
}

// Permit returns the permit at the applied slot.
func (c *Core) Permit() Permit { return c.permit }

// applyPermit begins or ends a permit. A leader may adopt the entry behind others than its proposer saw, so it may have no effect.
func (c *Core) applyPermit(e Entry) {
	p, err := DecodePermit(e.Value)
	switch {
	case err != nil:
		c.invariant("slot %d: %v", e.Slot, err) // the decoders of messages and records have checked it
	case p.Slot == 0 && c.permit.Slot == 0:
		c.permit = Permit{Member: p.Member, Slot: e.Slot}
	case p == c.permit:
		c.permit = Permit{}
	}
}
