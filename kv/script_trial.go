package kv

import (
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/idlewrite"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
)

// Applications call their reading scripts with EVALSHA, like all others, and a slot for each call would cost an fsync. So a
// member may try such a call as a linearizable query. The trial ends at the first step that needs the log, such as a write,
// and the member then submits the same command. Otherwise its reply is the one that a slot would have given.
//
// A trial ends like an overdrawn budget, which pcall cannot catch. A script could otherwise swallow the refusal, and report a
// write that has never happened. The script then runs again, so the side effects of a trial wait for its success. script_chance.go
// lists what that second run could see differently.

// trial is the present dry run; see dry_run.go.
type trial struct {
	running   bool
	purpose   dryPurpose
	declined  bool // it has ended, and needs the log
	atReplica bool // see [Store.TryAsReplica]
	result    dryRun
	refusals  earlyRefusals

	// The side effects that wait. Those on the tally are in [counting.deferred].
	holding  bool
	bytes    int
	accessed []deferredAccess
	effects  []func()
	misfits  []audit.CallKind // counted already; see recordForCluster
}

const (
	// maxHeldEffects bounds the bytes of side effects that wait. A trial with more lets them happen, so it may be counted twice.
	maxHeldEffects = 8 << 20
	// effectBytes is the size of one effect or argument, besides its text.
	effectBytes = 32
	// keptEffects is the number of effects whose memory the next trial reuses.
	keptEffects = 1 << 15
)

// ObserveScripts makes the store report whether a run of EVAL, EVALSHA or FCALL has needed the log; nil ends that. It reports
// logged runs, and trials that succeed. name is the first argument, and is valid only during the call.
func (s *Store) ObserveScripts(observe func(name []byte, neededLog bool)) {
	s.scripting.observe = observe
}

// TryAsReplica sets whether trials keep new scripts to this member, as EVAL_RO does. That is for a member whose clients
// would get a redirect in place of a slot.
func (s *Store) TryAsReplica(atReplica bool) { s.trial.atReplica = atReplica }

// effect runs a side effect of a script, in a trial only after its success. bytes is the memory that it keeps until then.
func (t *trial) effect(bytes int, run func()) {
	if !t.holding {
		run()
		return
	}
	t.effects = append(t.effects, run)
	t.bytes += effectBytes + bytes
}

// holdCommand counts the memory that a trial keeps for one command of its script.
func (s *Store) holdCommand(args [][]byte, now int64) {
	t := &s.trial
	for _, arg := range args {
		t.bytes += 2*effectBytes + len(arg) // it may also be the key of an access
	}
	if t.bytes+effectBytes*len(t.accessed) > maxHeldEffects {
		s.releaseEffects(now)
	}
}

// releaseEffects lets the side effects of a trial happen, and all further ones at once. now is in ms.
func (s *Store) releaseEffects(now int64) {
	t := &s.trial
	c := command.Call{Now: now, Budget: &s.budget}
	for _, a := range t.accessed {
		s.work++ // varies the draws of LFU
		c.DB = &s.space.DBs[a.db]
		s.access(&c, a.item, a.item)
	}
	s.counting.settle(true)
	for _, run := range t.effects {
		run()
	}
	t.forget()
}

// dropEffects removes the traces of a trial.
func (s *Store) dropEffects() {
	s.counting.settle(false)
	for _, kind := range s.trial.misfits {
		s.stats.clusterCheck.TakeBack(kind)
	}
	s.trial.forget()
}

func (t *trial) forget() {
	t.holding = false
	t.bytes = 0
	t.accessed = emptied(t.accessed)
	t.effects = emptied(t.effects)
	t.misfits = emptied(t.misfits)
}

// emptied returns an empty list, in the same memory unless that is large.
func emptied[T any](list []T) []T {
	if cap(list) > keptEffects {
		return nil
	}
	clear(list)
	return list[:0]
}

