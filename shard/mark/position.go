package mark

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
)

// Position is a slot in the log of a group, and the reply to DISKV.POSITION.
type Position struct {
	shard.Group // 0: the shardmasters
	Incarnation uint64
	Slot        uint64
	Date        int64 // of the answer, in ms since the Unix epoch, rounded up
	// Digest covers every fact about migrations that the group tells other groups.
	// Commands of clients do not change it.
	Digest uint64
	// Awaiting means that the group may install chunks, which the digest does not cover.
	Awaiting bool
	// Converted means that the group has formed as a plain one, which its history still shows.
	Converted bool `json:",omitempty"`

	groups []Position // of shardmasters: the addresses and incarnations in their table
}

// OfStore returns the position of a sharded group.
func OfStore(s *kv.Store, incarnation uint64) Position {
	h := s.Migration()
	facts := fmt.Appendln(nil, h.Settled, len(h.Incoming) > 0, h.Detached)
	for _, d := range h.Outgoing {
		facts = fmt.Appendln(facts, d.Config, d.To.ID, d.Batches, d.Shards) // a thaw lowers the number of shards
	}
	for _, in := range h.Incoming {
		if floor := s.Shards().Arrival(in).Floor; floor != 0 {
			facts = fmt.Appendln(facts, in.From.ID, floor)
		}
	}
	return Position{
		Group: shard.Group{ID: h.Group}, Incarnation: incarnation, Slot: s.Slot(), Digest: digest(facts), Awaiting: len(h.Incoming) > 0,
		Converted: s.Converted(),
	}
}

// OfMasters returns the position of the shardmasters.
func OfMasters(m *master.Machine, incarnation uint64) Position {
	groups := m.Groups()
	p := Position{Incarnation: incarnation, Slot: m.Slot(), Digest: digest(fmt.Appendln(nil, m.Newest().Num, m.Kept(), groups))}
	for _, g := range groups {
		if !g.Forfeited {
			p.groups = append(p.groups, Position{Group: shard.Group{ID: g.ID, Servers: g.Servers}, Incarnation: g.Incarnation})
		}
	}
	return p
}

func digest(facts []byte) uint64 {
	sum := sha256.Sum256(facts)
	return binary.LittleEndian.Uint64(sum[:])
}

// agrees reports whether the group has told nobody a new fact between two positions.
func (p Position) agrees(q Position) bool {
	return p.ID == q.ID && p.Incarnation == q.Incarnation && p.Digest == q.Digest
}

const positionFields = 6

// Append appends the reply to DISKV.POSITION.
func (p Position) Append(dst []byte) []byte {
	awaiting := uint64(0)
	if p.Awaiting {
		awaiting = 1
	}
	fields := []uint64{uint64(p.ID), p.Incarnation, p.Slot, p.Digest, awaiting, uint64(p.Date)}
	if p.Converted {
		fields = append(fields, 1) // only then, because release 0.1 refuses it
	}
	dst = resp.AppendArray(dst, len(fields)+len(p.groups))
	for _, n := range fields {
		dst = resp.AppendInt(dst, int64(n))
	}
	for _, g := range p.groups {
		dst = resp.AppendArray(dst, 2+len(g.Servers))
		dst = resp.AppendInt(resp.AppendInt(dst, int64(g.ID)), int64(g.Incarnation))
		for _, address := range g.Servers {
			dst = resp.AppendBulkString(dst, address)
		}
	}
	return dst
}

var errMalformed = errors.New("malformed reply to DISKV.POSITION")

// readPosition is the inverse of [Position.Append].
func readPosition(v resp.Value) (Position, error) {
	e := v.Elems
	if len(e) < positionFields {
		return Position{}, errMalformed
	}
	p := Position{Incarnation: uint64(e[1].Int), Slot: uint64(e[2].Int), Digest: uint64(e[3].Int), Awaiting: e[4].Int != 0}
	p.ID, p.Date = shard.GroupID(e[0].Int), e[5].Int
	if p.ID != 0 && len(e) == positionFields+1 && e[positionFields].Kind == resp.KindInt {
		p.Converted = true
		return p, nil
	}
	for _, entry := range e[positionFields:] {
		if len(entry.Elems) < 3 {
			return Position{}, errMalformed
		}
		g := Position{Group: shard.Group{ID: shard.GroupID(entry.Elems[0].Int)}, Incarnation: uint64(entry.Elems[1].Int)}
		for _, address := range entry.Elems[2:] {
			g.Servers = append(g.Servers, string(address.Str))
		}
		p.groups = append(p.groups, g)
	}
	return p, nil
}
