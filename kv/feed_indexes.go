package kv

import (
	"slices"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/search"
)

// Redis drops its indexes for a full copy, and cannot read the definitions in diskv's file. So the feed repeats them after each
// such copy, and when the setting replica-modules gains search. Replicas that have them already change nothing.

var _ search.Recorder = (*effect.Recorder)(nil)

// Indexes returns the definitions of the indexes, by database and name.
func (m *Image) Indexes() []indexdef.Definition { return m.indexes.Definitions() }

// indexFeatures returns what a replica needs for the indexes of a database; see [effect.IndexFeatures].
func indexFeatures(db int, s *command.Settings) rdb.Features {
	return effect.IndexFeatures(db, rdb.Dialect(s.Dialect), replicaModules(s))
}

// fedIndexes returns the definitions that other servers than diskv get.
func fedIndexes(all search.Snapshot, s *command.Settings) []indexdef.Definition {
	if indexFeatures(0, s) == 0 {
		return nil
	}
	return slices.DeleteFunc(all.Definitions(), func(d indexdef.Definition) bool { return indexFeatures(d.DB, s) == 0 })
}

// repeatIndexes records the definitions again. The feed must be on.
func (f *feed) repeatIndexes(all search.Snapshot, at feedFacts) {
	f.beginCommands(at)      // the present batch may have changed the settings
	f.recorder.Charge(false) // the callers change state that has no undo
	for _, d := range fedIndexes(all, at.settings) {
		f.recorder.DefineIndex(d)
	}
}

const errFrozenFeed = "TRYAGAIN the feed stands still until diskvctl migrate has ended"

// awaitedIndexes reports whether the reader of a full copy needs the definitions in the feed. It fails if they would stop its link.
func (m *Image) awaitedIndexes(o RDBOptions) (awaited bool, _ error) {
	if o.ForDiskv || o.WithoutKeys {
		return false, nil
	}
	all := fedIndexes(m.indexes.Snapshot, &m.setup.settings)
	if lacking := indexFeatures(0, &m.setup.settings) & o.Absent; lacking != 0 && len(all) > 0 {
		return false, rdb.ModuleError{By: all[0].String(), Feature: lacking}
	}
	return len(all) > 0, nil
}
