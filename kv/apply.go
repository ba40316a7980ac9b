package kv

import (
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/shortage"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/work"
)

// Every logged command takes these stages:
//
//	decode              Apply, apply     strip the head of its origin, and read the command
//	admit               admitToPipeline  find its entry and its keys; its shard must be here, and its pipeline must go on
//	check               check            does the state refuse it, for example for lack of memory?
//	execute             runLogged        run it within a budget, and ask the guards of the plan (package exec)
//	commit or discard   commit.go        end its journal, or undo all its changes
//	report              commit.go        tell the observers of the plan
//
// The operation of a session asks that session before the check (session.go). Reads join at execute (query.go).
//
// The code that a SET meets is larger than the CPU's instruction cache, so each call and each branch on its way costs time, even
// if it does nothing. Test for a rare case where the test is needed, and handle it in a function of its own. make bench-apply shows the cost.

// Begin starts the batch at slot. logTime, in ns, is the time at which its
// commands execute. If it is before the time of the last batch, the last time
// counts. Begin also removes some expired keys and sessions, and takes a step in the scan or the drop of an index.
func (s *Store) Begin(slot uint64, logTime int64) {
	outer := s.values.Begin(spill.Logged)
	defer s.values.Resume(outer)
	s.space.Slot = slot
	s.space.Effects = 0
	s.lowDisk.RecordSlot()
	s.exec.DrawnInBatch = 0
	s.appliedInBatch = 0
	s.stall.work = 0
	s.pipeline = pipelineOrder{}
	s.caches.prefetch.results.forget()
	elapsed := time.Duration(max(logTime-s.logTime, 0))
	s.logTime = max(s.logTime, logTime)
	if s.feed.On() {
		s.feed.BeginSlot(s.feedFacts())
	}
	s.indexLimits.unknown = !s.indexLimits.logged && s.has(release.BoundedIndexes)
	if s.indexLimits.logged && s.has(release.DrainingWorkers) { // only then do all members have the same limit
		s.drain.Follow(s.memory())
	}
	s.replan()
	s.reap(reapPerBatch)
	if s.feed.On() {
		s.feed.BeginCommands(s.feedFacts())
	}
	if !s.indexLimits.unknown {
		s.stepIndexes(elapsed)
	}
	s.indexLimits = indexLimits{}
	s.updateTracer()
	s.plan.current = false // a drop may have ended, or the feed
}

// Apply executes one command in log order and appends its reply to dst, in
// RESP3. [Command.Append] has encoded the command. The caller may change it
// afterwards, because the store copies the data that it keeps. A malformed or
// forbidden command gets an error reply, the same on every replica.
//
// From feature level 0.2 on, the head of an origin may precede the command. The store skips
// such a command without a reply if it is not the origin's next one. From level 0.8 on, it may be a step
// of a run. See also [Store.Stalled].
func (s *Store) Apply(dst, encoded []byte) []byte {
	s.appliedInBatch++
	s.lowDisk.RecordCommand(len(encoded))
	if s.Stalled() != 0 {
		s.stall.skip(encoded)
		return dst
	}
	if !s.plan.current {
		s.replan()
	}
	outer := s.values.Begin(spill.Logged)
	switch head, body, ok := origin.Cut(encoded); {
	case head.Step != 0 && s.has(release.Runs):
		dst = s.applyOfRun(dst, head, encoded, body)
	case ok && head.Step == 0 && s.has(release.OriginHeads):
		dst = s.applyNumbered(dst, head, body)
	default:
		s.pipeline.begin(0, 0)
		dst = s.apply(dst, encoded)
	}
	if s.observers.waiters.mayCatch() {
		s.observers.waiters.catchEntries(s)
	}
	if s.observers.waiters.mayCountYields() {
		s.observers.waiters.countYields(s)
	}
	s.values.Resume(outer)
	return dst
}

