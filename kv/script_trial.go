package kv

import (
	"errors"
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/idlewrite"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// Applications call their reading scripts with EVALSHA, like all others, and a slot for each call would cost an fsync. So a
// member may try such a call as a linearizable query. The trial ends at the first step that needs the log, such as a write,
// and the member then submits the same command. Otherwise its reply is the one that a slot would have given.
//
// A trial ends like an overdrawn budget, which pcall cannot catch. A script could otherwise swallow the refusal, and report a
// write that has never happened. The script then runs again, so the side effects of a trial wait for its success. script_chance.go
// lists what that second run could see differently.

// trial is the run of a script or a plain write in a query, although its command may write.
type trial struct {
	running     bool
	declined    bool // it has ended, and needs the log
	onlyRefuses bool // nobody gets another reply than the refusal of a low disk; see low_disk.go
	atReplica   bool // see [Store.TryAsReplica]

	// The side effects that wait. Those on the tally are in [counting.deferred].
	holding  bool
	bytes    int
	accessed []deferredAccess
	effects  []func()
	misfits  []callKind // counted already; see recordForCluster
}

const (
	// maxHeldEffects bounds the bytes of side effects that wait. A trial with more lets them happen, so it may be counted twice.
	maxHeldEffects = 8 << 20
	// effectBytes is the size of one effect or argument, besides its text.
	effectBytes = 32
	// keptEffects is the number of effects whose memory the next trial reuses.
	keptEffects = 1 << 15
)

// errNeedsLog ends a trial. No client gets it.
const errNeedsLog = command.ErrNeedsLog

// ObserveScripts makes the store report whether a run of EVAL, EVALSHA or FCALL has needed the log; nil ends that. It reports
// logged runs, and trials that succeed. name is the first argument, and is valid only during the call.
func (s *Store) ObserveScripts(observe func(name []byte, neededLog bool)) {
	s.scripting.observe = observe
}

// TryAsReplica sets whether trials keep new scripts to this member, as EVAL_RO does. That is for a member whose clients
// would get a redirect in place of a slot.
func (s *Store) TryAsReplica(atReplica bool) { s.trial.atReplica = atReplica }

// runTrial runs the decoded command as a trial. The caller drops or releases its effects.
func (s *Store) runTrial(dst []byte, now int64, a *admission) *command.Call {
	t := &s.trial
	t.running = true
	t.declined = false
	t.holding = true
	s.counting.deferring = true
	c := s.newCall(dst, s.now(), max(s.logTime, now)/nanosPerMilli)
	c.NowIsBound = s.leased.timeIsBound && !t.onlyRefuses
	effects := s.space.Effects
	s.start(c, &s.decoded, a)
	s.space.Effects = effects // an undo leaves them, because in the log every member has the same ones
	t.running = false
	return c
}

// try runs the decoded write as a trial. It appends no reply if the write needs the log. retry means that the
// trial must run again, when the state has what it waits for.
func (s *Store) try(dst []byte, now int64, a *admission) (reply []byte, retry bool) {
	if !s.has(release.ScriptTrials) {
		return dst, false
	}
	c, t := s.runTrial(dst, now, a), &s.trial
	postponed := s.values.Postponed()
	if postponed || t.declined || c.MustRetry {
		s.dropEffects()
		return dst, postponed || !t.declined
	}
	s.releaseEffects(c.Now)
	if a.crossed || s.decoded.DB != 0 {
		s.stats.clusterCheck.recordAdmitted(&s.decoded, a, c.Now+s.wallOffset)
	}
	return c.Out, false
}

// lacksReply reports whether a run has been ended, and only the log can tell its reply. The refusal of a low disk is final.
func lacksReply(b *work.Budget) bool { return b.Overdrawn() && b.Refusal != errLowDisk }

// lacksValue reports whether a command has ended for a value that nobody can read. A trial then fails like any read.
func lacksValue(b *work.Budget) bool {
	return b.Missing() != nil && !errors.Is(b.Missing(), cold.ErrLater)
}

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
		s.stats.clusterCheck.takeBack(kind)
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
	if !h.screens || h.neededLog || a.spec == nil {
		return true
	}
	switch {
	case refusal == errLowDisk: // the log would have the same stamp
		return true
	case a.write && (refusal != "" || !h.isIdle(a.spec, args)): // the log has the present limits and stamps
		return h.needLog()
	case a.spec.Name == "time" && storeOf(h.outer).trial.onlyRefuses:
		storeOf(h.outer).lowDisk.trialTimed = true
		return true
	case differsInLog(a.spec):
		return h.needLog()
	}
	return true
}

