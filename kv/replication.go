package kv

import (
	"errors"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/request"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/search"
)

// Package replication has the stream to replicas and the link to a source. This file gives them the facts of the
// store, executes the commands of a source, and holds its full copy in a second store.

const errLoading = "LOADING Redis is loading the dataset in memory"

// Feed returns the backlog of the feed, or nil while the feed is off. Each new feed has a new
// backlog. The store appends the effects of a command when it commits them.
func (s *Store) Feed() *backlog.Backlog { return s.feed.Backlog() }

// EndFeed prepares the image for a new group, whose history no replica of the old one has.
func (m *Image) EndFeed() { m.feed = replication.FeedImage{} }

// ReplicatesMessages reports whether the feed wants the messages of plain PUBLISH and SPUBLISH commands.
func (s *Store) ReplicatesMessages() bool {
	return s.feed.WantsMessages(&s.replicaOf, s.level, &s.setup.Settings)
}

// ReplicaModules returns the features of the modules in the setting replica-modules.
func (s *Store) ReplicaModules() rdb.Features { return replication.Modules(&s.setup.Settings) }

// Source returns the state of REPLICAOF. The caller must only read it.
func (s *Store) Source() *upstream.State { return &s.replicaOf.State }

// Switchover returns the state of diskvctl migrate. The caller must only read it.
func (s *Store) Switchover() *switchover.State { return &s.replicaOf.Move }

// ForgetSource prepares the store for a restored group. The source would otherwise overwrite the
// restored data at once.
func (s *Store) ForgetSource() { s.replicaOf = replication.Link{} }

// IgnoresCap reports whether maxmemory is without effect. The source decides what is evicted, and counts its
// memory in its own way, so the same number would refuse a full cache.
func (s *Store) IgnoresCap() bool { return s.replicaOf.Following() }

// StagedKeys returns the number of keys of a full copy that is not visible yet.
func (s *Store) StagedKeys() int {
	if staged := s.staged(); staged != nil {
		return staged.Keys()
	}
	return 0
}

var _ replication.Env = storeEnv{}

func (e storeEnv) AddWork(work int64) { e.work += work }
func (e storeEnv) ReviewWaiters()     { e.observers.waiters.reviewAll() }

func (e storeEnv) Replication() (*replication.Feed, *replication.Link, replication.Facts) {
	return &e.feed, &e.replicaOf, e.feedFacts()
}

func (s *Store) feedFacts() replication.Facts {
	return replication.Facts{
		Level: s.level, Now: s.now(), WallOffset: s.wallOffset, WorkingMemory: s.workingMemory,
		Settings: &s.setup.Settings, Programs: s.programs, Indexes: s.indexes.Present(),
	}
}

// commitFeed appends the effects since the last commit, if the feed is on.
func (s *Store) commitFeed() {
	if s.feed.On() {
		s.work += s.feed.Commit(s.programs, s.setup.Settings.FeedBacklog)
	}
}

func (s *Store) stepFacts() replication.StepFacts {
	return replication.StepFacts{
		Level: s.level, Date: command.AddSaturated(s.now(), s.wallOffset), MemoryLimit: s.memoryLimit,
		Space: &s.space, Commands: commands, Pause: s.exec.Pausing.Pause,
	}
}

// applyStep executes an [upstream.Step], and returns its refusal or nothing.
func (s *Store) applyStep(encoded []byte) (refusal string) {
	return s.replicaOf.Apply(encoded, s.stepFacts(), linkHost{s})
}

// executeFromSource runs an admitted command of the source, and discards its reply.
func (s *Store) executeFromSource(cmd *Command, a *request.Admission) replication.Outcome {
	defer s.endCommand()
	s.admitted = exec.Request{Admission: *a}
	s.replan()
	reply := s.runLogged(s.discarded[:0], cmd, &s.admitted)
	return replication.Outcome{DB: s.exec.Call.DB.Number, Failure: command.ErrorText(reply), Last: s.exec.Call.Args}
}

// sourceTarget is the [replication.Target] of a store.
type sourceTarget struct {
	store  *Store
	paused int64 // the work of the store at the last pause
}

func (t *sourceTarget) Prefetch(db uint8, keys [][]byte) {
	t.store.caches.prefetch.keys(&t.store.space.DBs[db], keys, 1)
}

func (t *sourceTarget) Execute(cmd *Command, a *request.Admission) replication.Outcome {
	return t.store.executeFromSource(cmd, a)
}

func (t *sourceTarget) Pause() (going bool) {
	p := &t.store.exec.Pausing
	if p.Pause != nil && t.store.work-t.paused > int64(p.Interval) {
		t.paused = t.store.work
		p.Ruined = !p.Pause()
	}
	return !p.Ruined
}

