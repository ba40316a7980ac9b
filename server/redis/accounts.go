package redis

import (
	"diskv/internal/push"
	"diskv/internal/release"
	"diskv/server/dispatch"
	"diskv/server/internal/limits"
	"diskv/server/internal/readers"
	"diskv/server/internal/reserve"
)

// The limits of accounts in a full member, in bytes.
const (
	leastAccount = 8 << 20
	leastReaders = 32 << 20
)

// openAccounts creates the parts that keep memory for clients, each with its account in the reserve.
func (srv *Server) openAccounts(r *reserve.Reserve) {
	o, replies := srv.opts, &srv.metrics.UnsentBytes
	least, values := min(leastAccount, o.MaxMemoryBytes/8), 4*int64(o.ValueLimit(release.First))
	srv.unsent = unsentReplies{limit: r.Open(replies.Load, least).Limit, batch: batchValues(o), total: replies, changed: make(chan struct{}, 1)}
	srv.partial.limit, srv.partial.overdraft = r.Open(srv.partial.total.Load, values+4*limits.CommandOverhead).Limit, make(chan struct{}, 1)
	srv.pushed = push.NewMemory(r.Open(func() int64 { return srv.pushed.Bytes() }, values).Limit)
	srv.waiting = r.Open(func() int64 { return srv.dispatcher.Waiters.Bytes() }, least)
	srv.dispatcher = dispatch.New(srv.waiting.Limit())
	// Long reads never overdraw their limit, so they may have twice as much.
	reading := r.Open(func() int64 { return srv.readers.Working() }, leastReaders)
	srv.readers = readers.New(func() int64 { return 2 * reading.Limit() }, r)
}
