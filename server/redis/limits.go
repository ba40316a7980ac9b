package redis

import (
	"bytes"
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/resp"
	"diskv/replica"
)

// limits are settings with which an operator tightens the rules of one member.
type limits struct {
	queryBuffer  atomic.Int64 // bytes of one incomplete command
	clientMemory atomic.Int64 // bytes of all clients; 0: only the shares of --max-memory
	minReplicas  atomic.Int64 // followers that writes need
	maxLag       atomic.Int64 // s of silence after which a follower does not count; 0: no rule
	fewReplicas  atomic.Bool  // this member leads, and lacks such followers

	unloggedMemory atomic.Int64 // bytes; see maxMemory
}

// The defaults of Redis.
const (
	defaultQueryBuffer = 1 << 30
	defaultMaxLag      = 10
)

// countReplicas renews fewReplicas. It runs on the loop, once a second as in Redis.
func (srv *Server) countReplicas(r *replica.Replica) {
	l, members := &srv.limits, r.Status().Members
	good, lag := int64(0), l.maxLag.Load()
	for i, m := range members {
		if i != srv.opts.Index && m.Match > 0 && int64(m.Silence/time.Second) <= lag {
			good++
		}
	}
	l.fewReplicas.Store(len(members) > 0 && lag > 0 && good < l.minReplicas.Load())
}

// setClientMemory sets maxmemory-clients, in bytes or in percent of --max-memory.
func setClientMemory(srv *Server, value []byte) (apply func(), wrong string) {
	size, wrong := anySize.Parse(value)
	if digits, ok := bytes.CutSuffix(value, []byte("%")); ok {
		if percent, ok := resp.ParseInt(digits); ok && percent > 100 {
			wrong = "percentage argument must be less or equal to 100"
		} else if ok && percent >= 0 {
			size, wrong = srv.opts.MaxMemoryBytes/100*percent, ""
		}
	}
	return func() { srv.limits.clientMemory.Store(size) }, wrong
}

// evictClients disconnects the clients with the largest buffers, until the rest fits into
// maxmemory-clients.
func (srv *Server) evictClients() {
	limit := srv.limits.clientMemory.Load()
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
		srv.traffic.evicted.Add(1)
		clients[i].hangUp()
	}
}
