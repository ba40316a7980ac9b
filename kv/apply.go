package kv

import (
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/shortage"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/work"
)

// The path of a logged command: Apply strips the head of its origin, and apply decodes and admits it.
// applyOnce skips an operation that its session has executed. execute checks the conditions of the state, and start
// runs the command within a budget. Then either the journal of the space undoes all its changes, or commit
// reports them. Queries join at start.

// Begin starts the batch at slot. logTime, in ns, is the time at which its
// commands execute. If it is before the time of the last batch, the last time
// counts. Begin also removes some expired keys and sessions, and takes a step in the scan or the drop of an index.
func (s *Store) Begin(slot uint64, logTime int64) {
	outer := s.values.Begin(spill.Logged)
	defer s.values.Resume(outer)
	s.space.Slot = slot
	s.space.Effects = 0
	s.lowDisk.RecordSlot()
	s.drawnInBatch = 0
	s.appliedInBatch = 0
	s.stall.work = 0
	s.pipeline = pipelineOrder{}
	s.caches.prefetch.results.forget()
	s.caches.reads.forget()
	elapsed := time.Duration(max(logTime-s.logTime, 0))
	s.logTime = max(s.logTime, logTime)
	if s.feed.On() {
		s.feed.BeginSlot(s.feedFacts())
	}
	s.indexLimits.unknown = !s.indexLimits.logged && s.has(release.BoundedIndexes)
	if s.indexLimits.logged && s.has(release.DrainingWorkers) { // only then do all members have the same limit
		s.drain.Follow(s.memory())
	}
	s.reap(reapPerBatch)
	if s.feed.On() {
		s.feed.BeginCommands(s.feedFacts())
	}
	if !s.indexLimits.unknown {
		s.stepIndexes(elapsed)
	}
	s.indexLimits = indexLimits{}
	s.updateTracer()
}

// Apply executes one command in log order and appends its reply to dst, in
// RESP3. [Command.Append] has encoded the command. The caller may change it
// afterwards, because the store copies the data that it keeps. A malformed or
// forbidden command gets an error reply, the same on every replica.
//
// From feature level 0.2 on, the head of an origin may precede the command. The store skips
// such a command without a reply if it is not the origin's next one. See also [Store.Stalled].
func (s *Store) Apply(dst, command []byte) []byte {
	outer := s.values.Begin(spill.Logged)
	defer s.values.Resume(outer)
	defer s.observers.waiters.catchEntries(s)
	s.caches.reads.forget()
	s.appliedInBatch++
	s.lowDisk.RecordCommand(len(command))
	if s.stall.slot != 0 {
		s.stall.skip(command)
		return dst
	}
	if h, body, ok := origin.Cut(command); ok && s.has(release.OriginHeads) {
		if h.Kind == origin.Piece {
			s.work += int64(len(body))
			s.space.AddEffect(keyspace.Checksum(nil, body) ^ uint64(s.origins.Unfinished())<<32)
		}
		s.pipeline.origin = h.Origin
		return s.origins.Apply(dst, s.space.Slot, h, body, s.apply)
	}
	s.pipeline.origin = 0
	return s.apply(dst, command)
}

