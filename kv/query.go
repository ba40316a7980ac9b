package kv

import (
	"math"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/work"
)

const (
	// ReadAllowance is the usual work after which a read starts again on a view.
	ReadAllowance = 2 << 20
	// attemptMemory is the same for its working memory, in bytes.
	attemptMemory = 8 << 20
	// unlimitedWork is more work than any read can do.
	unlimitedWork = math.MaxInt / 2
	// fewKeys is the most keys whose expiry the store looks up for a long read.
	fewKeys = 256
)

// QueryTerms is what a member says about one query. The zero value is a plain read at a known time.
type QueryTerms struct {
	// Long lifts the limit on work. A read that takes more work than Allowance returns as a [LongRead], which aliases the
	// query. Scripts, and the few commands that need more than a view, keep their budget. No reply depends on the allowance.
	Long      bool
	Allowance int
	// TimeIsBound means that the time of the query is only an upper bound. A query that would show the time then has
	// no answer, like one that meets a key which expires before it.
	TimeIsBound bool
	// AtReplica makes a trial keep a new script to this member, as EVAL_RO does. That is for a member whose client would
	// get a redirect in place of a slot.
	AtReplica bool
	// MayRefuse lets the query be any write, and get the refusal of full memory. It must then be linearizable for the whole
	// state. NextLimit is the argument that [Store.LimitMemory] would get for the next batch.
	MayRefuse bool
	NextLimit int64
}

// reading is the way of a query, and its way to values on disk.
type reading struct {
	exec.Way
	step spill.Step // while it has its allowance
	// See [QueryTerms].
	wantsRefusal bool
	nextLimit    int64
}

// setWay makes the zero w the way of a command outside the log, at a time in ns.
func (s *Store) setWay(w *exec.Way, mode command.Mode, now int64) {
	w.Mode = mode
	w.Now = max(s.logTime, now) / nanosPerMilli
	w.LogsMisses = s.stats.deletions.Held()
}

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
	reply, _, ok = s.QueryOn(QueryTerms{}, dst, now, query)
	return reply, ok
}

// QueryOrBegin is [Store.QueryOn] for a plain read of any length.
func (s *Store) QueryOrBegin(dst []byte, now int64, query []byte) (reply []byte, long *LongRead, ok bool) {
	return s.QueryOn(QueryTerms{Long: true, Allowance: ReadAllowance}, dst, now, query)
}

// QueryOn is [Store.Query] on some terms. If it returns a long read, dst is unchanged.
func (s *Store) QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) (reply []byte, long *LongRead, ok bool) {
	var r reading // filled in place, because a copy shows in the cost of a GET
	s.setWay(&r.Way, command.Query, now)
	r.wantsRefusal, r.nextLimit = terms.MayRefuse, terms.NextLimit
	r.NowIsBound = terms.TimeIsBound
	r.AtReplica = terms.AtReplica
	if !terms.Long {
		return s.query(&r, dst, now, query)
	}
	r.Mode = command.FirstTry
	r.Allowance = exec.Allowance{Work: terms.Allowance, Memory: attemptMemory}
	r.step = spill.Attempt
	return s.tryRead(&r, dst, now, query)
}

// tryRead answers a read with an allowance, on the short path if it can.
func (s *Store) tryRead(r *reading, dst []byte, now int64, query []byte) (reply []byte, long *LongRead, ok bool) {
	s.accesses = 0
	if t := s.caches.reads.match(query); t != nil {
		if reply, done := t.answer(s, &r.Way, dst, query); done {
			s.stats.requests++
			return reply, nil, true
		}
	}
	return s.query(r, dst, now, query)
}

// query decodes, admits and checks a query, and then runs it as a read or as a trial.
func (s *Store) query(r *reading, dst []byte, now int64, query []byte) (reply []byte, long *LongRead, ok bool) {
	outer := s.values.Begin(spill.Query)
	defer s.values.Resume(outer)
	defer s.endCommand()
	cmd := &s.decoded
	if err := cmd.Decode(query, s.level); err != nil {
		return resp.AppendError(dst, "ERR malformed query: "+err.Error()), nil, true
	}
	s.fillPlan()
	s.scripting.QueryTime = max(s.logTime, now)
	a, refusal := s.admit(cmd)
	if !a.Write && (a.Crossed || cmd.DB != 0) {
		s.stats.clusterCheck.RecordAdmitted(cmd, &a.Admission, now/nanosPerMilli+s.wallOffset)
	}
	if a.Keyed {
		s.stats.requests++
	}
	if refusal == "" {
		refusal = s.checkQuery(cmd, a, r.wantsRefusal)
	}
	switch {
	case refusal != "":
		return resp.AppendError(dst, refusal), nil, true
	case a.Write:
		reply, retry := s.try(r, dst, a)
		return reply, nil, !retry
	}

	if r.Allowance.Limits() && s.accesses > 0 {
		cmd.NoTouch = true // the short path has counted the access
	}
	if command.HasOneKey(a.Spec) && a.Transaction == nil && len(s.caches.prefetch.results.list) > 0 {
		a.Found, a.Searched = s.caches.prefetch.results.get(s.space.DBs[cmd.DB].Shards[a.Shard], a.Key)
	}
	if r.Allowance.Limits() && runsOnView(a) {
		return s.readOrBegin(r, dst, query, a)
	}
	r.Allowance = exec.Allowance{}
	out := s.runQuery(r.Way, dst, a)
	if out.MustRetry || s.values.Postponed() {
		return dst, nil, false
	}
	return out.Reply, nil, true
}

