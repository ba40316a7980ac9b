package image

import (
	"encoding/binary"

	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
)

// A member's own snapshot may have a [keyspace.Stub] in place of a value. The type of such a part has this bit. No chunk
// has one, because the files stay with their member.
const stubMark = 0x40

// Values is the party of a restore that has the value files.
type Values interface {
	// Holds reports whether the image has named the file of a place.
	Holds(cold.Ref) bool
	// Omit returns the test for the items that stay out of the state, or nil.
	Omit() func(keyspace.Item) bool
	keyspace.Spiller
}

func appendStub(dst []byte, it keyspace.Item) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Expiry()))
	dst = wire.AppendBytes(append(dst, byte(it.Kind())|stubMark), it.Key())
	return wire.AppendBytes(dst, it.Stub()[:])
}

// decodeStub turns a part with the mark into one with a stub.
func (p *Part) decodeStub() (ok bool) {
	if len(p.Value) != keyspace.StubBytes {
		return false
	}
	p.Type &^= stubMark
	p.Stub = (*keyspace.Stub)(p.Value)
	p.Value = nil
	return p.Stub.Valid(p.Type)
}

// ColdItem returns the item of a part with a stub.
func (p *Part) ColdItem() keyspace.Item { return keyspace.NewCold(p.Type, p.Key, p.Stub, p.Expiry) }
