// Package audience carries the numbers of subscribers into the log.
//
// PUBLISH in a script must return the same number at every member, but subscribers are no part of the
// state. Libraries wait for as many confirmations as it has counted, so a guess makes them hang. The member
// that takes the command therefore stamps it with counts: of all topics if they are few, and otherwise of
// the channels among its arguments. A command that meets another channel is undone with a [Counter.Refusal], and
// its member sends it again with that count. A script that discards the reply of PUBLISH needs none.
package audience

import (
	"encoding/binary"
	"hash/fnv"

	"diskv/internal/wire"
)

// Kind is a kind of topic.
type Kind uint8

// The kinds of topics.
const (
	Channel Kind = iota
	Pattern
	ShardChannel
)

// Topic is a channel or a pattern in a form of bounded size.
type Topic struct {
	Kind Kind
	ID   string // a pattern itself, or the 64-bit FNV-1a hash of a channel
}

// MaxPattern is the length of the longest pattern in bytes.
const MaxPattern = 1024

const hashBytes = 8

// ChannelCountBytes is the size of the count of a channel.
const ChannelCountBytes = 7 + hashBytes

// TopicOf returns the topic of a name.
func TopicOf(kind Kind, name []byte) Topic {
	if kind == Pattern {
		return Topic{kind, string(name)}
	}
	h := fnv.New64a()
	_, _ = h.Write(name) // never fails
	var id [hashBytes]byte
	binary.LittleEndian.PutUint64(id[:], h.Sum64())
	return Topic{kind, string(id[:])}
}

// AppendCount appends the number of a topic's subscribers: kind u8, count u32, length u16, id.
func AppendCount(dst []byte, t Topic, count int64) []byte {
	dst = binary.LittleEndian.AppendUint32(append(dst, byte(t.Kind)), uint32(count))
	return append(binary.LittleEndian.AppendUint16(dst, uint16(len(t.ID))), t.ID...)
}

// ReadCounts calls visit with each count of [AppendCount], and returns an error at a malformed one. The
// id aliases the list.
func ReadCounts(list []byte, visit func(kind Kind, id []byte, count int64)) error {
	r := wire.NewReader(list)
	for r.Len() > 0 && r.Err() == nil {
		kind, count := Kind(r.Uint8()), r.Uint32()
		id := r.Fixed(int(r.Uint16()))
		if kind > ShardChannel || len(id) > MaxPattern || kind != Pattern && len(id) != hashBytes {
			r.Fail(wire.ErrBadValue)
		}
		if r.Err() == nil {
			visit(kind, id, int64(count))
		}
	}
	return r.Close()
}

// Stamp is one byte of [Flags], a seed if it is [Seeded], and a list of counts. A later count of a topic replaces an earlier one.
// The empty stamp knows nothing.
type Stamp []byte

// Flags tell what the absence of a channel from a stamp means.
type Flags uint8

const (
	// Complete stamps have all topics. All others come from a [Builder].
	Complete Flags = 1 << iota
	// OfArguments stamps have all channels with subscribers among the command's arguments, up to
	// [MaxArgument] bytes.
	OfArguments
	// Refusable stamps undo the command at a channel of unknown count. A later write of the client would overtake
	// the next attempt. So none may be under way, unless the store can send it back.
	Refusable
	// LooksAhead stamps are [Refusable], and the refusal also names the channels of the script's next runs. They need feature level 0.6.
	LooksAhead
	// Seeded stamps have the seed of the command's random numbers, so that each attempt draws the same ones. Otherwise only
	// the draws that lead to a refusal would be repeated. They need feature level 0.6.
	Seeded
)

const seedBytes = 8

// MaxArgument is the length of the longest argument that [OfArguments] covers.
const MaxArgument = 256

// Has reports whether a stamp has a flag.
func (s Stamp) Has(f Flags) bool { return len(s) > 0 && Flags(s[0])&f != 0 }

// Valid reports whether a stamp is well-formed, and not empty.
func (s Stamp) Valid() bool {
	return len(s) >= s.headBytes() && Flags(s[0]) < Seeded<<1 && ReadCounts(s.counts(), func(Kind, []byte, int64) {}) == nil
}

func (s Stamp) headBytes() int {
	if s.Has(Seeded) {
		return 1 + seedBytes
	}
	return 1
}

func (s Stamp) counts() []byte { return s[s.headBytes():] }

// Seed returns the seed of a valid stamp, if it has one.
func (s Stamp) Seed() (seed uint64, ok bool) {
	if !s.Has(Seeded) {
		return 0, false
	}
	return binary.LittleEndian.Uint64(s[1:]), true
}

// WithSeed returns a copy of a valid stamp that has a seed.
func (s Stamp) WithSeed(seed uint64) Stamp {
	counts := s.counts()
	head := append(make(Stamp, 0, 1+seedBytes+len(counts)), s[0]|byte(Seeded))
	return append(binary.LittleEndian.AppendUint64(head, seed), counts...)
}
