package pipeline

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/dispatch"
	"diskv/server/internal/allkeys"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/cursors"
	"diskv/server/internal/limits"
	"diskv/server/internal/mempool"
	"diskv/server/internal/movewait"
	"diskv/server/internal/oncall"
	"diskv/server/internal/pipeline/internal/forecast"
	"diskv/server/internal/pipeline/internal/sources"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/readers"
	"diskv/server/internal/reserve"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/internal/tracer"
	"diskv/server/loop"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
)

// Node is the event loop of the member. [node.Node] describes the methods.
type Node interface {
	Post(...node.Input) bool
	Run(...node.Input) bool
	Do(func(*replica.Replica)) error
	DoBetweenCommands(func(*replica.Replica)) error
	Done() <-chan struct{}
	BetweenCommands(*replica.Replica, node.Input)
	TickBy(uptime time.Duration)

	Uptime() time.Duration
	TimeOf(uptime time.Duration) time.Time
	BeginTiming() node.Timing
	EndTiming(*node.Timing, paxos.Slot)

	Busy() bool
	BusyWithin(time.Duration) bool
	FullMemory() bool
	LowDisk() (member int, low bool)
	MinFreeDisk() int64
	Shared() *node.Shared
	Logger() *slog.Logger
	RepairValue(*cold.Fetch) []byte
}

// Router locates commands, and carries them to other members. [route.Router] describes the methods.
type Router interface {
	View() *route.View
	Await(*kv.Prepared) route.Destination
	AwaitFor(*kv.Prepared, time.Duration) route.Destination
	AwaitElection() *route.View

	Forward(commands []*kv.Prepared, yield func(int, resp.Value))
	ForwardPipelined(commands []*kv.Prepared, fresh bool, waits *movewait.Budget, relay func(int, *route.LongReply), yield func(int, resp.Value))
	ForwardBlocking(context.Context, *route.Blocking) (resp.Value, bool)
	LinkName() string
	QueryLeader(limit time.Duration, args [][]byte) resp.Value

	Addr() string
	Siblings() []string
	OtherGroups() []string
	Answering(addrs []string) []string
	AskMembers(addrs []string, args [][]byte) []resp.Value
	AskOnce(paxos.ReplicaID, [][]byte) (resp.Value, error)
	BeginRelay([]route.Envelope, time.Time) (await func() []route.Delivery)
	LacksMajority() bool
	AwaitMajority(deadline time.Time, givenUp func() bool) bool
	RelayLater(addrs []string, command []byte)

	HasPrograms() bool
	AwaitPrograms() bool
	CopyChanges() bool
	SpreadPrograms()
}

// Cluster tells how the member appears to clients. Package cluster describes the methods.
type Cluster interface {
	Clustered() bool
	HidesCluster() bool
	Databases() int
}

// Replicas brings the plain messages of clients into the replication stream. Package replicas describes the methods.
type Replicas interface {
	Wanted() bool
	Add(kv.Publication)
}

// Env is all that pipelines know of their member.
type Env struct {
	Node    Node
	Router  Router
	Cluster Cluster
	Pool    *conn.Pool
	// Dispatcher has the blocked commands. Only the event loop uses it.
	Dispatcher *dispatch.Dispatcher

	Options  *config.Options
	Settings *settings.Values
	Limits   *limits.Limits
	Removed  []*kv.Spec // by rename-command

	Broker      *pubsub.Broker
	Subscribers *pubsub.Counts
	Replicas    Replicas
	Monitors    *tracer.Monitors

	Metrics *monitor.Metrics
	Traffic *stats.Traffic
	Latency *stats.Latency
	HotKeys *oncall.HotKeys
}

// Member holds what the pipelines of one member share.
type Member struct {
	Env
	Cursors  *cursors.Table
	Shortage ReplicaShortage

	readers    *readers.Pool
	forecast   *forecast.Table
	fullMemory fullMemory
	noteScript func(name []byte, neededLog bool) // of forecast; made once, because a method value allocates
	sources    *sources.Cache
	moves      *allkeys.Moves
	stalls     stalls
	timeouts   timeouts
	pause      atomic.Pointer[pause] // nil: none
	blocked    atomic.Int64          // clients
	lagsUntil  atomic.Int64          // uptime before which no client waits for this member to catch up

	// Only the event loop uses these.
	unsent    unsentReplies
	programs  programWatch
	heldWaits []node.Input // enter when nothing holds them any more
	heldReads []heldReads  // the oldest first
	isCache   atomic.Bool  // the group evicts keys; any goroutine may read it
}

