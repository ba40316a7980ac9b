package kv

import "diskv/kv/internal/scripting"

// This file connects package scripting with the store, and has its public names.

// scriptCommands are the commands that scripts can name.
var scriptCommands = scripting.Callable(commands)

func (s *Store) connectScripts() {
	s.scripting.Parts = scripting.Parts{
		Store: (*storeEnv)(s), Commands: scriptCommands, Exec: &s.exec,
		Programs: &s.programs, Penalties: &s.penalties, State: &s.scripts,
		Shards: s.shards, Link: &s.replicaOf, Scans: &s.caches.scans, ClusterCheck: &s.stats.clusterCheck,
	}
}

func (e *storeEnv) Scripts() *scripting.Scripts { return &e.scripting }
func (e *storeEnv) DiscardsReply() bool         { return e.scripting.Engine.At(e.level).DiscardsReply() }

// The methods of [scripting.Store].

func (e *storeEnv) LogTime() int64       { return e.logTime }
func (e *storeEnv) DataLimit() int64     { return e.store().limit() }
func (e *storeEnv) Capacity() int64      { return e.store().capacity() }
func (e *storeEnv) Unused() int64        { return max(e.memoryLimit-e.store().resident(), 0) }
func (e *storeEnv) CompiledShare() int64 { return e.programs.CompiledShare(e.level, e.memoryLimit) }
func (e *storeEnv) ClusterScope() bool   { return e.store().ClusterScope() }

type (
	// ScriptMessage is a message of redis.log.
	ScriptMessage = scripting.Message
	// ScriptDenial is a command that a script could not execute for lack of a permission.
	ScriptDenial = scripting.Denial
)

// TraceScripts shows each command of a script to trace, before its execution; nil ends
// that. The arguments are valid only during the call.
func (s *Store) TraceScripts(trace func(db uint8, args [][]byte)) { s.scripting.Trace = trace }

// TracesLogged reports, during a call of the trace, whether the script comes from the log.
// Every member then runs it.
func (s *Store) TracesLogged() bool { return s.scripting.TracesLogged() }

// ObserveScripts makes the store report whether a run of EVAL, EVALSHA or FCALL has needed the log; nil ends that. It reports
// logged runs, and trials that succeed. name is the first argument, and is valid only during the call.
func (s *Store) ObserveScripts(observe func(name []byte, neededLog bool)) {
	s.scripting.Observe = observe
}

// TakeMessages returns the first messages of scripts since the last call.
func (s *Store) TakeMessages() []ScriptMessage { return s.scripting.TakeMessages() }

// TakeDenials returns the first denials in scripts since the last call.
func (s *Store) TakeDenials() []ScriptDenial { return s.scripting.TakeDenials() }

// TakeScriptUses returns the command that tells the group about the scripts which calls outside the log have used, or nil.
// It is not meant for embedding.
func (s *Store) TakeScriptUses() []byte { return s.scripting.TakeUses() }

// LendToScripts sets the free memory in bytes that the compiled forms of scripts may take beyond their own share, and returns how much of it
// they have. It is not meant for embedding.
func (s *Store) LendToScripts(bytes int64) (borrowed int64) { return s.scripting.Lend(bytes) }

// Date returns the present date of a slot, in µs. No earlier logged script has seen a later TIME, and no later one sees an earlier TIME.
func (s *Store) Date() int64 { return s.scripts.Date(s.logTime/1000 + s.wallOffset*1000) }