// differsInLog reports whether a read may get another reply in the log than in a trial.
func differsInLog(spec *Spec) bool {
	return spec.Flags&(command.ByLog|command.KeepsCursors|command.NoView) != 0
}

// The writes that change nothing while all their keys are absent, and those for which the first key is enough. With them
// a worker polls an empty queue. The last ones can be attempts at a lock.
var (
	idleWithoutKeys   = specsOf(slices.Concat(idlewrite.Names(idlewrite.NoKeys), idlewrite.Names(idlewrite.NoElements))...)
	idleWithoutSource = specsOf(idlewrite.Names(idlewrite.NoSource)...)
	idleWhileTaken    = specsOf(idlewrite.Names(idlewrite.KeyTaken)...)
)

// endsOwnTrial has the writes to streams that end a trial by themselves, before their first change.
var endsOwnTrial = specsOf(slices.Concat(idlewrite.Names(idlewrite.NoDelivery), idlewrite.Names(idlewrite.NoExcess))...)

func specsOf(names ...string) map[*Spec]bool {
	specs := make(map[*Spec]bool)
	for _, s := range keyCommands {
		if slices.Contains(names, s.Name) {
			specs[s] = true
		}
	}
	return specs
}

// isIdle reports whether a write may run in a trial. Most such writes certainly change nothing, or end the trial before a change.
// One that depends on elements, and any write on a low disk, may end it afterwards.
func (h *scriptHost) isIdle(spec *Spec, args [][]byte) bool {
	screening := storeOf(h.outer).trial.onlyRefuses // the key may have changed when the log runs the script
	if h.outer.LowDisk && !h.outer.Logged && !screening && undoableWrites[spec] {
		return true
	}
	if endsOwnTrial[spec] {
		return !screening && len(args) <= idlewrite.MaxArgs
	}
	if !screening && dependsOnElements(spec, args) {
		return !isWithheld(&h.inner, args[1])
	}
	if idleWhileTaken[spec] {
		return !screening && idlewrite.KindOf(spec.Name, args) != 0 && isTaken(&h.inner, args[1])
	}
	needsSource := idleWithoutSource[spec]
	return (needsSource || idleWithoutKeys[spec]) && len(args) <= idlewrite.MaxArgs && lacksKeys(&h.inner, spec, args, needsSource)
}

// screenOutcome looks at the outcome of a logged command of a script, to learn whether a trial would have answered it.
func (h *scriptHost) screenOutcome(a *admission, reply []byte, changed bool) {
	if !h.screens || !a.write || !h.outer.Logged || h.neededLog {
		return
	}
	if endsOwnTrial[a.spec] {
		changed = !idlewrite.IsEmpty(reply) // a logged poll of a stream always refreshes its consumer
	}
	if changed {
		h.needLog()
	}
}

// endScreening makes the last checks of a run that has begun after some work of its command, and tells the observer.
func (h *scriptHost) endScreening(workBefore int) {
	c, s := h.outer, storeOf(h.outer)
	if !h.screens || c.Budget.Missing() != nil {
		return
	}
	// Only the log brings an event, such as keymiss, to the subscribers of all members.
	hasEffects := s.publisher.pending != nil || s.trial.running && s.space.Journal.Len() > 0
	if hasEffects || lacksReply(c.Budget) || c.Budget.Used()-workBefore > program.TrialWork(c) {
		h.needLog()
	}
	if observe := s.scripting.observe; observe != nil && (c.Logged || !h.neededLog && !c.MustRetry && !s.trial.onlyRefuses) {
		observe(c.Args[1], h.neededLog)
	}
}
