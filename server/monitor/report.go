package monitor

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/health"
	"diskv/internal/release"
	"diskv/internal/sys/host"
	"diskv/paxos"
	"diskv/server/node"
)

// report is the content of /status.json. Sizes are in bytes, and times in seconds unless a field
// says otherwise. null means that this member does not know the value. ?after=T omits the history
// up to T. New fields may be added, but existing ones never change.
type report struct {
	Time    int64         `json:"time"` // ms since the Unix epoch
	Version string        `json:"version"`
	Uptime  float64       `json:"uptime_seconds"`
	Process reportProcess `json:"process"`

	Cluster string `json:"cluster"`
	Service string `json:"service"`
	Group   uint64 `json:"group"`
	Member  int    `json:"member"`
	Address string `json:"address"`
	Read    string `json:"read"` // "lease" while the member has one, otherwise "quorum"

	Ready         bool    `json:"ready"`
	Why           string  `json:"why,omitempty"`
	Role          string  `json:"role"`
	Phase         string  `json:"phase"`
	Leader        *int    `json:"leader"`
	LeaderAddress string  `json:"leader_address,omitempty"`
	Ballot        string  `json:"ballot"`
	Elections     uint64  `json:"elections"`
	LeaderChanges uint64  `json:"leader_changes"`
	Outlook       outlook `json:"outlook"`
	// Problems describe faults that need an operator.
	Problems []string `json:"problems"`

	Level      string         `json:"feature_level"` // of the group
	Membership uint64         `json:"membership"`    // number of the last change of the members
	Members    []reportMember `json:"members"`       // in the order of their ids

	Slots struct {
		LogStart uint64 `json:"log_start"`
		Applied  uint64 `json:"applied"`
		Commit   uint64 `json:"commit"`
		Last     uint64 `json:"last"`
	} `json:"slots"`
	Queued    int `json:"commands_queued"`
	Undecided int `json:"slots_undecided"`

	Disk struct {
		Dir            string `json:"dir"`
		LogBytes       int64  `json:"log_bytes"`
		SinceSnapshot  int64  `json:"log_bytes_since_snapshot"`
		SnapshotBytes  int64  `json:"snapshot_bytes"`
		SnapshotSlot   uint64 `json:"snapshot_slot"`
		DataBytes      int64  `json:"data_bytes"`
		FreeBytes      int64  `json:"free_bytes"`
		MinFreeBytes   int64  `json:"min_free_bytes"`
		Low            bool   `json:"low"`
		SlowSyncs      bool   `json:"slow_syncs"`
		SnapshotFailed bool   `json:"snapshot_failed"`
		Damaged        bool   `json:"damaged,omitempty"`
	} `json:"disk"`

	Memory struct {
		UsedBytes  int64 `json:"used_bytes"`
		LimitBytes int64 `json:"limit_bytes"`
		Full       bool  `json:"full"`      // growing writes are refused
		MaxBytes   int64 `json:"max_bytes"` // --max-memory
	} `json:"memory"`
	// Receiving is the progress of a snapshot from another member; zero without one.
	Receiving struct {
		Bytes      int64 `json:"bytes"`
		TotalBytes int64 `json:"total_bytes"`
		Throughput int64 `json:"bytes_per_second,omitempty"`
		Source     *int  `json:"source,omitempty"` // the sending member, unless that is the leader
	} `json:"receiving"`
	StateDiffers bool               `json:"state_differs"`
	OverLimit    bool               `json:"commands_over_limit"` // within the last minutes
	Archive      *reportArchive     `json:"archive"`             // null without --archive
	Values       *reportValues      `json:"values"`              // null without values-on-disk
	Source       *reportSource      `json:"source"`              // null without REPLICAOF
	Migration    *reportMigration   `json:"migration"`           // null without diskvctl migrate
	Replicas     []reportReplica    `json:"replicas"`            // that read from this member
	Certificate  *reportCertificate `json:"certificate"`         // null without TLS

	Keys     int   `json:"keys"`
	Expires  int   `json:"expires"`
	Sessions int   `json:"sessions"`
	Clients  int64 `json:"clients"`

	// Shards is null for a shardmaster. Config is null without configs.
	Shards *reportShards `json:"shards"`
	Config *reportConfig `json:"config"`

	Commands []reportCommand `json:"commands"` // called commands, the most frequent first
	History  []sample        `json:"history"`

	info     map[string]string // private; see memberReport.Info
	culprits Culprits          // the same
}

// reportProcess has the CPU time and the memory of the process.
type reportProcess struct {
	Seconds       float64 `json:"processor_seconds"` // since the start
	ResidentBytes uint64  `json:"resident_bytes"`
}