// apply executes a command without the head of an origin.
func (s *Store) apply(dst, command []byte) []byte {
	s.work += int64(len(command)) // a refused command takes time too
	s.caches.prefetch.results.forget()
	s.reap(reapPerCommand)
	if limit := s.limit(); s.sessions.ExceedsShare(limit) {
		dropped, grown := s.sessions.TrimReplies(limit, s.now())
		s.work, s.space.Bytes = s.work+work.Key*int64(dropped), s.space.Bytes+grown
	}
	if sharding.IsCommand(command) {
		return appendOutcome(dst, s.applyMigration(command))
	}
	if upstream.IsStep(command) && s.has(release.ReplicaOf) {
		return appendOutcome(dst, s.applyStep(command))
	}
	if groupopt.IsEdit(command) && s.has(release.GroupOptions) {
		return s.options.Apply(dst, command)
	}
	defer s.endCommand()
	cmd := &s.decoded
	if err := cmd.Decode(command, s.level); err != nil {
		return resp.AppendError(dst, "ERR malformed command in the log: "+err.Error())
	}
	s.work -= int64(len(cmd.Client)) // nobody reads it, and the work paces the snapshots
	a, refusal := s.admit(cmd)
	if a.Crossed || cmd.DB != 0 {
		s.stats.clusterCheck.RecordAdmitted(cmd, &a.Admission, s.now()+s.wallOffset)
	}
	if a.Keyed {
		s.stats.requests++
	}
	runs := !a.Keyed || s.shards.Serves(a.Shard)
	if s.has(release.OrderedPipelines) {
		runs = s.pipeline.admit(cmd, a.Spec, runs)
	}
	if cmd.Counted && s.outrunsEviction() {
		s.pipeline.replies.full = true
	}
	fits := s.pipeline.replies.admit(cmd, a.Spec)
	if !runs {
		s.pipeline.replies.missed(cmd, a.Spec)
		return resp.AppendError(dst, s.shards.WrongShard(a.Shard)) // before the session's checks, so that the session records nothing
	}
	if !fits {
		return append(dst, SentBack...)
	}
	if s.shards.Detached() {
		return resp.AppendError(dst, sharding.ErrDetached)
	}
	a.read = s.limitOfRead(cmd, a)
	start, worked, counts := len(dst), s.stall.work, cmd.OpensCount || cmd.Counted
	switch {
	case refusal == "" && hasReceipts(a.Spec, cmd.Args):
		dst = s.takeReceipts(dst, string(cmd.Args[1]), cmd.Args[2])
	case cmd.Session.IsValid():
		dst = s.applyOnce(dst, cmd, a, refusal)
	default:
		dst, _ = s.execute(dst, cmd, a, refusal)
	}
	if counts {
		s.pipeline.replies.left -= int64(len(dst) - start)
		s.pipeline.replies.work += s.stall.work - worked
		if audience.IsRefusal(dst[start:]) { // its member repeats it, so no later write may overtake it
			s.pipeline.replies.full = true
		}
		if verdict.EndsCount.HasReply(dst[start:]) && s.has(release.BoundedLoggedReads) {
			s.pipeline.replies.full = true
		}
		if len(dst) > start && StillWaits(dst[start:]) {
			s.pipeline.replies.missed(cmd, a.Spec)
		}
	}
	if refusal == "" && (cmd.Waiting || len(s.pipeline.replies.owed.list) > 0) {
		s.reviewOwed(cmd, a.Spec, dst[start:])
	}
	return dst
}

// appendOutcome appends a refusal, or OK if that is empty.
func appendOutcome(dst []byte, refusal string) []byte {
	if refusal != "" {
		return resp.AppendError(dst, refusal)
	}
	return resp.AppendSimple(dst, "OK")
}

// execute runs a command that was decoded and admitted. executed is false if a
// refusal came first.
func (s *Store) execute(dst []byte, cmd *Command, a *admission, refusal string) (reply []byte, executed bool) {
	if a.Grows || a.MayGrow {
		s.evictAtLimit()
	}
	switch {
	case refusal != "":
	case !command.Runs(a.Spec) && a.Transaction == nil:
		refusal = command.ErrNested
	case a.Spec.Flags&command.QueryOnly != 0:
		refusal = command.ErrQueryOnly
	case cmd.Session.IsValid() && !a.Keyed && !a.Write:
		refusal = command.ErrOnceKeyless
	case s.replicaOf.Withholds(&a.Admission):
		refusal = errLoading
	default:
		refusal = s.refuseOrDefer(cmd, a)
	}
	if refusal != "" {
		return resp.AppendError(dst, refusal), false
	}
	now, expires := s.now(), s.space.Expires+s.space.DatesSet
	c := s.newCall(dst, now, now)
	c.Logged = true
	s.start(c, cmd, a)
	if s.pausing.ruined {
		return c.Out, true
	}
	refused := cmd.LowDisk && shortage.RefusedForDisk(c.Out[len(dst):])
	if refused {
		s.lowDisk.RecordInVain(int64(cmd.Size()))
	}
	if added := s.space.Expires + s.space.DatesSet - expires; added > reapPerCommand {
		s.reapMany(added)
	}
	if a.Grows || a.MayGrow {
		s.evictAtLimit() // as in Redis, before the next read
	}
	return c.Out, !refused
}

