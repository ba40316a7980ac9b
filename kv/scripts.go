package kv

import (
	"diskv/kv/internal/program"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/sharding"
)

// Package scripting runs scripts and functions, and package program stores them. This file connects both with the store, and
// with the other groups of a cluster.

// scriptCommands are the commands that scripts can name.
var scriptCommands = scripting.Callable(commands)

func (s *Store) connectScripts() {
	s.scripting.Parts = scripting.Parts{
		Store: storeEnv{s}, Commands: scriptCommands, Exec: &s.exec,
		Programs: &s.programs, Penalties: &s.penalties, State: &s.scripts,
		Shards: s.shards, Link: &s.replicaOf, Scans: &s.caches.scans, ClusterCheck: &s.stats.clusterCheck,
	}
}

func (e storeEnv) DiscardsReply() bool { return e.scripting.Engine.At(e.level).DiscardsReply() }

// The methods of [scripting.Store].

func (e storeEnv) DataLimit() int64     { return e.limit() }
func (e storeEnv) Capacity() int64      { return e.capacity() }
func (e storeEnv) Unused() int64        { return max(e.memoryLimit-e.resident(), 0) }
func (e storeEnv) CompiledShare() int64 { return e.programs.CompiledShare(e.level, e.memoryLimit) }

// ScriptDenial is a command that a script could not execute for lack of a permission.
type ScriptDenial = scripting.Denial

// Scripts returns the means of this member to run scripts, with their reports and their cache.
func (s *Store) Scripts() *scripting.Scripts { return &s.scripting }

// ObserveScripts makes the store report whether a run of EVAL, EVALSHA or FCALL has needed the log; nil ends that. It reports
// logged runs, and trials that succeed. name is the first argument, and is valid only during the call.
func (s *Store) ObserveScripts(observe func(name []byte, neededLog bool)) {
	s.scripting.Observe = observe
}

// Date returns the present date of a slot, in µs. No earlier logged script has seen a later TIME, and no later one sees an earlier TIME.
func (s *Store) Date() int64 { return s.scripts.Date(s.logTime/1000 + s.wallOffset*1000) }

// ProgramCounts describes the scripts and functions of a store.
type ProgramCounts struct {
	program.Counts
	Memory        int64 // their part of [Store.Memory]
	LibraryMemory int64 // the part of that which is no script
	Flushed       int64 // Unix time in ms of the last SCRIPT FLUSH in a cluster that this group knows of; 0: none
}

// Programs counts the scripts and functions.
func (s *Store) Programs() ProgramCounts {
	return ProgramCounts{
		Counts: s.programs.Counts(),
		Memory: s.programs.Memory(s.level), LibraryMemory: s.programs.LibraryMemory(s.level),
		Flushed: s.programs.ScriptsFlushed(),
	}
}

// DroppedLibrary is a function library that a rise of the level has removed, because it fails to load at that level.
type DroppedLibrary = program.Dropped

// reloadLibraries loads the libraries at a new level.
func (s *Store) reloadLibraries() {
	reloaded, dropped := s.programs.Reloaded(&s.scripting.Engine, s.level)
	s.programs = reloaded
	s.droppedLibraries = append(s.droppedLibraries, dropped...)
}

// TakeDroppedLibraries removes and returns the libraries that rises have dropped. No image has them, so the caller must save them.
func (s *Store) TakeDroppedLibraries() []DroppedLibrary {
	dropped := s.droppedLibraries
	s.droppedLibraries = nil
	return dropped
}

// ProgramChanges is a part of a group's history of libraries and loaded scripts.
type ProgramChanges struct {
	Encoded []byte // for [Store.MergeCommand] of another group
	Last    uint64 // the version up to which the part reaches
	More    bool   // the history continues
}

// SharesPrograms reports whether the group has one set of libraries and loaded scripts with
// the other groups of its cluster.
func (s *Store) SharesPrograms() bool {
	return s.scripting.SharesPrograms(s.level)
}

// sharePrograms enters the present programs into the ledger when the group begins to share them.
func (s *Store) sharePrograms() {
	if s.SharesPrograms() {
		s.programs = s.programs.Shared()
	}
}

// ProgramsVersion returns the number of changes of shared programs that the group has made
// or learned.
func (s *Store) ProgramsVersion() uint64 { return s.programs.Version() }

// ProgramsAfter returns the first changes after a version that are still in force.
func (s *Store) ProgramsAfter(version uint64) (changes ProgramChanges) {
	changes.Encoded, changes.Last, changes.More = s.programs.After(version)
	return changes
}

// MergeCommand returns the log command that adds another group's changes to this group. It
// returns nil if the group lacks none of them. The command may be applied late or repeatedly.
// Its reply is OK, or an error if a source does not compile.
func (s *Store) MergeCommand(changes []byte) ([]byte, error) {
	lacking, err := s.programs.Lacking(changes)
	if lacking == nil {
		return nil, err
	}
	return sharding.AppendPayload(nil, sharding.KindPrograms, lacking), nil
}

// mergePrograms applies the changes of another group, all or none. The memory limit does not
// refuse them: a full group must run the same functions as the others, and their weight is limited.
func (s *Store) mergePrograms(changes []byte) (refusal string) {
	if !s.SharesPrograms() {
		return "ERR this group does not share its programs yet"
	}
	p, cost, err := s.programs.Merged(changes, &s.scripting.Engine, s.level, s.limit())
	s.work += cost
	if err != nil {
		return "ERR malformed change of programs in the log: " + err.Error()
	}
	s.programs = p
	s.stats.unsaved++
	s.space.AddEffect(p.Version()<<32 ^ uint64(p.Weight()))
	return ""
}

// MayWrite reports whether a command of the log counts as a write for Redis. Scripts with the
// flag no-writes do not, and neither does SCRIPT.
func (s *Store) MayWrite(p *Prepared) bool {
	return p.hasPart(func(spec *Spec, args [][]byte) bool { return scripting.MayWrite(s.programs, spec, args) })
}
