package node

import (
	"cmp"
	"fmt"
	"time"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/guard"
	"diskv/server/transport"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// Status describes a node for its operator.
type Status struct {
	replica.Status
	Service       paxos.Service // the present one; Identity has that at which the group formed
	Ready         bool
	Why           string // reason if not ready
	Files         guard.Status
	Keys          int
	Expires       int
	Expired       int64 // keys so far
	Evicted       int64
	ExpiredFields int64  // of hashes
	Hits, Misses  int64  // of reads
	Policy        string // of eviction
	Unsaved       int64  // changes since the last snapshot began
	Databases     []kv.DatabaseSize
	Sessions      int
	Programs      kv.ProgramCounts
	Data          int64 // approximate bytes of keys, values and sessions, or of configs

	Config      uint64 // number of the newest config, if the group has configs
	Groups      int    // groups in that config
	ConfigsKept int    // in a shardmaster
	Settled     uint64 // in a key/value group: the newest config with all shards present
	Served      int    // shards served by the group
	Leaving     int    // served shards that other groups will fetch
	Awaited     int    // shards that come from other groups
	Incoming    int    // groups that send the awaited shards
	Outgoing    int    // moves to other groups, until their shards are dropped here

	// Details of these numbers; read-only.
	Moves     kv.Migration // in a key/value group
	Waiting   []int64      // bytes that each of Moves.Outgoing has yet to freeze
	Misfits   []migrate.Misfit
	Starved   bool              // frozen shards wait for the memory of this group
	Standings []master.Standing // in a shardmaster
	Newest    *shard.Config     // nil: no configs

	Source          upstream.State   // of REPLICAOF, without the login
	Migration       switchover.Phase // of diskvctl migrate
	MigrationSource string           // the primary of Redis, or the last one
	StagedKeys      int              // of a full copy that is not visible yet

	PausedIndexes int // whose scans wait for free memory

	HeldReplies      int64 // bytes that the state holds for proxies
	HeldRepliesStuck bool  // old ones make writes wait

	Deletions []Deletion // the oldest first
	Undos     []kv.Undo  // the oldest first

	PastDeletions []kv.Deletion // read-only; the last ones that have left Deletions
	Steps         []Step        // read-only; the oldest first

	FreeDisk    int64 // bytes
	MinFreeDisk int64 // --min-free-bytes, and the space for cleaning value files
	LowDisk     bool  // growing writes are refused
	LogSize     int64 // bytes of the log's files
	Peers       []transport.PeerStatus
	Archive     *archive.Status // nil without an archive
	Shared      *Shared

	// MemoryRoom is the largest state for which the members have room, and MemoryCap is maxmemory.
	// MemoryNeeded is the --max-memory that lowers the limit below neither the data nor MemoryCap.
	MemoryRoom, MemoryCap, MemoryNeeded int64
	HeavyData                           bool // it takes more memory than it counts, which may lower MemoryRoom

	// Unsynced describes the records that wait for a sync of the log.
	Unsynced   struct{ Batches, Bytes int }
	Excess     Excess
	LoadedKeys int // at the start

	Saves  Saves
	Rounds uint64        // of the event loop
	Worked time.Duration // in these rounds
}

// Saves describes the snapshots that this process has written, or tried to.
type Saves struct {
	Count int
	Begun time.Duration // uptime at the start of the newest one
	Took  time.Duration // by the last finished one

	Failures int // since the last success
}

// Excess is the time for which the state has been above its memory limit. The node looks once a second.
type Excess struct {
	Total, Current time.Duration

	above bool
	at    time.Duration // uptime of the last look
}

func (e *Excess) observe(now time.Duration, above bool) {
	if e.above {
		e.Total, e.Current = e.Total+now-e.at, e.Current+now-e.at
	}
	e.above, e.at = above, now
	if !above {
		e.Current = 0
	}
}

// ResetExcess sets the total of [Status.Excess] to 0.
func (n *Node) ResetExcess() { _ = n.Do(func(*replica.Replica) { n.excess.Total = 0 }) }

// Silence returns the time since the last message of a member. It is 0 for one that was never heard.
func (s *Status) Silence(member paxos.ReplicaID) time.Duration {
	if int(member) >= len(s.Disks) || !s.Disks[member].Heard {
		return 0
	}
	return s.Disks[member].Silence
}

// Lag returns the number of slots that a member has yet to accept.
func (s *Status) Lag(m replica.MemberStatus) uint64 { return uint64(max(s.Last, m.Match) - m.Match) }

// LagOf returns the lag of another member. Only a leader knows it, and a new leader only after the member has accepted an entry,
// unless that has lost its disk.
func (s *Status) LagOf(member int) (lag uint64, known bool) {
	if member >= len(s.Members) || member == int(s.Identity.Index) {
		return 0, false
	}
	m, d := s.Members[member], s.Disks[member]
	if m.Match == 0 && s.Last > 0 && !d.Lost {
		return 0, false
	}
	return s.Lag(m), m.Match > 0 || d.Votes || d.Lost
}

// Recovered returns the status that Open has restored from the directory. Call it
// before Run.
func (n *Node) Recovered() replica.Status { return n.replica.Status() }

// RecoveredStore returns the store that Open has restored. Call it before Start.
func (n *Node) RecoveredStore() *kv.Store { return StoreOf(n.replica) }

// Status describes the node. It fails when the node is stopping.
func (n *Node) Status() (Status, error) {
	var s Status
	err := n.Do(func(r *replica.Replica) {
		s.Status = r.Status()
		s.Ready, s.Why = r.Ready()
		s.MemoryRoom, s.MemoryCap = r.MemoryBounds()
		s.MemoryNeeded, s.HeavyData = r.MemoryNeeded(), n.dataIsHeavy(r)
		s.MinFreeDisk = n.MinFreeDisk()
		s.Saves = n.saves
		s.Steps = n.steps.recent
		s.Shared = n.Shared() // with the steps, and before the archive; see followOptions
		s.Rounds = n.stopwatch.rounds
		s.Worked = n.stopwatch.now - n.stopwatch.waited
		n.excess.observe(n.stopwatch.now, s.MemoryLimit != 0 && s.Memory > s.MemoryLimit)
		s.Excess = n.excess
		s.LoadedKeys = n.loadedKeys
		s.Unsynced.Batches = len(n.syncs)
		for _, pending := range n.syncs {
			s.Unsynced.Bytes += pending.bytes
		}
		if n.opts.Shardmaster() {
			s.describeConfigs(ConfigsOf(r))
		} else {
			s.describeStore(StoreOf(r), &n.shardCounts)
			s.Misfits = n.Loop().Misfits()
			s.Starved = n.Loop().Starved()
			s.Deletions = recentDeletions(StoreOf(r).Deletions().Announced(), &s.Status, time.Now())
			s.Undos = StoreOf(r).Deletions().Undos()
			s.PastDeletions = StoreOf(r).Deletions().Past()
		}
		if n.log != nil {
			s.LogSize = n.log.Bytes()
		}
	})
	s.Peers, s.FreeDisk, s.LowDisk = n.Peers(), n.freeDisk.Load(), n.lowDisk.Load()
	if err != nil {
		s.Shared = n.Shared()
	}
	s.Archive = n.archiveStatus()
	s.Files = n.guard.Status()
	if s.Files.Damaged() {
		s.Ready, s.Why = false, "repairing its files: "+s.Files.Finding
	} else if err == nil && !s.Ready {
		s.Why = cmp.Or(n.overlooked(), s.Why)
		for _, p := range s.Peers {
			if p.Problem != "" {
				s.Why += fmt.Sprintf("; member %d, %s: %s", p.Peer, p.Address, p.Problem)
			}
		}
	}
	return s, err
}

func (s *Status) describeStore(store *kv.Store, shards *shardCounts) {
	if store.Sharded() {
		s.Service = paxos.ServiceSharded
	}
	s.Keys, s.Expires, s.Sessions, s.Data = store.Keys(), store.Expires(), store.Sessions(), store.Bytes()
	counts := store.Counts()
	s.Programs, s.Databases, s.Expired = store.Programs(), store.Databases(), counts.ExpiredKeys
	s.HeldReplies, s.HeldRepliesStuck = store.HeldReplies()
	s.Hits, s.Misses = counts.Hits, counts.Misses
	s.Evicted, s.Policy = counts.Evicted, store.Policy()
	s.Unsaved, s.ExpiredFields = counts.Unsaved, counts.ExpiredFields
	s.Source, s.StagedKeys = *store.Source(), store.StagedKeys()
	s.Source.Login = upstream.Login{}
	s.Migration, s.MigrationSource = store.Switchover().Phase, store.Switchover().Source
	for _, ix := range store.Indexes() {
		if ix.Paused {
			s.PausedIndexes++
		}
	}
	h := store.Migration()
	s.Moves, s.Newest = h, h.Config
	s.Settled = h.Settled
	s.Incoming = len(h.Incoming)
	s.Outgoing = len(h.Outgoing)
	for _, d := range h.Outgoing {
		s.Waiting = append(s.Waiting, store.Shards().WaitingBytes(d))
	}
	if h.Config != nil {
		s.Config, s.Groups = h.Config.Num, len(h.Config.Groups)
	}
	shards.update(store)
	s.Served = shards.served
	s.Leaving = shards.leaving
	s.Awaited = shards.awaited
}

func (s *Status) describeConfigs(c *master.Machine) {
	s.Service, s.Data = paxos.ServiceShardmaster, c.Bytes()
	s.Newest, s.Standings = c.Newest(), c.Groups()
	s.Config, s.ConfigsKept, s.Groups = c.Newest().Num, c.Kept(), len(c.Newest().Groups)
}

// StoreOf returns the store of a replica in a key/value group.
func StoreOf(r *replica.Replica) *kv.Store { return r.Machine().(datadir.Store).Store }

// Indexes describes the search indexes. A shardmaster has none, and neither has a node that has ended.
func (n *Node) Indexes() []kv.IndexStatus {
	var all []kv.IndexStatus
	if n.Options().Shardmaster() {
		return nil
	}
	if err := n.Do(func(r *replica.Replica) { all = StoreOf(r).Indexes() }); err != nil {
		return nil
	}
	return all
}

// ConfigsOf returns the state machine of a shardmaster.
func ConfigsOf(r *replica.Replica) *master.Machine { return r.Machine().(datadir.Configs).Machine }

// LastSaved returns the time of the newest snapshot, or the start time of the node
// without a snapshot.
func (n *Node) LastSaved(s Status) time.Time {
	if info, err := n.dir.StatSnapshot(s.Snapshot.Slot); err == nil {
		return info.ModTime()
	}
	return n.started
}