// reportArchive describes the continuous backup. Only the log has its errors, which name the store.
type reportArchive struct {
	Lag        float64 `json:"lag_seconds"`
	Failing    bool    `json:"failing"`
	Unwritable bool    `json:"unwritable"`           // for this member
	Erased     bool    `json:"lost_files,omitempty"` // within the last day
}

// reportShards describes the shards of a key/value group.
type reportShards struct {
	Served  int          `json:"served"`
	Awaited int          `json:"awaited"`
	Leaving int          `json:"leaving"`
	Moves   []reportMove `json:"moves"`
	// Detached means that the group serves nothing until the shardmasters confirm its shards.
	Detached bool `json:"detached"`
}

// reportMove describes shards that move to or from another group.
type reportMove struct {
	Way    string   `json:"way"` // "from" or "to"
	Group  uint64   `json:"group"`
	Config uint64   `json:"config"`
	Shards int      `json:"shards"` // shards that have not moved yet
	Kept   int      `json:"kept"`   // shards kept here until it is certain that the other group serves them
	Peers  []string `json:"addresses"`
	// The sizes of Shards and Kept. Only the source knows them.
	Bytes     int64 `json:"bytes"`
	KeptBytes int64 `json:"kept_bytes"`
}

// reportConfig is the newest config that the member has applied.
type reportConfig struct {
	Number  uint64        `json:"number"`
	Settled *uint64       `json:"settled"` // newest config with all shards of this group present; null for a shardmaster
	Kept    int           `json:"kept"`    // configs kept by a shardmaster
	Groups  []reportGroup `json:"groups"`
}

// reportGroup is a group of the config.
type reportGroup struct {
	Group     uint64   `json:"group"`
	Shards    int      `json:"shards"`
	Addresses []string `json:"addresses"`
	Leaving   bool     `json:"leaving"`
	Settled   *uint64  `json:"settled"` // null: only the shardmasters know
	Drained   *bool    `json:"drained"`
	Forfeited bool     `json:"forfeited"`
}

// reportCommand holds the counts of a command since the start or CONFIG RESETSTAT.
type reportCommand struct {
	Name     string  `json:"name"`
	Calls    uint64  `json:"calls"`
	Failed   uint64  `json:"failed"`
	Rejected uint64  `json:"rejected"`
	P50      float64 `json:"p50"` // seconds
	P99      float64 `json:"p99"`
}

// report describes the node. The history begins after a time, in ms since the Unix
// epoch.
func (m *Monitor) report(after int64) (*report, error) {
	s, err := m.look()
	if err != nil {
		return nil, err
	}
	id := s.Identity
	r := &report{
		Time: time.Now().UnixMilli(), Version: release.Version, Uptime: m.node.Uptime().Seconds(),
		Cluster: fmt.Sprint(id.Cluster), Service: s.Service.String(), Group: uint64(id.Group), Member: int(id.Index),
		Address:    m.router.Addr(),
		Membership: s.Membership.Number, Role: s.Role, Phase: id.Phase.String(), Ballot: s.Ballot.String(), Read: "quorum",
		Elections: s.Elections, LeaderChanges: s.LeaderChanges,
		Queued: s.Queued, Undecided: s.Undecided,
		Keys: s.Keys, Expires: s.Expires, Sessions: s.Sessions, Clients: m.metrics.Clients.Load(),
		Commands: []reportCommand{}, History: m.history.after(after),
	}
	r.Ready, r.Why = readiness(s)
	if s.Lease.Until != 0 {
		r.Read = "lease"
	}
	if s.HasLeader {
		leader := int(s.Leader)
		r.Leader, r.LeaderAddress = &leader, m.router.PeerAddr(s.Leader)
	}
	r.Outlook = outlookOf(s, r.LeaderAddress)
	r.Slots.LogStart = uint64(s.LogStart)
	r.Slots.Applied = uint64(s.Applied)
	r.Slots.Commit = uint64(s.Commit)
	r.Slots.Last = uint64(s.Last)
	d := &r.Disk
	d.LogBytes, d.SinceSnapshot, d.DataBytes = s.LogSize, s.LogBytes, s.Data
	d.SnapshotBytes, d.SnapshotSlot = s.Snapshot.Size, uint64(s.Snapshot.Slot)
	d.FreeBytes, d.MinFreeBytes, d.Low = s.FreeDisk, s.MinFreeDisk, s.LowDisk
	d.Dir, d.SlowSyncs, d.SnapshotFailed = m.node.Options().Dir, m.slow.are.Load(), s.SavingFailed
	d.Damaged = s.Files.Damaged()
	r.Memory.UsedBytes, r.Memory.LimitBytes, r.Memory.Full = s.Memory, s.MemoryLimit, m.node.FullMemory()
	r.Receiving.Bytes = s.Received
	r.Receiving.TotalBytes = s.Receiving.Size
	r.Receiving.Throughput = s.CopyThroughput
	if s.Receiving.Size > 0 && s.CopySource != s.Leader {
		r.Receiving.Source = new(int(s.CopySource))
	}
	r.StateDiffers = s.StateDiffers
	r.Memory.MaxBytes, r.Level = m.node.Options().MaxMemoryBytes, s.Levels.Group.String()
	r.Values = valuesOf(s, m.metrics)
	r.OverLimit = m.metrics.overruns.recent()
	if a := s.Archive; a != nil {
		r.Archive = &reportArchive{Lag: a.Lag.Seconds(), Failing: a.Err != nil, Unwritable: a.Unwritable, Erased: a.RecentlyErased()}
	}
	r.Source, r.Certificate = sourceOf(s), certificateOf(m.expiry())
	r.Migration, r.Replicas = migrationOf(s), m.replicas()
	r.Process = reportProcess{host.ProcessorTime().Seconds(), host.Resident()}
	r.Members = m.reportMembers(s)
	r.addShards(s)
	r.info, err = m.info()
	if err != nil {
		return nil, err
	}
	r.takeDeletions(s)
	r.addProblems(m.ownFindings(s, r.info))
	for c := range m.metrics.Used {
		r.Commands = append(r.Commands, reportCommand{
			Name: c.Name, Calls: c.Calls() + c.Inner, Failed: c.Failed, Rejected: c.Rejected,
			P50: c.Latency.time(0.5).Seconds(), P99: c.Latency.time(0.99).Seconds(),
		})
	}
	slices.SortStableFunc(r.Commands, func(a, b reportCommand) int { return int(b.Calls+b.Rejected) - int(a.Calls+a.Rejected) })
	return r, nil
}