// applyNumbered executes a command, or keeps a piece of one, if it is the next one of its origin.
func (s *Store) applyNumbered(dst []byte, head origin.Head, body []byte) []byte {
	if head.Kind == origin.Piece {
		s.work += int64(len(body))
		s.space.AddEffect(keyspace.Checksum(nil, body) ^ uint64(s.origins.Unfinished())<<32)
	}
	s.pipeline.begin(head.Origin, 0)
	return s.origins.Apply(dst, s.space.Slot, head, body, s.apply)
}

// apply decodes and executes a command without the head of an origin.
func (s *Store) apply(dst, encoded []byte) []byte {
	s.work += int64(len(encoded)) // a refused command takes time too
	s.caches.prefetch.results.forget()
	s.reap(exec.ReapPerCommand)
	if s.sessions.ExceedsShare(s.limit()) {
		s.trimReplies()
	}
	if s.isFromMember(encoded) {
		return s.applyFromMember(dst, encoded)
	}
	if err := s.decoded.Decode(encoded, s.level); err != nil {
		dst = appendMalformed(dst, err)
	} else {
		dst = s.applyCommand(dst, &s.decoded)
	}
	s.endCommand()
	return dst
}

func appendMalformed(dst []byte, err error) []byte {
	return resp.AppendError(dst, "ERR malformed command in the log: "+err.Error())
}

// isFromMember reports whether an entry is no [Command], but a step of a migration or of a source, or an edit of the group's options.
func (s *Store) isFromMember(encoded []byte) bool {
	return sharding.IsCommand(encoded) || upstream.IsStep(encoded) && s.has(release.ReplicaOf) || groupopt.IsEdit(encoded) && s.has(release.GroupOptions)
}

// applyFromMember executes such an entry.
func (s *Store) applyFromMember(dst, encoded []byte) []byte {
	var refusal string
	switch {
	case sharding.IsCommand(encoded):
		refusal = s.applyMigration(encoded)
	case upstream.IsStep(encoded):
		refusal = s.applyStep(encoded)
	default:
		return s.options.Apply(dst, encoded)
	}
	s.replan()
	if refusal != "" {
		return resp.AppendError(dst, refusal)
	}
	return resp.AppendSimple(dst, "OK")
}

// trimReplies drops kept replies until the sessions are within their share of the memory.
func (s *Store) trimReplies() {
	dropped, grown := s.sessions.TrimReplies(s.limit(), s.now())
	s.work += work.Key * int64(dropped)
	s.space.Bytes += grown
}

// applyCommand admits and executes a decoded command.
func (s *Store) applyCommand(dst []byte, cmd *Command) []byte {
	s.work -= int64(len(cmd.Client)) // nobody reads it, and the work paces the snapshots
	if s.pipeline.step != 0 {
		s.pipeline.applyTerms(cmd)
	}
	a, refusal := s.admit(cmd)
	if a.Crossed || cmd.DB != 0 {
		s.stats.clusterCheck.RecordAdmitted(cmd, &a.Admission, s.now()+s.wallOffset)
	}
	if a.Keyed {
		s.stats.requests++
	}
	dst, admitted := s.admitToPipeline(dst, cmd, a)
	if !admitted {
		return dst
	}

	start, worked := len(dst), s.stall.work
	switch {
	case refusal == "" && hasReceipts(a.Spec, cmd.Args):
		dst = s.takeReceipts(dst, string(cmd.Args[1]), cmd.Args[2])
	case cmd.Session.IsValid():
		dst = s.applyOnce(dst, cmd, a, refusal)
	default:
		dst, _ = s.execute(dst, cmd, a, refusal)
	}

	if cmd.OpensCount || cmd.Counted {
		s.pipeline.replies.add(cmd, a.Spec, dst[start:], s.stall.work-worked, s.level)
	}
	if refusal == "" && (cmd.Waiting || len(s.pipeline.replies.owed.list) > 0) {
		s.reviewOwed(cmd, a.Spec, dst[start:])
	}
	return dst
}