// checkQuery returns the error for an admitted query that must not run now, or "".
func (s *Store) checkQuery(cmd *Command, a *exec.Request, mayRefuse bool) (refusal string) {
	switch {
	case !command.Runs(a.Spec) && a.Transaction == nil, a.Write && !mayRefuse && !mayBeTried(cmd, a):
		return command.ErrNotARead
	case a.Keyed && !s.shards.Serves(a.Shard):
		return s.shards.WrongShard(a.Shard)
	case s.replicaOf.Withholds(&a.Admission):
		return errLoading
	case s.shards.Detached():
		return sharding.ErrDetached
	}
	return ""
}

// runQuery executes the decoded command outside the log, and ends it. A dry run that has changed anything is overdrawn.
func (s *Store) runQuery(way exec.Way, dst []byte, a *exec.Request) exec.Outcome {
	out := s.exec.Execute(&way, dst, &s.decoded, a)
	if out.MustRetry {
		s.forgetReports()
	}
	switch {
	case way.Mode == command.Rider:
		s.endRide(out.Result, a)
	case out.Result == exec.Done:
		s.commit(a)
		s.countLookups(&s.exec.Call)
	case out.Result == exec.Overdrawn:
		s.discard()
	}
	s.work += int64(s.exec.End())
	return out
}

// readOrBegin runs the decoded read within its allowance, and moves it to a view if it takes longer.
func (s *Store) readOrBegin(r *reading, dst, query []byte, a *exec.Request) (reply []byte, long *LongRead, ok bool) {
	s.values.Resume(r.step)
	if a.Transaction != nil {
		s.exec.Counting.Defer()
	}
	out := s.runQuery(r.Way, dst, a)
	outlasted := out.Result == exec.Overdrawn
	// On a view it is too late to find that the reply shows the time.
	mustRetry := out.MustRetry || s.values.Postponed() || outlasted && s.exec.Call.NowIsBound
	s.exec.Counting.Settle(!outlasted && !mustRetry)
	switch {
	case mustRetry:
		return dst, nil, false
	case outlasted:
		return s.moveToView(r.Way, dst, a)
	case isPlainRead(&s.exec.Call, &s.decoded, a):
		s.caches.reads.add(query, &s.exec.Call)
	}
	return out.Reply, nil, true
}

// runsOnView reports whether a view is enough for a read.
func runsOnView(a *exec.Request) bool {
	if a.Transaction == nil {
		return viewCommands[a.Spec]
	}
	return !slices.ContainsFunc(a.Transaction.Commands, func(c request.Part) bool { return !viewCommands[c.Spec] })
}

// moveToView moves the decoded read to a view, unless it must wait or is refused.
func (s *Store) moveToView(way exec.Way, dst []byte, a *exec.Request) (reply []byte, long *LongRead, ok bool) {
	c := &s.exec.Call
	refused := s.examine(c, a)
	switch {
	case refused:
		way.Allowance = exec.Allowance{}
		out := s.runQuery(way, dst, a) // it runs no command
		if out.MustRetry {
			return dst, nil, false
		}
		return out.Reply, nil, true
	case c.MustRetry:
		return dst, nil, false
	}
	s.observers.finalReads(a.Transaction)
	s.plan.current = false // the view is a rare state
	return dst, s.beginRead(*c, *a), true
}

// examine does the checks of the decoded read that need the store. It opens the answer if the read
// must wait for a time entry or for waiters. On a view it is too late for that, because a part of
// the reply may have left.
func (s *Store) examine(c *command.Call, a *exec.Request) (refused bool) {
	s.exec.Budget = work.Of(unlimitedWork)
	defer func() {
		s.work += int64(s.exec.Budget.Spent())
		s.exec.Budget = work.Budget{}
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
	if s.hasWaitersBefore(c) {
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
func (s *Store) examineKeys(c *command.Call, a *exec.Request) {
	if !s.expiring(c) && !s.hasWaitersBefore(c) {
		return
	}
	keys := a.Spec.Keys(c.Args)
	if s.hasWaitersBefore(c) {
		c.MustRetry = s.withholdsAny(c.DB.Number, keys)
	}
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

// hasWaitersBefore reports whether blocked clients may have to get their elements before a read.
func (s *Store) hasWaitersBefore(c *command.Call) bool {
	return c.Mode != command.Rider && !s.observers.waiters.empty()
}

func (s *Store) withholdsAny(db uint8, keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return s.observers.waiters.withholds(db, key) })
}
