package kv

import (
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/search"
)

// A member with a lease knows the commands that a client may have seen executed, but has not applied them all. It may
// still answer a read if none of them touches its keys. Only the table of commands knows these keys.

// LocalReads returns the setting local-reads. It is false while FT.DROPINDEX deletes in steps, because no command names those keys.
func (s *Store) LocalReads() bool { return s.setup.Settings.LocalReads != 0 && !s.indexes.Dropping() }

// Footprint calls visit for the keys that a command of the log may change, or that a query may read, in any
// database. It returns false if more is possible: other keys, users, settings or shards. It may be called
// while another command pauses.
func (s *Store) Footprint(encoded []byte, visit func(key []byte)) (named bool) {
	h, body, headed := origin.Cut(encoded)
	if headed && h.Kind != origin.Command && h.Kind != origin.Attempt {
		return h.Kind != origin.Whole
	}
	return footprint(&s.footprinted, body, visit)
}

// maxFootprint is the number of arguments from which a question to the leader costs less than a look at the keys.
const maxFootprint = 4096

var evictSpec, _ = commands.Lookup([]byte(eviction.CommandName))

// footprint is [Store.Footprint] for a command without a head. cmd is scratch memory.
func footprint(cmd *Command, encoded []byte, visit func(key []byte)) (named bool) {
	defer cmd.Release()
	if cmd.Decode(encoded, release.Current) != nil {
		return false // such as a step of a migration
	}
	r, refusal := commands.Resolve(cmd.Args)
	switch {
	case refusal != "":
		return false
	case r.Spec == evictSpec:
		for i := eviction.FirstVictim + 1; i < len(cmd.Args); i += 2 {
			visit(cmd.Args[i])
		}
		return true
	case search.BeginsScan(r.Spec):
		return true // only the readers of indexes see its effect, and every slot touches those
	case len(cmd.Args) > maxFootprint:
		return false
	case !command.IsTransaction(r.Spec):
		return visitKeys(r.Spec, cmd.Args, visit)
	}
	var a exec.Request
	if a.AdmitAs(commands, r.Spec, cmd.Args, nil) != "" {
		return false
	}
	for _, w := range a.Transaction.Watched {
		visit(w.Key)
	}
	return visitRead(r.Spec, a.Transaction, cmd.Args, visit)
}

// visitKeys is footprint for a command that is no transaction.
func visitKeys(s *Spec, args [][]byte, visit func(key []byte)) (named bool) {
	if s.Flags&PubSub != 0 {
		return true
	}
	if s.Flags&(command.RunsScript|command.AllKeys) != 0 || command.ReadsUnnamed(s) {
		return false
	}
	for i := range command.KeyPositions(s, args) {
		visit(args[i])
		named = true
	}
	return named
}
