package paxos

import (
	"iter"
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// Quorum returns the smallest majority of n voters.
func Quorum(n int) int { return n/2 + 1 }

// Members is a set of members, with one bit for each ReplicaID.
type Members uint8

// FirstMembers returns the members 0 to n-1, with which a group forms.
func FirstMembers(n int) Members { return 1<<n - 1 }

// Only returns the set of one member.
func Only(id ReplicaID) Members { return 1 << id }

// Has reports whether id is in the set.
func (m Members) Has(id ReplicaID) bool { return m&(1<<id) != 0 }

// With returns the set with id.
func (m Members) With(id ReplicaID) Members { return m | 1<<id }

// Without returns the set without id.
func (m Members) Without(id ReplicaID) Members { return m &^ (1 << id) }

// Size returns the number of members.
func (m Members) Size() int { return bits.OnesCount8(uint8(m)) }

// Span returns the highest id plus one, which is the length of a list by id.
func (m Members) Span() int { return bits.Len8(uint8(m)) }

// Quorum returns the size of the smallest majority of the set.
func (m Members) Quorum() int { return Quorum(m.Size()) }

// Majority reports whether have contains a majority of the set. Its other members do not count.
func (m Members) Majority(have Members) bool { return (m & have).Size() >= m.Quorum() }

// All yields the ids in ascending order.
func (m Members) All() iter.Seq[ReplicaID] {
	return func(yield func(ReplicaID) bool) {
		for rest := m; rest != 0; rest &= rest - 1 {
			if !yield(ReplicaID(bits.TrailingZeros8(uint8(rest)))) {
				return
			}
		}
	}
}

// Where returns the members for which f is true.
func (m Members) Where(f func(id ReplicaID) bool) (some Members) {
	for id := range m.All() {
		if f(id) {
			some = some.With(id)
		}
	}
	return some
}

// reached returns the highest value that a majority of the set has reached. of is indexed by id.
func (m Members) reached(of *[MaxReplicas]uint64) uint64 {
	var values [MaxReplicas]uint64
	n := 0
	for id := range m.All() {
		values[n] = of[id]
		n++
	}
	slices.Sort(values[:n])
	return values[n-Quorum(n)]
}

// String returns the ids, such as "0,2,3".
func (m Members) String() string {
	var ids []string
	for id := range m.All() {
		ids = append(ids, strconv.Itoa(int(id)))
	}
	return strings.Join(ids, ",")
}
