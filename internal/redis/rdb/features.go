package rdb

import (
	"iter"

	"diskv/internal/data/datatype"
)

// Features is a set of things that a group may have, and some servers lack.
type Features uint16

// The features.
const (
	Libraries Features = 1 << iota
	ClockLibraries
	ValkeyLibraries
	FieldDates
	StreamCounters
	ActiveTimes
	Producers
	ShardMessages
	Documents
	Filters
	RedisEdits
	Indexes
	RedisIndexes
	// LongBackSizes is in none of the sets below, because every server can get such a stream in its own form.
	LongBackSizes

	// AllFeatures are those that depend on the release of a server.
	AllFeatures = Documents - 1
	// OfModules depend on its modules. No dialect has or lacks them, and a replica without them gets a refusal.
	OfModules = Documents | Filters | RedisEdits | Indexes | RedisIndexes
	// Essential are the features without which a replica would have other keys or functions. A server that lacks
	// one gets a refusal while the data has it. The other features are details, and such a server gets the data without them.
	Essential = Libraries | ClockLibraries | ValkeyLibraries | FieldDates
)

var featureTexts = map[Features]string{
	Libraries:       "libraries of functions",
	ClockLibraries:  "libraries that use the table os",
	ValkeyLibraries: "libraries that use the table server or other names of Valkey",
	FieldDates:      "hash fields that expire",
	StreamCounters:  "the counters entries-added, max-deleted-entry-id and entries-read of streams",
	ActiveTimes:     "the active times of consumers",
	Producers:       "the idempotent producers of streams",
	ShardMessages:   "the messages of SPUBLISH",
	Documents:       "JSON documents (module ReJSON)",
	Filters:         "Bloom filters (module bf of Redis)",
	RedisEdits:      "the JSON edits of Redis (those of Valkey need its rdb-dialect)",
	LongBackSizes:   "the listpacks of Redis 8.6 and Valkey 9.0",
	Indexes:         "search indexes (module search)",
	RedisIndexes:    "the search commands of Redis (those of Valkey need its rdb-dialect)",
}

// FeatureOfType returns the feature of a module's type, and 0 for Redis' own types.
func FeatureOfType(number uint8) Features { return typeFeatures[number%datatype.Limit] }

// FeatureOfModule returns the feature of a module's keys or indexes.
func FeatureOfModule(m datatype.Module) Features {
	if m.Group == "search" {
		return Indexes
	}
	return FeatureOfType(m.Type)
}

var typeFeatures = [datatype.Limit]Features{datatype.JSON: Documents, datatype.Bloom: Filters}

// Absent returns the features of modules that a server of the dialect lacks, although it has some modules.
// Valkey has modules with the same commands, but other filters, other edits, and fewer commands for indexes.
func (d Dialect) Absent(modules Features) Features {
	if d.IsValkey() {
		return OfModules &^ (modules & (Documents | Indexes))
	}
	if modules&Indexes != 0 {
		modules |= RedisIndexes
	}
	if modules&Documents != 0 {
		modules |= RedisEdits
	}
	return OfModules &^ modules
}

// IsValkey reports whether the dialect is one of Valkey.
func (d Dialect) IsValkey() bool { return d == Valkey8 || d == Valkey9 || d == Valkey91 }

// String describes the first feature of the set, as a plural.
func (f Features) String() string { return featureTexts[f&-f] }

// Each yields the single features of the set.
func (f Features) Each() iter.Seq[Features] {
	return func(yield func(Features) bool) {
		for rest := f; rest != 0 && yield(rest&-rest); {
			rest &= rest - 1
		}
	}
}

const featuresOfRedis70 = Libraries | StreamCounters | ShardMessages

var dialectFeatures = [...]Features{
	AnyDialect: AllFeatures,
	Redis62:    0,
	Redis70:    featuresOfRedis70,
	Redis72:    featuresOfRedis70 | ActiveTimes,
	Redis74:    featuresOfRedis70 | ActiveTimes | ClockLibraries | FieldDates,
	Redis86:    featuresOfRedis70 | ActiveTimes | ClockLibraries | FieldDates | Producers,
	Valkey8:    featuresOfRedis70 | ActiveTimes | ClockLibraries | ValkeyLibraries,
	Valkey9:    featuresOfRedis70 | ActiveTimes | ClockLibraries | ValkeyLibraries | FieldDates,
}

// Has reports whether the dialect has all features of a set. [AnyDialect] has every one.
func (d Dialect) Has(f Features) bool { return f&d.Lacks() == 0 }

// Lacks returns the features that a group cannot carry to a server of the dialect.
func (d Dialect) Lacks() Features { return AllFeatures &^ dialectFeatures[d.WithLongBackSizes()] }

// ModuleError refuses a replica a key whose module it may lack.
type ModuleError struct {
	By      string // names the key
	Feature Features
}

func (e ModuleError) Error() string {
	return e.By + " cannot go to a replica that may lack " + e.Feature.String() +
		": do without that, or use a Redis with the module and name that with CONFIG SET replica-modules"
}
