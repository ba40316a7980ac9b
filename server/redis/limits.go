package redis

import (
	"cmp"
	"slices"
	"time"

	"diskv/replica"
)

// countReplicas renews fewReplicas. It runs on the loop, once a second as in Redis.
func (srv *Server) countReplicas(r *replica.Replica) {
	members := r.Status().Members
	good, lag := int64(0), srv.settings.MaxLag.Load()
	for i, m := range members {
		if srv.countsAsFollower(r, i) && m.Match > 0 && int64(m.Silence/time.Second) <= lag {
			good++
		}
	}
	srv.fewReplicas.Store(len(members) > 0 && lag > 0 && good < srv.settings.MinReplicas.Load())
}

// evictClients disconnects the clients with the largest buffers, until the rest fits into
// maxmemory-clients.
func (srv *Server) evictClients() {
	limit := srv.settings.ClientMemory.Load()
	if limit == 0 {
		return
	}
	clients, memory, total := srv.clients(), make(map[*client]int64), int64(0)
	for _, c := range clients {
		if !c.shown.Load().noEvict {
			memory[c] = c.input.held.Load() + c.unsent.Load() + c.pushes.bytes.Load()
			total += memory[c]
		}
	}
	slices.SortFunc(clients, func(a, b *client) int { return cmp.Compare(memory[b], memory[a]) })
	for i := 0; total > limit; i++ {
		total -= memory[clients[i]]
		srv.traffic.Evicted.Add(1)
		clients[i].hangUp()
	}
}
