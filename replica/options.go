package replica

import (
	"cmp"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/paxos"
)

// Options configures a replica. A zero value selects the default.
type Options struct {
	ElectionTimeout time.Duration // see paxos.Config
	Heartbeat       time.Duration // see paxos.Config
	IdleHeartbeat   time.Duration // see paxos.Config
	ReserveDelay    time.Duration // see paxos.Config; the driver must heed [Replica.NextTick]
	LeaseTime       time.Duration // see paxos.Config
	// FirstElectionTimeout replaces ElectionTimeout while the group has feature level 0.1.
	FirstElectionTimeout time.Duration

	// MaxBatchBytes limits the commands of one slot, unless a single pipeline is
	// larger. Default 1 MiB.
	MaxBatchBytes int
	// PieceBytes is the length of the pieces of a large command; see [Replica.Splits].
	// Default DefaultPieceBytes.
	PieceBytes int
	// MaxUnsynced limits the slots of a leader that wait for its own sync. At
	// the limit, commands gather for the next slot. Default 1.
	MaxUnsynced int
	// GatherTime is the longest time for which a leader with many clients keeps a command for a fuller
	// batch. The driver must heed [Replica.NextTick]. Default: no time.
	GatherTime time.Duration
	// GatherClients is the number of concurrent writers from which GatherTime applies. Default 8.
	GatherClients int
	// MaxQueueBytes limits the commands that are queued or undecided. Default
	// 128 MiB.
	MaxQueueBytes int
	// RequestTimeout is the longest time for which a request may stay without
	// an outcome. It begins anew while the group works through a backlog. Default
	// DefaultRequestTimeout.
	RequestTimeout time.Duration
	// TurnWork is the work of the state machine after which Output begins no
	// further command or query; see StateMachine.Work. Default 8 Mi, about 8 ms.
	TurnWork int64
	// PauseWork is the work after which a turn ends within a command, if the machine is
	// [Pausing]. The driver must then heed [Replica.Paused], and call [Replica.Close].
	// Default: no pauses.
	PauseWork int

	// SnapshotMinBytes is the size below which the log is not worth a
	// snapshot. Default 32 MiB.
	SnapshotMinBytes int64
	// Level is the highest feature level that this replica supports. Default
	// release.Current. Tests set it to play other releases.
	Level release.Level
	// UpgradeDelay is the time for which a group keeps its feature level after
	// all members support a higher one. During this time the group can be
	// rolled back. Default 24 h.
	UpgradeDelay time.Duration

	// FirstCommand, if not nil, is the first batch of a new group that this replica founds. It chooses
	// settings by the leader's options, before any client can see their defaults.
	FirstCommand []byte

	// ProbesDisk says that the driver executes [Output.ProbeDisk].
	ProbesDisk bool

	// LeaderOnly makes a follower serve no requests, as if it lagged. Tests set it.
	LeaderOnly bool

	// IdleTime is the time without a new record after which a replica takes a
	// snapshot for a smaller log. That log is larger than a quarter of the data
	// and than 2 KiB. Default 250 ms.
	IdleTime time.Duration
	// UndoTime is the time for which the snapshot and the log from before a mass
	// deletion stay. Default 1 h.
	UndoTime time.Duration

	// OnApplied, if not nil, sees each applied entry, also during the replay. It must not block.
	OnApplied func(e paxos.Entry, after Position, level release.Level)
	// OnOptions, if not nil, precedes OnApplied if the options of the group have changed.
	OnOptions func(*groupopt.Stored)
	// LeastDatabases, if not nil, returns the number of databases that the keys need. No flag sets a lower one.
	LeastDatabases func(*Replica) int

	WindowBytes   int // see paxos.Config
	MessageBytes  int // see paxos.Config
	InflightBytes int // see paxos.Config
	CatchUpBytes  int // see paxos.Config
}

// DefaultRequestTimeout is the default of Options.RequestTimeout.
const DefaultRequestTimeout = 5 * time.Second

func (o *Options) setDefaults() {
	o.MaxBatchBytes = cmp.Or(o.MaxBatchBytes, 1<<20)
	o.PieceBytes = cmp.Or(o.PieceBytes, DefaultPieceBytes)
	o.MaxUnsynced = cmp.Or(o.MaxUnsynced, 1)
	o.GatherClients = cmp.Or(o.GatherClients, 8)
	o.MaxQueueBytes = cmp.Or(o.MaxQueueBytes, 128<<20)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, DefaultRequestTimeout)
	o.TurnWork = cmp.Or(o.TurnWork, 8<<20)
	o.SnapshotMinBytes = cmp.Or(o.SnapshotMinBytes, 32<<20)
	o.Level = cmp.Or(o.Level, release.Current)
	o.UpgradeDelay = cmp.Or(o.UpgradeDelay, 24*time.Hour)
	o.IdleTime = cmp.Or(o.IdleTime, 250*time.Millisecond)
	o.UndoTime = cmp.Or(o.UndoTime, time.Hour)
}

// floor returns the lowest level at which this replica serves. The earlier releases that tests play had no floor.
func (o *Options) floor() release.Level {
	if o.Level < release.Current {
		return release.Initial
	}
	return release.Floor
}

// probeInterval is the longest silence of an origin with open requests. The leader drops its
// waits after an election timeout.
func (o *Options) probeInterval() time.Duration { return o.electionTimeout() / 4 }

func (o *Options) electionTimeout() time.Duration {
	return cmp.Or(o.ElectionTimeout, paxos.DefaultElectionTimeout)
}

// longTime is the time from which a command counts as long, and the interval between two messages about it.
func (o *Options) longTime() time.Duration { return min(o.probeInterval(), 100*time.Millisecond) }