// newCall returns the call of the next command, in memory that all calls reuse. The times are in ms.
func (s *Store) newCall(dst []byte, log, now int64) *command.Call {
	c := &s.call
	*c = command.Call{}
	c.Out = dst
	c.Log = log
	c.Now = now
	return c
}

// endCommand drops all references to a finished command and its reply.
func (s *Store) endCommand() {
	s.decoded.Release()
	s.admitted.Key, s.admitted.Transaction = nil, nil
	s.call.Args, s.call.Out = nil, nil
}

// start executes c: a command, or the commands of a transaction. If c overdraws
// its budget, it changes nothing.
func (s *Store) start(c *command.Call, cmd *Command, a *admission) {
	s.connect(c, cmd.DB)
	c.Databases, c.NoTouch = cmd.DatabaseCount(), cmd.NoTouch
	c.Args, c.MaxValue, c.Shard, c.Crossed = cmd.Args, cmd.ValueLimit(), a.Shard, a.Crossed
	c.Waiting, c.FromSource = cmd.Waiting, cmd.FromSource
	c.FromValkey = cmd.FromValkey
	c.DeepPaths = cmd.DeepPaths
	s.stats.lookups.present = command.Lookups{}
	if s.attempt.running {
		s.attempt.limit(&s.budget)
	} else {
		s.resetBudget(a.Spec, c.MaxValue)
		s.pausing.enable(&s.budget)
	}
	if a.read.applies {
		s.limitReadBudget()
	}
	if s.has(release.LookupsByKeyCount) {
		s.budget.FindAmong(&s.space.Keys)
	}
	if s.has(release.DearerPatterns) {
		s.budget.RaiseMatchPrice()
	}
	if s.feed.On() {
		s.feed.Charge(!cmd.FromSource)
	}
	c.Budget, c.FewReplicas = &s.budget, cmd.FewReplicas
	c.LowDisk = cmd.LowDisk
	c.User = userAmong(s.setup.Users, cmd)
	c.Restricted = cmd.Restricts(c.User)
	seed, seeded := cmd.Counts.Seed()
	if seeded && c.Logged {
		s.seeded = seededDraws{on: true, seed: seed}
	}
	before, programs := len(c.Out), s.programs
	c.Spend(c.Prices().Command + c.Prices().Arg*len(c.Args))
	if d := denialOf(c, cmd, a); d.Reason != acl.Allowed {
		c.Fail(d.Reply())
	} else if s.trial.running {
		s.runAndJudge(c, cmd, a)
	} else {
		s.run(c, a)
	}
	if a.deferredRefusal != "" && !s.budget.Overdrawn() && !shortage.FoundPresent(c.Out[before:]) {
		s.budget.Abandon(a.deferredRefusal)
	}
	if s.indexes.Grown() && !a.Grows && s.indexLimits.group == nil && c.Going() && s.memory().Overfull() { // such as MOVE into a database with an index
		s.budget.Abandon(OutOfMemory)
	}
	if a.read.exceeded(len(c.Out)-before) && c.Going() {
		s.budget.Abandon(verdict.LongRead)
	}
	if a.hold.capacity.Lacks(len(c.Out)-before) && c.Going() {
		a.hold.lacked = len(c.Out) - before
		s.budget.Abandon(verdict.CannotHold)
	}
	if a.hold.capacity.Exceeds(len(c.Out)-before) && c.Going() && s.changesKeys() { // a script that only reads loses nothing
		s.budget.Abandon(verdict.TooLargeToHold)
	}
	if s.replicaOf.GuardsWayBack() && c.Logged {
		s.feed.GuardWayBack(c, programs, s.programs)
	}
	if s.publisher.counter != nil {
		s.endCounting(c, cmd, a)
	}
	if c.MustRetry {
		s.publisher.pending = nil // the query will be repeated
		s.observers.reads.clear()
	}
	if s.budget.Dropped() {
		s.pausing.ruined = true
		c.Out = resp.AppendError(c.Out[:before], s.overdraft())
	} else if s.budget.Overdrawn() && a.read.applies {
		c.Out = s.sendReadBack(c.Out[:before], cmd)
	} else if s.budget.Overdrawn() {
		s.attempt.outlasted = true
		s.trial.declined = lacksReply(&s.budget) && !lacksValue(&s.budget)
		s.observers.reads.clear()
		if !s.attempt.riding {
			s.space.RollBack()
		}
		s.publisher.pending = nil
		c.Out = resp.AppendError(c.Out[:before], s.overdraft())
		s.stats.overruns.record(a.Spec.Name, s.overdraft(), c.Logged, s.attempt.running || s.trial.running)
	} else if s.attempt.riding {
		s.endRide(c, a)
	} else {
		if s.has(release.BoundedIndexes) {
			s.stall.work += s.indexes.Unpaid()
		}
		s.traceCommand(cmd, a)
		if c.Logged {
			s.watchDeletions(cmd, &a.Admission)
		}
		s.commit()
		s.observers.finalReads(a.Transaction)
		s.countLookups(c)
	}
	if seeded && c.Logged {
		s.seeded = seededDraws{}
	}
	s.countWork(c.Logged)
	s.budget = work.Budget{}
}

