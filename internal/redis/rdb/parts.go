package rdb

import (
	"math"
	"slices"

	"diskv/internal/data/stream"
	"diskv/internal/release"
)

// A part ends at one of these limits. They belong to the log format.
const (
	partStrings = 2048 // or entries of a stream
	partBytes   = 256 << 10
)

// DecodeInParts is [Decode] for all encodings, with little memory. It passes the leading elements of a large
// collection to receive, in their order, and returns the remaining ones, of which there may
// be none. A part of a stream has only entries. Two parts may repeat a member or a field. The
// slices of a part are valid only during the call. If receive returns false, the value counts
// as malformed.
//
// Below [release.IdempotentProducers] it drops the producers of a stream, and mends a wrong length only in the
// encoding of Redis 5.
func DecodeInParts(payload []byte, level release.Level, budget Budget, receive func(part Value) bool) (rest Value, err error) {
	return new(Decoder).InParts(payload, level, budget, receive)
}

// Decoder has the memory to decode one small payload after the other. The zero value is ready.
type Decoder struct {
	state   decoding
	strings [32][]byte
}

// InParts is [DecodeInParts]. The slices of its result are valid until the next use of the decoder.
func (d *Decoder) InParts(payload []byte, level release.Level, budget Budget, receive func(part Value) bool) (rest Value, err error) {
	d.state = decoding{budget: budget, elementWork: workInPart, level: level, receive: receive, spare: d.strings[:0]}
	return d.state.decode(payload)
}

// Reset drops all references to the last payload.
func (d *Decoder) Reset() { *d = Decoder{} }

// gather appends a string to the next part.
func (d *decoding) gather(part [][]byte, s []byte) [][]byte {
	d.gathered += len(s)
	return push(part, s)
}

// partIsFull reports whether n strings or entries make a part.
func (d *decoding) partIsFull(n int) bool {
	return d.receive != nil && (n >= partStrings || d.gathered >= partBytes)
}

func (d *decoding) handOver(part Value) {
	d.gathered, d.split = 0, true
	if d.require(!slices.ContainsFunc(part.Scores, math.IsNaN)) {
		d.require(d.receive(part))
	}
}

// add appends a string of a packed encoding, in which scores are strings too. It empties the
// slice when that makes a part. The strings of a stream's node stay together.
func (d *decoding) add(part [][]byte, s []byte) [][]byte {
	if d.kind == KindStream {
		if len(part) == cap(part) && !d.hold(recordBytes/2*len(part)) {
			return part
		}
		return push(part, s)
	}
	part = d.gather(part, s)
	switch halfPair := len(part)%2 != 0 && (d.kind == KindHash || d.kind == KindZSet); {
	case halfPair || !d.partIsFull(len(part)):
		return part
	case d.kind == KindZSet:
		d.handOver(d.scored(part))
	default:
		d.handOver(Value{Kind: d.kind, Strings: part})
	}
	return part[:0]
}

// addEntry is add for an entry of a stream.
func (d *decoding) addEntry(part []stream.Entry, e stream.Entry) []stream.Entry {
	part, d.gathered = push(part, e), d.gathered+len(e.Fields)
	if !d.partIsFull(len(part)) {
		return part
	}
	d.handOver(Value{Kind: KindStream, Stream: &stream.Content{Entries: part}})
	return part[:0]
}

// scoreWork returns the work to parse a score. Only an unusual one needs exact rounding, which
// a decoding in parts takes into account.
func (d *decoding) scoreWork(digits, exponent int) int {
	if d.receive != nil && digits <= 15 && exponent <= 52 {
		return workScore
	}
	return workScore * (digits + exponent)
}
