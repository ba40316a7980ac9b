package command

import "diskv/internal/release"

// ByAccess reports whether the policy depends on reads.
func (p Policy) ByAccess() bool { return p.LFU() || p == volatileLRU || p == allKeysLRU }

// Only the leader knows which keys are read. So it chooses victims shortly below the memory
// limit, and logs them. If writes reach the limit first, every member evicts the same keys
// by itself, and takes the last change of a key for its last access.

// Policy is the setting maxmemory-policy.
type Policy int64

// The policies, in the order of their names in the setting.
const (
	volatileLRU Policy = iota
	volatileLFU
	VolatileRandom
	VolatileTTL
	allKeysLRU
	allKeysLFU
	AllKeysRandom
	NoEviction
	volatileLRM
	allKeysLRM
)

// Volatile reports whether the policy evicts only keys with an expiry.
func (p Policy) Volatile() bool { return p <= VolatileTTL || p == volatileLRM }

// LRM reports whether the policy evicts the least recently modified keys.
func (p Policy) LRM() bool { return p == volatileLRM || p == allKeysLRM }

// Random reports whether the policy prefers no key.
func (p Policy) Random() bool { return p == VolatileRandom || p == AllKeysRandom }

// LFU reports whether the policy counts accesses.
func (p Policy) LFU() bool { return p == volatileLFU || p == allKeysLFU }

// Candidates returns the number of keys that the policy may evict.
func (p Policy) Candidates(keys, expires int) int {
	switch {
	case p == NoEviction:
		return 0
	case p.Volatile():
		return expires
	default:
		return keys
	}
}

// Settings are the settings of CONFIG SET on which logged commands depend. They are
// part of the state.
type Settings struct {
	Events Events

	Policy                        Policy
	LfuDecayMinutes, LfuLogFactor int64

	// Limits of Redis' compact encodings. They affect only OBJECT ENCODING.
	HashEntries, HashValue int64
	ZsetEntries, ZsetValue int64
	SetEntries, SetValue   int64
	ListSize               int64
	IntsetEntries          int64

	StreamNodeEntries, StreamNodeBytes int64 // 0: no limit
	IdmpDuration, IdmpMessages         int64 // of streams without a window of their own
	HllSparseBytes                     int64

	TimeLimit         int64 // of a command, in ms
	MaxMemory         int64 // 0: only --max-memory limits the state
	MaxListBytes      int64 // 0: no limit
	ListSpillBytes    int64 // 0: no list is sealed
	StandaloneReplies int64 // 1: yes
	LocalReads        int64 // 1: yes
	LogClients        int64 // 1: yes
	ReplicatePublish  int64 // 1: yes
	ValuesOnDisk      int64 // 1: yes
	KeyspaceScope     int64 // 0: group; 1: cluster

	RedisVersion release.RedisVersion // that INFO, HELLO and scripts report

	ForbiddenInScripts int64 // a bit for each command

	ReplicaModules int64 // a bit for each of datatype.Modules
	Dialect        int64 // an rdb.Dialect, for DUMP and for readers that do not name theirs
	FeedBacklog    int64 // bytes of the feed that each member keeps
	FeedLife       int64 // s without a replica after which the feed ends; 0: never
}
