package kv

import "diskv/kv/internal/scripting"

// This file connects package scripting with the store, and has its public names.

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
