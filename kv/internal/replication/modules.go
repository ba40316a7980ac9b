package replication

import (
	"diskv/internal/data/datatype"
	"diskv/internal/quoted"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/script"
	"diskv/kv/internal/command"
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
