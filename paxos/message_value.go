package paxos

import (
	"fmt"

	"diskv/internal/wire"
)

// With these messages a member repairs a value on its disk. They need feature level 0.4.

// ValueRequest asks for a copy of a value.
type ValueRequest struct {
	Key         []byte
	Slot        uint64 // of the key's last change
	Length, Sum uint32
}

// ValueReply answers a ValueRequest. With neither Damaged nor a Value, the sender's state has no such value.
type ValueReply struct {
	ValueRequest
	Applied Slot // the last whole slot in the sender's state; 0 if it offers none, or has the Value from a snapshot
	Damaged bool // the sender cannot read the value either
	Value   []byte
}

const (
	kindValueRequest messageKind = 35
	kindValueReply   messageKind = 36
)

func (ValueRequest) kind() messageKind { return kindValueRequest }
func (ValueReply) kind() messageKind   { return kindValueReply }

// append appends key bytes | slot u64 | length u32 | crc32c u32.
func (m ValueRequest) append(dst []byte) []byte {
	dst = le.AppendUint64(wire.AppendBytes(dst, m.Key), m.Slot)
	return le.AppendUint32(le.AppendUint32(dst, m.Length), m.Sum)
}

func readValueRequest(r *wire.Reader) ValueRequest {
	return ValueRequest{r.Bytes(MaxValueBytes), r.Uint64(), r.Uint32(), r.Uint32()}
}

// append appends request | applied u64 | damaged u8 | value bytes.
func (m ValueReply) append(dst []byte) []byte {
	dst = le.AppendUint64(m.ValueRequest.append(dst), uint64(m.Applied))
	return wire.AppendBytes(wire.AppendBool(dst, m.Damaged), m.Value)
}

func readValueReply(r *wire.Reader) ValueReply {
	m := ValueReply{readValueRequest(r), Slot(r.Uint64()), r.Bool(), r.Bytes(maxChunkBytes)}
	if m.Damaged && len(m.Value) > 0 {
		r.Fail(fmt.Errorf("%w: a damaged value with %d bytes", wire.ErrBadValue, len(m.Value)))
	}
	return m
}
