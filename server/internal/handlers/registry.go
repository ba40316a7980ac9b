package handlers

import (
	"cmp"
	"slices"
	"sync"
)

// registry holds the clients of a member. The zero value is empty. Any goroutine may use it.
type registry struct {
	mu   sync.Mutex
	byID map[uint64]*Client
}

func (r *registry) add(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = make(map[uint64]*Client)
	}
	r.byID[c.session.ID] = c
}

func (r *registry) remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, c.session.ID)
}

// find returns the client with an id, or nil.
func (r *registry) find(id uint64) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byID[id]
}

// unsorted returns the clients in any order.
func (r *registry) unsorted() []*Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*Client, 0, len(r.byID))
	for _, c := range r.byID {
		all = append(all, c)
	}
	return all
}

// all returns the clients, the oldest first.
func (r *registry) all() []*Client {
	all := r.unsorted()
	slices.SortFunc(all, func(a, b *Client) int { return cmp.Compare(a.session.ID, b.session.ID) })
	return all
}