// admitToPipeline records a command in its pipeline. It appends a reply instead if the command must run elsewhere or later.
// That precedes the checks of its session, so that the session records nothing.
func (s *Store) admitToPipeline(dst []byte, cmd *Command, a *exec.Request) (_ []byte, admitted bool) {
	replies := &s.pipeline.replies
	served := !a.Keyed || s.shards.Serves(a.Shard)
	if s.has(release.OrderedPipelines) {
		served = s.pipeline.admit(cmd, a.Spec, served)
	}
	if cmd.Counted && s.outrunsEviction() {
		replies.full = true
	}
	fits := replies.admit(cmd, a.Spec)
	switch {
	case !served:
		replies.missed(cmd, a.Spec)
		return resp.AppendError(dst, s.shards.WrongShard(a.Shard)), false
	case !fits:
		return append(dst, SentBack...), false
	case s.shards.Detached():
		return resp.AppendError(dst, sharding.ErrDetached), false
	}
	a.Read = s.limitOfRead(cmd, a)
	return dst, true
}

// execute checks and runs an admitted command. refusal is that of its admission. executed is false if a refusal came first.
func (s *Store) execute(dst []byte, cmd *Command, a *exec.Request, refusal string) (reply []byte, executed bool) {
	evicts := (a.Grows || a.MayGrow) && !s.has(release.LoggedVictims)
	if evicts {
		s.evictAtLimit()
	}
	if refusal == "" {
		refusal = s.check(cmd, a)
	}
	if refusal != "" {
		return resp.AppendError(dst, refusal), false
	}

	deadlines := s.space.Expires + s.space.DatesSet
	reply = s.runLogged(dst, cmd, a)
	if s.exec.Pausing.Ruined {
		return reply, true
	}
	refused := cmd.LowDisk && shortage.RefusedForDisk(reply[len(dst):])
	if refused {
		s.lowDisk.RecordInVain(int64(cmd.Size()))
	}
	if added := s.space.Expires + s.space.DatesSet - deadlines; added > exec.ReapPerCommand {
		s.reapMany(added)
	}
	if evicts {
		s.evictAtLimit() // as in Redis, before the next read
	}
	return reply, !refused
}

// check returns the error for an admitted command that must not run now, or "".
func (s *Store) check(cmd *Command, a *exec.Request) (refusal string) {
	switch {
	case !command.Runs(a.Spec) && a.Transaction == nil:
		return command.ErrNested
	case a.Spec.Flags&command.QueryOnly != 0:
		return command.ErrQueryOnly
	case cmd.Session.IsValid() && !a.Keyed && !a.Write:
		return command.ErrOnceKeyless
	case s.replicaOf.Withholds(&a.Admission):
		return errLoading
	}
	return s.refuseOrDefer(cmd, a)
}

// runLogged executes a command that has passed its checks, and commits or discards it.
func (s *Store) runLogged(dst []byte, cmd *Command, a *exec.Request) []byte {
	out := s.exec.Execute(&s.plan.logged, dst, cmd, a)
	switch out.Result {
	case exec.Done:
		s.watchDeletions(cmd, &a.Admission)
		s.commit(a)
		if s.exec.Lookups != (command.Lookups{}) {
			s.countLookups(&s.exec.Call)
		}
	case exec.Overdrawn:
		s.discard()
		if a.Read.Applies {
			out.Reply = s.sendReadBack(out.Reply[:len(dst)], cmd)
		}
	case exec.Dropped:
	}
	s.countLoggedWork(s.exec.End())
	return out.Reply
}

// endCommand drops all references to a finished command and its reply.
func (s *Store) endCommand() {
	s.decoded.Release()
	s.admitted.Key, s.admitted.Transaction = nil, nil
	s.exec.Call.Args, s.exec.Call.Out = nil, nil
}
