package kv

import (
	"cmp"
	"math"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/work"
)

// attempt is the first run of a read that could also run on a view. Most reads end within it.
type attempt struct {
	units     int // see Store.SetReadAllowance
	running   bool
	outlasted bool // the read has overdrawn its budget
	accesses  int  // to keys, counted already
	riding    bool // see Store.Ride
	loads     bool // that rider waits for a value on disk, like a logged command
	memory    int  // the bound of that rider, in bytes
	skipped   bool // the read goes to a view at once
}

const (
	// readAllowance is the work after which a read starts again on a view.
	readAllowance = 2 << 20
	// attemptMemory is the same for its working memory, in bytes.
	attemptMemory = 8 << 20
	// riderMemory takes its place for a rider. Its reply may wait for its client among those of executed writes, and a view is
	// far smaller.
	riderMemory = 256 << 10
	// unlimitedWork is more work than any read can do.
	unlimitedWork = math.MaxInt / 2
	// fewKeys is the most keys whose expiry the store looks up for a long read.
	fewKeys = 256
)

// limit makes b the budget of the attempt.
func (a *attempt) limit(b *work.Budget) {
	b.Reset(cmp.Or(a.units, readAllowance))
	if a.skipped {
		b.Reset(0)
	}
	if a.riding {
		b.LimitMemory(a.memory)
	} else {
		b.LimitMemory(attemptMemory)
	}
}

// SetReadAllowance sets the work after which [Store.QueryOrBegin] begins a long read; 0 means the
// default. No reply depends on it.
func (s *Store) SetReadAllowance(units int) { s.attempt.units = units }

// Query executes a read and appends its reply to dst, in RESP3. The query is
// encoded like a command without a session. now, in ns, is the reader's
// estimate of the time. If it is before log time, log time counts.
//
// ok is false, and dst unchanged, if the answer depends on a key that expires
// between log time and now. A time entry of at least now must then be chosen
// and applied. After that, the same query with the same now succeeds.
// ok is also false until the attempts of [Waiters] have settled the keys, and while a value is on its way from the disk.
//
// The query may also be an EVAL, EVALSHA or FCALL, or a write that often changes nothing, such as LPOP. If it needs the log,
// it has no effect, and its reply is empty.
func (s *Store) Query(dst []byte, now int64, query []byte) (reply []byte, ok bool) {
	reply, _, ok = s.query(dst, now, query, false)
	return reply, ok
}

// QueryOrBegin is [Store.Query] without a limit on work. A read that outlasts a short allowance
// returns as a [LongRead], which aliases the query, and dst is unchanged. Scripts, and the few
// commands that need more than a view, keep their budget.
func (s *Store) QueryOrBegin(dst []byte, now int64, query []byte) (reply []byte, long *LongRead, ok bool) {
	s.attempt.accesses = 0
	if t := s.caches.reads.match(query); t != nil {
		if reply, done := t.answer(s, dst, now, query); done {
			s.stats.requests++
			return reply, nil, true
		}
	}
	return s.query(dst, now, query, true)
}