// denialOf checks the rights for a command. A transaction checks those for its commands when it runs them.
func denialOf(c *command.Call, cmd *Command, a *admission) acl.Denial {
	d := cmd.Purpose.CheckIn(c.DB, c.User, a.Key, c.Budget)
	if d.Reason != acl.Allowed || a.Transaction != nil {
		return d
	}
	return c.Deny(a.Spec, c.Args)
}

// run runs a permitted command or transaction.
func (s *Store) run(c *command.Call, a *admission) {
	if a.Transaction != nil {
		s.transact(c, a.Transaction)
	} else {
		c.Run(a.Spec)
	}
}

// commit ends the changes of a command and reports them to the observer and the listener.
// It may pause, because a command can change millions of keys.
func (s *Store) commit() {
	journal := &s.space.Journal
	s.stats.unsaved += int64(journal.Changes)
	s.stats.expiredKeys += int64(journal.ExpiredKeys)
	s.stats.expiredFields += int64(journal.ExpiredFields)
	s.observers.reads.reportOutdated(s.observers.cache, journal)
	if journal.Len() > 0 || s.publisher.pending != nil { // most reads have neither
		s.report()
	}
	s.observers.reads.reportRest(s.observers.cache)
	if s.feed.On() {
		s.commitFeed()
	}
	s.work += int64(s.indexes.Commit())
	s.values.Committed(&s.space)
	s.space.ForgetChanges()
}

// report passes the changes and the messages of a command to all who follow them, except the feed.
func (s *Store) report() {
	journal := &s.space.Journal
	for c := range journal.All() {
		if at := c.Before.Expiry(); c.Existed && at != 0 && at <= s.now() {
			s.stats.expiredKeys++
		}
		s.observers.waiters.recordChange(c)
		s.budget.Pass(work.Visit + len(c.Before.Key()))
	}
	if len(s.caches.pins.open) > 0 {
		s.caches.pins.recordChanges(&s.space, &s.budget)
	}
	for p := range work.PileOf(&s.publisher.pending).All() {
		s.publisher.listener(*p)
		s.budget.Pass(work.Key + len(p.Channel) + len(p.Payload))
	}
	for i := 0; i < journal.Len() && s.observers.cache != nil; i++ {
		c := journal.At(i)
		if c.Vacated != nil {
			s.observers.vacated(c.DB, s.space.Slot)
		} else if c.Undo == nil {
			s.observers.cache.Changed(c.Before.Key(), s.reaping)
		}
		s.budget.Pass(work.Key + len(c.Before.Key()))
	}
	s.publisher.pending = nil
}