// NewMember returns a member without pipelines. Its waits and long reads take their memory from r.
func NewMember(env Env, r *reserve.Reserve) *Member {
	m := &Member{Env: env, forecast: forecast.New(), moves: allkeys.NewMoves(env.Router)}
	m.noteScript = m.forecast.Note
	m.fullMemory.seed = maphash.MakeSeed()
	memory := r.Pool()
	m.sources = sources.New(int(memory.Limit(mempool.Scripts)))
	m.timeouts = timeouts{loop: env.Node, pending: make(map[time.Duration]*timeout)}
	m.unsent = unsentReplies{limit: env.Pool.UnsentLimit, overflow: env.Pool.Overflow, batch: batchValues(env.Options)}
	m.readers = readers.New(func() int64 { return memory.Limit(mempool.LongReads) }, r)
	memory.Watch(mempool.Scripts, m.sources.Bytes)
	memory.Watch(mempool.Replies, func() int64 { return env.Pool.Unsent.Load() + m.unsent.reserved })
	memory.Watch(mempool.Blocked, func() int64 { return m.Dispatcher.Waiters.Bytes() })
	memory.Watch(mempool.LongReads, m.readers.Working)
	m.Cursors = cursors.New(cursors.Env{Self: paxos.ReplicaID(env.Options.Index), Readers: m.readers, Done: env.Pool.Closed(), Ask: env.Router.AskOnce})
	return m
}

// BeginRound runs on the event loop, before it takes new batches.
func (m *Member) BeginRound(r *replica.Replica) {
	m.observeScripts(r)
	m.observeHolds(r)
	m.trimReaders(r)
	m.unsent.turn(r, m.Pool)
	m.observeEviction(r)
	m.releaseReads(r)
}

// Facts returns what the clients and the settings of this member mean for a round of the event loop.
func (m *Member) Facts(now time.Duration) loop.Facts {
	return loop.Facts{
		ClientsPaused: m.pause.Load().lasts(now),
		LazyExpiry:    m.Settings.LazyExpiry.Load(),
		FewReplicas:   m.Shortage.here.Load(),
		LowDiskError:  m.lowDiskError(),
		WaiterBytes:   m.Pool.Memory.Limit(mempool.Blocked),
	}
}

// EndRound runs on the event loop, after it has finished requests.
func (m *Member) EndRound(r *replica.Replica, now time.Duration) {
	if _, known, _ := r.Leader(); !known {
		m.Node.TickBy(m.Pool.NoteOutage(now))
	}
	if !m.Options.Shardmaster() && !r.Paused() {
		m.fullMemory.observe(r)
	}
	m.watchPrograms(r, now)
	m.enterHeldWaits(r)
	if m.releasesReads(r) {
		m.Node.Post(func(*replica.Replica) {}) // the next round begins at once
	}
	if len(m.unsent.parked) > 0 || len(m.heldWaits) > 0 || len(m.heldReads) > 0 { // no input announces their turn
		m.Node.TickBy(now + node.TickInterval)
	}
}

// Blocked returns the number of clients that wait.
func (m *Member) Blocked() int64 { return m.blocked.Load() }

// refuseForDisk returns the error for a growing write while disk space is low, and otherwise an
// empty string. The state judges a command with the stamp.
func (m *Member) refuseForDisk(req *command.Request) string {
	if !req.Grows || !req.Write || req.Command.LowDisk || req.Command.Purpose == kv.ForRefund {
		return ""
	}
	return m.lowDiskError()
}

// lowDiskError returns the error for growing writes while disk space is low, or "".
func (m *Member) lowDiskError() string {
	member, low := m.Node.LowDisk()
	if !low {
		return ""
	}
	disk := m.Options.Dir
	if member != m.Options.Index {
		disk = fmt.Sprintf("member %d, %s,", member, m.Router.View().Addr(paxos.ReplicaID(member)))
	}
	least, purpose := m.Node.MinFreeDisk(), "--min-free-bytes"
	if least > m.Options.MinFreeBytes {
		purpose += ", and space for cleaning value files"
	}
	return fmt.Sprintf(verdict.LowDiskOfMemberFormat, disk, least, purpose)
}

// noLeader returns the error for a command that has waited for a leader in vain.
func (m *Member) noLeader() string {
	return "CLUSTERDOWN the command was not executed: " + cmp.Or(m.Router.View().Why, "the leader does not answer")
}
