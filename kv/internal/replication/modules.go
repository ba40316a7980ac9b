package replication

import (
	"slices"

	"diskv/internal/data/datatype"
	"diskv/internal/quoted"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/script"
	"diskv/kv/internal/command"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/search"
)

// A Redis without a module drops its data for a full copy, and then fails at the first key of that module. In the
// feed it skips the module's commands. Its handshake names no modules, and even Redis 8 may be built without them.
// So a replica gets such keys only if the setting replica-modules names their module.

// Modules returns the features of the modules in the setting replica-modules.
func Modules(s *command.Settings) (all rdb.Features) {
	for i, m := range datatype.Modules {
		if s.ReplicaModules&(1<<i) != 0 {
			all |= rdb.FeatureOfModule(m)
		}
	}
	return all
}

// LibraryFeatures returns what a replica needs to load a function library.
func LibraryFeatures(l *script.Library) rdb.Features {
	f := rdb.Libraries
	if l.NeedsValkey() {
		f |= rdb.ValkeyLibraries
	}
	if l.NeedsClock() {
		f |= rdb.ClockLibraries
	}
	return f
}

// DescribeLibrary names a function library in a message.
func DescribeLibrary(l *script.Library) string { return quoted.Sprintf("library %.200q", l.Name) }

// Redis drops its indexes for a full copy, and cannot read the definitions in diskv's file. So the feed repeats them after each
// such copy, and when the setting replica-modules gains search. Replicas that have them already change nothing.

var _ search.Recorder = (*effect.Recorder)(nil)

// IndexFeatures returns what a replica needs for the indexes of a database; see [effect.IndexFeatures].
func IndexFeatures(db int, s *command.Settings) rdb.Features {
	return effect.IndexFeatures(db, rdb.Dialect(s.Dialect), Modules(s))
}

// fedIndexes returns the definitions that other servers than diskv get.
func fedIndexes(all search.Snapshot, s *command.Settings) []indexdef.Definition {
	if IndexFeatures(0, s) == 0 {
		return nil
	}
	return slices.DeleteFunc(all.Definitions(), func(d indexdef.Definition) bool { return IndexFeatures(d.DB, s) == 0 })
}

// RepeatIndexes records the definitions again. The feed must be on.
func (f *Feed) RepeatIndexes(at Facts) {
	f.BeginCommands(at)      // the present batch may have changed the settings
	f.recorder.Charge(false) // the callers change state that has no undo
	for _, d := range fedIndexes(at.Indexes, at.Settings) {
		f.recorder.DefineIndex(d)
	}
}

// AwaitsIndexes reports whether the reader of a full copy needs the definitions in the feed. It fails if they would stop
// its link, because they need one of the absent features.
func AwaitsIndexes(indexes search.Snapshot, s *command.Settings, absent rdb.Features) (bool, error) {
	all := fedIndexes(indexes, s)
	if lacking := IndexFeatures(0, s) & absent; lacking != 0 && len(all) > 0 {
		return false, rdb.ModuleError{By: all[0].String(), Feature: lacking}
	}
	return len(all) > 0, nil
}
