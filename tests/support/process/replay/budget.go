package replay

import (
	"math/rand/v2"
	"slices"
	"sync"
)

// budget tracks the healthy members of a group: those that have recovered from their last
// fault. At most a minority may be faulty at once, or else all members together. Only the
// goroutine of a fault controls the processes of its members.
type budget struct {
	size   int
	mu     sync.Mutex
	faulty []int
}

// healthy returns the healthy members. They stay healthy until the next call of take.
func (b *budget) healthy() (members []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for m := range b.size {
		if !slices.Contains(b.faulty, m) {
			members = append(members, m)
		}
	}
	return members
}

// take selects healthy members for a fault, or returns nil if the fault must wait. Only one
// goroutine may call it.
func (b *budget) take(f Fault, leads func(member int) bool) []int {
	healthy := b.healthy()
	if faulty := b.size - len(healthy); faulty > 0 && faulty+f.Count > minority(b.size) {
		return nil
	}
	if f.Members != nil {
		healthy = slices.DeleteFunc(healthy, func(m int) bool { return !slices.Contains(f.Members, m) })
	}
	if len(healthy) < f.Count {
		return nil
	}
	swap := func(i, j int) { healthy[i], healthy[j] = healthy[j], healthy[i] }
	rand.New(rand.NewPCG(f.Seed, 0)).Shuffle(len(healthy), swap)
	if f.Leader {
		swap(0, max(0, slices.IndexFunc(healthy, leads)))
	}
	members := healthy[:f.Count]
	slices.Sort(members)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faulty = append(b.faulty, members...)
	return members
}

// release marks members as healthy again.
func (b *budget) release(members []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faulty = slices.DeleteFunc(b.faulty, func(m int) bool { return slices.Contains(members, m) })
}