// stagedCopy is the [replication.Copy] of a store. It has the settings of its group.
type stagedCopy struct{ *Store }

func (c stagedCopy) Resident() int64 {
	if c.setup.Settings.ValuesOnDisk == 0 {
		return c.Memory()
	}
	return c.Memory() - c.space.Spillable.Spared()
}

// staged returns the full copy that is arriving, or nil.
func (s *Store) staged() *Store {
	c, _ := s.replicaOf.Staged.(stagedCopy)
	return c.Store
}

// linkHost is the [replication.Host] of a store.
type linkHost struct{ store *Store }

func (h linkHost) Full(reserve int64) bool  { return h.store.memory().Full(reserve) }
func (h linkHost) Live() replication.Target { return &sourceTarget{h.store, h.store.work} }

func (h linkHost) NewCopy() replication.Copy {
	s, staged := h.store, New()
	staged.useValues(s.values)
	staged.level = s.level
	staged.space.Slot = s.space.Slot
	staged.logTime = s.logTime
	return stagedCopy{staged}
}

func (h linkHost) Stage(staged replication.Copy, fill func(replication.Target)) {
	s, into := h.store, staged.(stagedCopy).Store
	into.level = s.level
	into.setup.Settings = s.setup.Settings
	into.workingMemory = s.workingMemory
	into.space.Slot = s.space.Slot
	into.logTime = s.logTime
	into.wallOffset = s.wallOffset
	into.setup.Settings.Events = 0
	into.indexLimits.group = storeEnv{s}
	if s.has(release.GrownValues) && s.workingMemory > 0 { // the header of a filter allocates all layers at once
		into.workingMemory = max(s.workingMemory, s.memoryLimit-s.resident())
	}
	into.takeProgress(s)
	fill(&sourceTarget{into, into.work})
	s.takeProgress(into)
	into.stall = stall{}
}

// takeProgress continues the slot that another store has worked on.
func (s *Store) takeProgress(from *Store) {
	s.space.Effects, s.exec.DrawnInBatch = from.space.Effects, from.exec.DrawnInBatch
	s.work = from.work
	s.stall = from.stall
	s.exec.Pausing = from.exec.Pausing
}

// SwapIn runs like a command, which gives it a budget, an undo and all reports of changes.
func (h linkHost) SwapIn(from replication.Copy, cmd *Command) (failure string) {
	s := h.store
	spec := command.WithRun(Spec{Name: "replicaof", Flags: Write}, func(c *command.Call) {
		if from == nil {
			s.takeKeys(c, new(keyspace.NewSpace()), new(search.Set))
			return
		}
		staged := from.(stagedCopy)
		taken := scripting.TakePrograms(c, staged.programs)
		if taken {
			s.takeKeys(c, &staged.space, &staged.indexes)
		}
	})
	return s.executeFromSource(cmd, &request.Admission{Spec: spec}).Failure
}

// takeKeys replaces the keys and the indexes.
func (s *Store) takeKeys(c *command.Call, space *keyspace.Space, indexes *search.Set) {
	s.feed.End() // the replicas of this group need a full copy too
	s.space.TakeOver(space)
	s.indexes.TakeOver(indexes, &s.space)
	c.OK()
}

// writeLink adds the records of the link, and those of its copy.
func (m *Image) writeLink(w *image.Writer) {
	m.replicaOf.Write(w)
	if m.staged != nil {
		w.Fail(m.staged.write(w.Staged()))
	}
}

// readLink reads one of these records.
func (r *restorer) readLink(in *wire.Reader, _ uint32) {
	expect(in, !r.nested)
	link := &r.store.replicaOf
	switch r.kind {
	case image.Source:
		link.ReadSource(in, r.records.Level)
	case image.Switchover:
		link.ReadMove(in, r.records.Level)
	default:
		expect(in, link.State.Phase == upstream.Copying)
		if err := r.ofCopy().record(in.Fixed(in.Len())); err != nil {
			in.Fail(err)
		}
	}
}

var errStaged = errors.New("the staged copy is incomplete, or does not fit its group")

// finishLink gives the link its copy, if the source has one under way.
func (r *restorer) finishLink() error {
	link := &r.store.replicaOf
	switch {
	case link.Following() && r.store.Sharded():
		return errStaged
	case link.State.Phase != upstream.Copying:
		return nil
	case r.staged == nil:
		return errStaged
	}
	staged, err := r.staged.finish()
	if err != nil || staged.Sharded() || staged.Slot() > r.store.Slot() || link.State.Copy.DB >= MaxDatabases {
		return errStaged
	}
	link.Staged = stagedCopy{staged}
	return nil
}
