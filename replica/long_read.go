package replica

// LongRead is a query that has outlasted its time on the replica's goroutine. It reads an
// immutable view of the state, so the driver may run it on any goroutine.
type LongRead interface {
	// Parts runs the query, and yields its reply in parts. A part is valid only during its
	// call of yield. An empty part is a pause after some work.
	Parts(yield func(part []byte) bool)
	// Close frees the view. The driver must call it, even if it has not run the query.
	Close()
}

// Viewing is a state machine that can answer queries of any size.
type Viewing interface {
	// QueryOrBegin is Query, but returns a LongRead instead of the reply if the query takes long.
	QueryOrBegin(dst []byte, now int64, query []byte) (reply []byte, long LongRead, ok bool)
}

// LongReadBytes is the charge of a LongRead against an [Allowance]. It covers a view and the
// buffers for the parts.
const LongReadBytes = 512 << 10

// runQuery appends the reply of a query to dst, or begins a long read.
func (r *Replica) runQuery(q *query, dst []byte) (reply []byte, long LongRead, ok bool) {
	now := max(q.at, r.logTime)
	if m, views := r.machine.(Viewing); views && q.allow.Long {
		return m.QueryOrBegin(dst, now, q.bytes)
	}
	reply, ok = r.machine.Query(dst, now, q.bytes)
	return reply, nil, ok
}
