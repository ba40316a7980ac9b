package replay

import (
	"math/rand/v2"
	"slices"
	"sync"
)

// budget tracks the healthy members: those without a fault that have recovered from the
// last one. At most a minority may be faulty at once, or else all members together. Only
// the owner of a faulty member may control its process.
type budget struct {
	mu     sync.Mutex
	faulty []bool
	given  chan struct{} // closed and replaced when members become healthy
}

func newBudget(members int) *budget {
	return &budget{faulty: make([]bool, members), given: make(chan struct{})}
}

// take selects healthy members for a fault. If the fault would leave no healthy majority,
// take returns nil and a channel. The channel closes when the caller should try again. take
// includes the leader if the fault asks for it and the leader is healthy. leader is -1 if
// it is unknown.
func (b *budget) take(f Fault, leader int) (members []int, again <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var whole []int
	for i, is := range b.faulty {
		if !is {
			whole = append(whole, i)
		}
	}
	faulty := len(b.faulty) - len(whole)
	switch {
	case f.Count == len(b.faulty):
		if faulty > 0 {
			return nil, b.given
		}
	case faulty+f.Count > minority(len(b.faulty)):
		return nil, b.given
	}
	if f.Members != nil {
		for _, m := range f.Members {
			if b.faulty[m] {
				return nil, b.given
			}
		}
		members = f.Members
	} else {
		chance := rand.New(rand.NewPCG(f.Seed, 0))
		chance.Shuffle(len(whole), func(i, j int) { whole[i], whole[j] = whole[j], whole[i] })
		if i := slices.Index(whole, leader); f.Leader && i > 0 {
			whole[0], whole[i] = whole[i], whole[0]
		}
		members = slices.Clone(whole[:f.Count])
		slices.Sort(members)
	}
	for _, m := range members {
		b.faulty[m] = true
	}
	return members, nil
}

// give returns members that are healthy again.
func (b *budget) give(members []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range members {
		b.faulty[m] = false
	}
	close(b.given)
	b.given = make(chan struct{})
}

// whole returns the healthy members.
func (b *budget) whole() []int {
	var whole []int
	b.eachWhole(func(m int) { whole = append(whole, m) })
	return whole
}

// eachWhole calls f for every healthy member. No other goroutine can take a member
// meanwhile.
func (b *budget) eachWhole(f func(member int)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, is := range b.faulty {
		if !is {
			f(i)
		}
	}
}