// needLog notes that the run needs the log, and ends it if it is a trial. It returns false in that case.
func (h *scriptHost) needLog() (goesOn bool) {
	s := storeOf(h.outer)
	if h.chance.drewInTrial && !h.neededLog {
		s.scripting.reruns.addLoggedByChance(h.outer.Args[1])
	}
	h.neededLog = true
	if s.trial.running {
		h.outer.Budget.Abandon(errNeedsLog)
		return false
	}
	return true
}

// screen looks at the next command of a script, which admit has judged. It returns false if that ends a trial.
// Logged runs make the same checks, so that the member knows whether the next trial will pay.
func (h *scriptHost) screen(a *admission, args [][]byte, refusal string) (goesOn bool) {
	if !h.screens || h.neededLog || a.Spec == nil {
		return true
	}
	t := &storeOf(h.outer).trial
	if t.purpose == forRefusal {
		return h.screenToEnd(a, refusal)
	}
	refusedEarly := t.refusals.take(refusal)
	switch {
	case refusal == verdict.LowDisk || refusedEarly: // the log would have the same stamp, or the same limit
		return true
	case a.Write && (refusal != "" || !h.mayRunDry(a.Spec, args)): // the log has the present limits and stamps
		return h.needLog()
	case a.Spec.Name == "time" && t.refusals.on:
		t.refusals.readTime = true
		return true
	case differsInLog(a.Spec):
		return h.needLog()
	}
	return true
}

// screenToEnd is screen for a run whose reply nobody gets. It ends only before a write that it cannot roll back, or a count of subscribers.
func (h *scriptHost) screenToEnd(a *admission, refusal string) (goesOn bool) {
	lasts := a.Write && !rollsBack(a.Spec)
	countsSubscribers := a.Spec.Flags&command.ByLog != 0 && a.Spec.Name != "time"
	if refusal == "" && (lasts || countsSubscribers) {
		return h.needLog()
	}
	return true
}

// differsInLog reports whether a read may get another reply in the log than in a trial.
func differsInLog(spec *Spec) bool {
	return spec.Flags&(command.ByLog|command.KeepsCursors|command.NoView) != 0
}

func specsOf(names ...string) map[*Spec]bool {
	specs := make(map[*Spec]bool)
	for _, s := range keyCommands {
		if slices.Contains(names, s.Name) {
			specs[s] = true
		}
	}
	return specs
}

// mayRunDry reports whether a write of the script may run in a dry run, which ends if it changes anything.
func (h *scriptHost) mayRunDry(spec *Spec, args [][]byte) bool {
	return h.outer.TriesOnLowDisk() && undoableWrites[spec] || isOftenIdle(&h.inner, spec, args)
}

// screenOutcome looks at the outcome of a logged command of a script, to learn whether a trial would have answered it.
func (h *scriptHost) screenOutcome(a *admission, reply []byte, changed bool) {
	if !h.screens || !a.Write || !h.outer.Logged || h.neededLog {
		return
	}
	if endsOwnTrial[a.Spec] {
		changed = !idlewrite.IsEmpty(reply) // a logged poll of a stream always refreshes its consumer
	}
	if changed {
		h.needLog()
	}
}

// endScreening makes the last checks of a run that has begun after some work of its command, and tells the observer.
func (h *scriptHost) endScreening(workBefore int) {
	c, s := h.outer, storeOf(h.outer)
	if !h.screens || c.Budget.Missing() != nil || s.trial.purpose == forRefusal {
		return
	}
	// Only the log brings an event, such as keymiss, to the subscribers of all members.
	hasEffects := s.publisher.pending != nil || s.trial.running && s.space.Journal.Len() > 0
	if hasEffects || lacksReply(c.Budget) || c.Budget.Used()-workBefore > program.TrialWork(c) {
		h.needLog()
	}
	onlyRefuses := s.trial.refusals.given || s.trial.refusals.readTime
	if observe := s.scripting.observe; observe != nil && (c.Logged || !h.neededLog && !c.MustRetry && !onlyRefuses) {
		observe(c.Args[1], h.neededLog)
	}
}