// addShards describes the place of the shards.
func (r *report) addShards(s *node.Status) {
	service := s.Service
	switch service {
	case paxos.ServicePlain:
		r.Shards = &reportShards{Served: s.Served, Moves: []reportMove{}}
		return
	case paxos.ServiceSharded:
		r.Shards = &reportShards{Served: s.Served, Awaited: s.Awaited, Leaving: s.Leaving, Detached: s.Moves.Detached, Moves: []reportMove{}}
		for _, in := range s.Moves.Incoming {
			r.Shards.Moves = append(r.Shards.Moves, reportMove{
				Way: "from", Group: uint64(in.From.ID), Config: in.Config, Shards: in.Shards, Peers: in.From.Servers,
			})
		}
		for i, out := range s.Moves.Outgoing {
			r.Shards.Moves = append(r.Shards.Moves, reportMove{
				Way: "to", Group: uint64(out.To.ID), Config: out.Config, Shards: out.Waiting, Kept: out.Shards, Peers: out.To.Servers,
				Bytes: s.Waiting[i], KeptBytes: out.Bytes,
			})
		}
	case paxos.ServiceShardmaster:
	}
	r.Config = &reportConfig{Kept: s.ConfigsKept, Groups: []reportGroup{}}
	if service == paxos.ServiceSharded {
		r.Config.Settled = &s.Settled
	}
	c := s.Newest
	if c == nil {
		return
	}
	r.Config.Number = c.Num
	if service == paxos.ServiceSharded {
		for _, g := range c.Groups {
			r.Config.Groups = append(r.Config.Groups, reportGroup{Group: uint64(g.ID), Shards: c.Held(g.ID), Addresses: g.Servers})
		}
		return
	}
	for _, g := range s.Standings {
		r.Config.Groups = append(r.Config.Groups, reportGroup{
			Group: uint64(g.ID), Shards: c.Held(g.ID), Addresses: g.Servers, Leaving: g.Leaving, Settled: &g.Settled, Drained: &g.Drained,
			Forfeited: g.Forfeited,
		})
	}
}

// addProblems describes the faults that need an operator.
func (r *report) addProblems(findings []*health.Finding) {
	r.Problems = []string{}
	if !r.Ready {
		r.Problems = append(r.Problems, sentence(r.Why))
	}
	for _, f := range findings {
		r.Problems = append(r.Problems, sentence(f.Text)+" "+f.Remedy())
	}
	if c := r.Config; c != nil && c.Settled != nil && *c.Settled < c.Number {
		r.Problems = append(r.Problems, fmt.Sprintf("Shards are migrating: config %d is not complete yet.", c.Number))
	}
}