func (s *Store) query(dst []byte, now int64, query []byte, mayBegin bool) (reply []byte, long *LongRead, ok bool) {
	outer := s.values.Begin(spill.Query)
	defer s.values.Resume(outer)
	defer s.endCommand()
	if err := s.decoded.Decode(query, s.level); err != nil {
		return resp.AppendError(dst, "ERR malformed query: "+err.Error()), nil, true
	}
	s.scripting.queryTime = max(s.logTime, now)
	a, refusal := s.admit(&s.decoded)
	if !a.Write && (a.Crossed || s.decoded.DB != 0) {
		s.stats.clusterCheck.RecordAdmitted(&s.decoded, &a.Admission, now/nanosPerMilli+s.wallOffset)
	}
	if a.Keyed {
		s.stats.requests++
	}
	if refusal == "" && (!command.Runs(a.Spec) && a.Transaction == nil || a.Write && !s.mayBeTried(&s.decoded, a)) {
		refusal = command.ErrNotARead
	}
	switch {
	case refusal != "":
		return resp.AppendError(dst, refusal), nil, true
	case a.Keyed && !s.shards.Serves(a.Shard):
		return resp.AppendError(dst, s.shards.WrongShard(a.Shard)), nil, true
	case s.replicaOf.Withholds(&a.Admission):
		return resp.AppendError(dst, errLoading), nil, true
	case s.shards.Detached():
		return resp.AppendError(dst, sharding.ErrDetached), nil, true
	case a.Write:
		reply, retry := s.try(dst, now, a)
		return reply, nil, !retry
	}
	t := &s.attempt
	tries := mayBegin && a.runsOnView()
	t.running = tries
	t.outlasted = false
	if t.riding && t.loads {
		s.values.Resume(spill.Logged)
	} else if t.riding {
		s.values.Resume(spill.Outside)
	} else if tries {
		s.values.Resume(spill.Attempt)
	}
	if mayBegin && t.accesses > 0 {
		s.decoded.NoTouch = true // the short path has counted the access
	}
	s.counting.deferring = tries && a.Transaction != nil
	c := s.newCall(dst, s.now(), max(s.logTime, now)/nanosPerMilli)
	c.NowIsBound = s.leased.timeIsBound
	if command.HasOneKey(a.Spec) && a.Transaction == nil && len(s.caches.prefetch.results.list) > 0 {
		c.Found, c.Searched = s.caches.prefetch.results.get(s.space.DBs[s.decoded.DB].Shards[a.Shard], a.Key)
	}
	s.start(c, &s.decoded, a)
	t.running = false
	if s.values.Postponed() {
		s.counting.settle(false)
		return dst, nil, false
	}
	if tries {
		c.MustRetry = c.MustRetry || t.outlasted && c.NowIsBound // on a view it is too late to find that the reply shows the time
		if s.counting.deferring {
			s.counting.settle(!t.outlasted && !c.MustRetry)
		}
		if t.outlasted && !c.MustRetry {
			long = s.leaveAttempt(dst, c, a)
		}
	}
	if c.MustRetry || long != nil {
		return dst, long, !c.MustRetry
	}
	if tries && !t.outlasted && isPlainRead(c, &s.decoded, a) {
		s.caches.reads.add(query, c)
	}
	return c.Out, nil, true
}

// runsOnView reports whether a view is enough for a read.
func (a *admission) runsOnView() bool {
	if a.Transaction == nil {
		return viewCommands[a.Spec]
	}
	return !slices.ContainsFunc(a.Transaction.Commands, func(c request.Part) bool { return !viewCommands[c.Spec] })
}

// leaveAttempt moves the decoded read to a view, unless it must wait or is refused. c is the call
// of its attempt.
func (s *Store) leaveAttempt(dst []byte, c *command.Call, a *admission) *LongRead {
	refused := s.examine(c, a)
	switch {
	case refused:
		s.start(s.newCall(dst, c.Log, c.Now), &s.decoded, a) // it runs no command, and c gets its reply
		return nil
	case c.MustRetry:
		return nil
	}
	s.observers.finalReads(a.Transaction)
	return s.beginRead(*c, *a)
}

// examine does the checks of the decoded read that need the store. It opens the answer if the read
// must wait for a time entry or for waiters. On a view it is too late for that, because a part of
// the reply may have left.
func (s *Store) examine(c *command.Call, a *admission) (refused bool) {
	s.budget = work.Of(unlimitedWork)
	defer func() {
		s.work += int64(s.budget.Spent())
		s.budget = work.Budget{}
	}()
	if s.decoded.Purpose.CheckIn(c.DB, c.User, a.Key, c.Budget).Reason != acl.Allowed {
		return true
	}
	if a.Transaction == nil {
		s.examineKeys(c, a)
		return false
	}
	if !s.unchanged(c, a.Transaction.Watched) {
		return true
	}
	c.MustRetry = c.MustRetry || s.expiring(c)
	if !s.observers.waiters.empty() {
		for _, db := range append(s.Databases(), DatabaseSize{Number: int(s.decoded.DB)}) { // it may select any of them
			for _, inner := range a.Transaction.Commands {
				if !c.MustRetry {
					c.MustRetry = s.withholdsAny(uint8(db.Number), inner.Spec.Keys(inner.Args))
				}
			}
		}
	}
	return false
}

// examineKeys is examine for the keys of a single command.
func (s *Store) examineKeys(c *command.Call, a *admission) {
	if !s.expiring(c) && s.observers.waiters.empty() {
		return
	}
	keys := a.Spec.Keys(c.Args)
	c.MustRetry = s.withholdsAny(c.DB.Number, keys)
	switch {
	case !s.expiring(c):
	case len(keys) == 0 || len(keys) > fewKeys || command.ReadsUnnamed(a.Spec):
		c.MustRetry = true // it may read any key
	default:
		for _, key := range keys {
			it, _ := c.DB.Get(c.ShardOf(key), key)
			c.Exists(it)
		}
	}
}

// expiring reports whether some key may expire between log time and the time of a query.
func (s *Store) expiring(c *command.Call) bool { return c.Now > c.Log && s.space.Due <= c.Now }

func (s *Store) withholdsAny(db uint8, keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return s.observers.waiters.withholds(db, key) })
}
