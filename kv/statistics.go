package kv

import (
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// stats has the counters of this process, for INFO and for reports to the operator. They are no part of the
// state, and no command reads them.
type stats struct {
	expiredKeys, expiredFields, evicted int64
	unsaved                             int64  // see [Counts.Unsaved]
	requests                            uint64 // commands on keys, of any outcome

	lookups      command.Lookups // of all answered commands
	deletions    audit.Deletions
	clusterCheck audit.ClusterCheck
}

// Keys returns the number of keys in the served shards, including expired keys
// that are not removed yet.
func (s *Store) Keys() int { return s.space.Keys }

// Requests returns a number that changes with each command on keys that this store runs. Background work yields to them.
func (s *Store) Requests() uint64 { return s.stats.requests }

// HasRemovals reports whether the state records the removal of any key. So it tells a flushed store from a new one.
func (s *Store) HasRemovals() bool {
	for i := range s.space.DBs {
		if r := s.space.DBs[i].Removed; r != keyspace.NoRemovals && *r != *keyspace.NoRemovals {
			return true
		}
	}
	return false
}

// Expires returns the number of keys with a time to live.
func (s *Store) Expires() int { return s.space.Expires }

// KeysIn returns the number of keys of a shard in database 0, counted like [Store.Keys].
func (s *Store) KeysIn(id shard.ID) int {
	if d := s.space.DBs[0].Shards[id]; d != nil {
		return d.Items.Len()
	}
	return 0
}

// DatabaseSize describes a database that has keys. The numbers include expired keys
// that are not removed yet.
type DatabaseSize struct {
	Number, Keys, Expires int
	Dated                 int // hashes in which some fields expire
}

// Databases returns the databases that have keys, by number.
func (s *Store) Databases() (used []DatabaseSize) {
	for i, db := range &s.space.DBs {
		if db.Keys > 0 {
			used = append(used, DatabaseSize{i, db.Keys, db.Expires, db.Dated})
		}
	}
	return used
}

// Counts are the events that this store has seen since [Store.ResetCounts].
type Counts struct {
	ExpiredKeys, ExpiredFields int64 // removed or replaced
	Evicted                    int64
	Unsaved                    int64 // changes of keys and programs, since [Store.ResetUnsaved] instead
	// Hits and Misses tell how often reads have found a key. A store counts its own queries. It counts logged
	// commands only while it has a tally, and a [Profiler] agrees, so a group counts each once.
	Hits, Misses int64
}

// Counts returns the present counts.
func (s *Store) Counts() Counts {
	n := &s.stats
	return Counts{n.expiredKeys, n.expiredFields, n.evicted, n.unsaved, n.lookups.Hits, n.lookups.Misses}
}

// ResetCounts sets the counts to 0. It also resets the [Store.ClusterCheck].
func (s *Store) ResetCounts() {
	s.stats.expiredKeys = 0
	s.stats.expiredFields = 0
	s.stats.evicted = 0
	s.stats.lookups = command.Lookups{}
	s.stats.clusterCheck = audit.ClusterCheck{}
}

// ResetUnsaved sets [Counts.Unsaved] to 0.
func (s *Store) ResetUnsaved() { s.stats.unsaved = 0 }

// Work returns the work of this process on the store so far. It includes expiry and
// shard migration, which have bounds of their own instead of a budget.
func (s *Store) Work() int64 { return s.work }

// CountIn sets the tally of all further commands; nil removes it.
func (s *Store) CountIn(t exec.Tally) { s.exec.Counting.CountIn(t) }

// countLookups counts the reads of a command that has run to its end.
func (s *Store) countLookups(c *command.Call) {
	present := &s.exec.Lookups
	switch {
	case c.MustRetry || *present == command.Lookups{}:
	case !c.Logged || s.exec.Counting.CountsLookups():
		s.stats.lookups.Add(*present)
	default:
		s.stats.lookups.Opened += present.Opened
	}
}

// ttlSample is the number of keys after which AverageTTL takes no further shard, and the most
// that it reads in one.
const ttlSample = 2048

// AverageTTL returns the mean time to live of the expiring keys in a database, in ms after now.
// now is in ns of log time. Above ttlSample keys it is an estimate from whole shards, which are
// a fair sample because the hash of a key selects them.
func (s *Store) AverageTTL(db int, now int64) int64 {
	d, at := &s.space.DBs[db], max(s.logTime, now)/nanosPerMilli
	sum, keys := 0.0, 0
	for id := 0; id < len(d.Shards) && keys < min(d.Expires, ttlSample); id++ {
		if data := d.Shards[id]; data != nil && data.Earliest != 0 {
			sum += totalTTL(data.Deadlines, at)
			keys += data.Deadlines.Len()
		}
	}
	return int64(min(sum/float64(max(keys, 1)), 1<<62))
}

// totalTTL sums up the times to live in a shard. In a large one it assumes that the keys after
// the first ttlSample are evenly spread up to the last one.
func totalTTL(deadlines *keyspace.Deadlines, now int64) (sum float64) {
	left, ttl := deadlines.Len(), 0.0
	deadlines.Ascend(func(d keyspace.Deadline) bool {
		ttl = float64(max(d.At-now, 0))
		sum += ttl
		left--
		return deadlines.Len()-left < ttlSample
	})
	last, _ := deadlines.Max()
	return sum + float64(left)*(ttl+float64(max(last.At-now, 0)))/2
}

// staleSample is the number of keys of a kind after which Stale counts no further.
const staleSample = 20_000

// Stale returns the share of the expiring keys that wait for their removal at now, in ns of log time, and the
// share of the hashes with dates that have such a field. Above staleSample keys it is a lower bound.
func (s *Store) Stale(now int64) (keys, hashes float64) {
	at := max(s.logTime, now) / nanosPerMilli
	for i := range s.space.DBs {
		if db := &s.space.DBs[i]; db.Keys > 0 {
			db.AscendExpired(at, func(keyspace.Deadline) bool { keys++; return keys < staleSample })
			db.AscendLapsing(at, func(keyspace.Item) bool { hashes++; return hashes < staleSample })
		}
	}
	return keys / float64(max(s.space.Expires, 1)), hashes / float64(max(s.space.Dated, 1))
}
