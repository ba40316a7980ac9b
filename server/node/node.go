// Package node is the event loop of a member. It drives a replica with a clock, a data
// directory and connections to the other members.
//
// The packages replica and loop make all decisions, in the rounds of the loop. One goroutine at a time
// runs a round: the loop's own, or a guest that brings an input while the loop is idle. "On the
// loop" means within a round. Everything else only carries inputs and executes outputs:
//
//	clients, peers, clock ──> inbox ──> loop: replica.Replica ──> log, snapshots,
//	                                                              peers, clients
//
// The package guarantees two things. A message that depends on a record leaves the
// process only after the sync of that record. The first failed write or sync ends the
// node. The loop reaches the packages above it only through [Request], [Hooks], and the functions
// that they register before Start.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/collector"
	"diskv/internal/sys/host"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/guard"
	"diskv/server/internal/reserve"
	"diskv/server/loop"
	"diskv/server/transport"
	"diskv/wal"
)

// Node is one replica with its event loop, its directory and its peers.
type Node struct {
	opts       *config.Options
	logger     *slog.Logger
	started    time.Time
	beganEmpty bool // the group had not formed at Open

	dir       *datadir.Dir
	transport *transport.Transport
	onNote    []func(from uint8, note []byte)
	gathered  [paxos.MaxReplicas][]Input // each used by the reader of one peer
	inbox     *inbox
	votes     heldVotes
	headroom  headroom
	disk      *diskWorker
	saver     *diskWorker // writes, loads and removes snapshots
	spiller   *diskWorker // writes value files
	receiver  *diskWorker // writes the chunks of a copy; the last one waits for the load
	receiving bool        // the directory may have an open transfer

	searchesQuarantine bool        // a worker looks for a snapshot there
	neededDisks        neededDisks // at the last round

	prober    *diskWorker // has only the probes of the disk
	fetchers  fetchers
	archiving archiving
	reserve   *reserve.Reserve
	guard     *guard.Guard
	watching  sync.WaitGroup

	// Used by the loop only.
	replica      *replica.Replica
	rules        *loop.Loop
	above        above
	log          *wal.Log         // nil until the group has formed
	healing      *datadir.Healing // replaces log; nil while the files are sound
	offers       offers
	hooks        Hooks
	stopwatch    stopwatch
	alarm        alarm
	suspends     suspends
	afterRound   func()          // see AfterRound
	syncs        []pendingSync   // in order
	seen         []chan struct{} // callers of Do that wait for the next output
	fullMemory   atomic.Bool     // the state has reached its memory limit
	leaderCommit paxos.Slot      // see LeaderCommit
	chunks       chunkMemory     // of the transfers of snapshots
	saves        Saves
	excess       Excess
	loadedKeys   int

	notedDeletions []kv.Deletion // as the directory has them
	shardCounts    shardCounts
	since          uint64            // the claim that the transport has
	noted          *paxos.Membership // see notePlace
	options        *loop.Options     // from which shared follows
	optionEdits    optionEdits
	steps          steps
	memoryNotes    memoryNotes
	snapshotPace   snapshotPace
	resources      replica.Resources // as the replica has them

	members  atomic.Pointer[paxos.Membership]
	shared   atomic.Pointer[Shared]
	appended atomic.Uint64 // index of the last record passed to the log

	busy     atomic.Bool  // see [replica.Replica.Busy]
	busyAt   atomic.Int64 // uptime of the last busy round
	runsLong atomic.Bool  // see [replica.Replica.RunsLong]

	copyLimit atomic.Int64 // max-copy-throughput in bytes per second; 0: none

	lowDisk       atomic.Bool
	lowMember     atomic.Int64                    // the member that is low on disk space
	cleaningSpace atomic.Int64                    // bytes of the disk that are kept above --min-free-bytes
	freeDisk      atomic.Int64                    // bytes
	dropped       [paxos.MaxReplicas]atomic.Int64 // minute of the last warning about a member's messages

	retirement atomic.Pointer[string] // the reason
	retired    chan struct{}

	failure atomic.Pointer[error]
	failing sync.Once
	running context.Context //nolint:containedctx // ends with stop
	stop    context.CancelFunc
	ended   chan struct{} // closed when the loop has ended
}

// Open locks and checks the directory, and loads its data. The options must be complete.
// The log calls onSync after each sync.
func Open(o *config.Options, onSync func(took time.Duration, records, bytes int)) (*Node, error) {
	if err := CheckFounding(o); err != nil {
		return nil, err
	}
	n := &Node{
		opts: o, logger: o.Logger.With("group", o.Group, "member", o.Index), started: time.Now(),
		inbox: newInbox(), headroom: newHeadroom(), alarm: alarm{setFor: never, wanted: never}, ended: make(chan struct{}),
		retired: make(chan struct{}), reserve: reserve.New(o.MaxMemoryBytes, cmp.Or(o.Gauge, collector.NewGauge())),
	}
	n.running, n.stop = context.WithCancel(context.Background())
	n.guard = guard.New(n.logger, n.holdsDirectory, n.beginHealing)
	err := n.openArchive()
	if err != nil {
		return nil, err
	}
	n.dir, err = datadir.Open(n.dirOptions(onSync))
	if err != nil {
		return nil, err
	}
	n.replica, n.log, err = n.dir.Load()
	if err == nil {
		n.beganEmpty = n.dir.Identity().Phase == replica.PhaseForming
		if n.beganEmpty {
			n.replica.SetFoundingObstacle(o.FoundingObstacle())
		}
		if !o.Shardmaster() {
			n.loadedKeys = n.RecoveredStore().Keys()
			n.recallDeletions()
		}
		n.restoreHolds()
		n.replica.SetAddresses(o.Peers)
		n.copyLimit.Store(o.MaxCopyThroughput)
		n.rules = loop.New(n.replica, n.loopConfig())
		n.followOptions()
		n.warnOfEviction(n.replica)
		err = n.connect()
	}
	if err == nil {
		err = n.checkEmptyStore()
	}
	if err == nil {
		n.alarm.timer, err = newTimer()
	}
	if err != nil {
		_ = n.Close()
		return nil, err
	}
	if o.Service != paxos.ServicePlain {
		n.replica.LimitLevel(release.Floor) // until the cluster allows more
	}
	return n, nil
}

// dirOptions configure the data directory and its log.
func (n *Node) dirOptions(onSync func(time.Duration, int, int)) datadir.Options {
	o := n.opts
	return datadir.Options{
		Path: o.Dir, Group: o.Group, Service: o.Service, Index: o.Index, Size: o.Founders(), ListenAtStart: o.ListenAtStart(),
		Bootstrap: o.Bootstrap, AwaitInit: o.AwaitsInit(), MinFreeBytes: o.MinFreeBytes, FS: o.FS, Replica: n.replicaOptions(), Logger: n.logger,
		DataLimit: sizing.Room(o.MaxMemoryBytes, release.Current), OpenValueFiles: int(sizing.ValueFiles(host.OpenFiles(), int64(o.MaxClients))),
		Log: wal.Options{
			SegmentBytes: o.SegmentBytes,
			OnDurable:    n.onDurable,
			OnFail:       n.logFailed,
			OnSync:       onSync,
		},
	}
}

// Options returns the options of the member. The caller must not change them.
func (n *Node) Options() *config.Options { return n.opts }

// Logger returns a logger that names the member.
func (n *Node) Logger() *slog.Logger { return n.logger }

// Dir returns the data directory.
func (n *Node) Dir() *datadir.Dir { return n.dir }

// Uptime returns the time since Open. It is the monotonic clock of the replica.
func (n *Node) Uptime() time.Duration { return time.Since(n.started) }

// TimeOf returns the moment of an [Node.Uptime].
func (n *Node) TimeOf(uptime time.Duration) time.Time { return n.started.Add(uptime) }

// Done returns a channel that is closed when the event loop has ended.
func (n *Node) Done() <-chan struct{} { return n.ended }

// Start starts the event loop. It runs until Stop or the first failure.
func (n *Node) Start(hooks Hooks) {
	n.hooks = hooks
	n.disk, n.saver = newDiskWorker(n.holdsDirectory), newDiskWorker(n.holdsDirectory)
	n.spiller = newDiskWorker(n.holdsDirectory)
	n.receiver = newDiskWorker(n.holdsDirectory)
	n.prober = newDiskWorker(func() bool { return true })
	n.fetchers.notify = func() { n.inbox.put(n.fetchers.deliver) }
	resources, _ := n.measure()
	n.setResources(n.replica, resources)
	n.transport.Start()
	n.startArchive()
	if n.log != nil {
		n.useLog(n.log)
	}
	go n.loop()
	n.watching.Go(func() { n.guard.Run(n.running, NextSecond) })
	n.watching.Go(n.watchResources)
}

// Stop undoes Start, and waits for the end of all disk work.
func (n *Node) Stop() {
	n.stop()
	<-n.ended
	n.transport.Close()
	n.watching.Wait()
	n.disk.close()
	n.receiver.close()
	n.saver.close()
	n.spiller.close()
	n.prober.close()
	n.fetchers.close()
	if w := n.archiving.writer.Load(); w != nil {
		w.Stop()
	}
}

// Close undoes Open. It returns the failure that ended the event loop, if any.
func (n *Node) Close() error {
	defer func() { _ = n.dir.Close() }()
	if n.alarm.timer != nil {
		n.alarm.timer.close()
	}
	var err error
	if n.healing != nil {
		err = n.healing.Seal()
	} else if n.log != nil {
		err = n.log.Close()
	}
	if f := n.failure.Load(); f != nil {
		if copied, ok := errors.AsType[forked](*f); ok {
			return n.dir.MarkForked(string(copied))
		}
	}
	if reason := n.retirement.Load(); reason != nil {
		return n.dir.Retire(*reason)
	}
	if f := n.failure.Load(); f != nil {
		if lost, ok := errors.AsType[*LostDiskError](*f); ok {
			if err := n.dir.Reset(lost.Reason); err != nil {
				return n.dir.Explain(err)
			}
		}
		if unread, ok := errors.AsType[*replica.UnreadableError](*f); ok && unread.Spared {
			if err := n.dir.ResetIfUnreadable(); err != nil {
				return n.dir.Explain(err)
			}
		}
		if path, ok := errors.AsType[revival](*f); ok {
			if err := n.dir.Revive(string(path)); err != nil {
				n.logger.Warn("the snapshot in quarantine could not be used; this member tries again", "error", err)
			}
		}
		if newest, ok := errors.AsType[valuesDiscard](*f); ok {
			if err := n.dir.DiscardValues(paxos.Slot(newest)); err != nil {
				n.logger.Warn("the value files could not be given up; this member tries again", "error", err)
			}
		}
		return *f
	}
	if err != nil {
		return fmt.Errorf("close log: %w", err)
	}
	return nil
}

// LostDiskError ends a node whose disk is not the one that it last voted with, or is
// damaged. The node has quarantined its data.
type LostDiskError struct{ Reason string }

func (e *LostDiskError) Error() string { return "lost disk: " + e.Reason }

// forked ends a node that is an old copy with writes of its own; see [replica.Output.Forked].
type forked string

func (f forked) Error() string { return string(f) }

// Fail ends the node at the first disk failure. After it, memory and disk may differ,
// so the node must not answer anything more.
func (n *Node) Fail(err error) {
	n.failing.Do(func() {
		err = n.dir.Explain(err)
		n.failure.Store(&err)
		switch {
		case reloads(err):
			n.logger.Warn("opening the data directory again", "because", err)
		case errors.As(err, new(*cold.DamageError)):
			n.logger.Error("stopping: a value on disk is lost", "error", err)
		case errors.Is(err, release.ErrOther):
			n.logger.Error("stopping: this release is too old for the group", "error", err)
		case errors.As(err, new(*replica.OldReleaseError)):
			n.logger.Error("stopping: another member is too old for this release", "error", err)
		case !errors.As(err, new(*LostDiskError)) && !errors.As(err, new(outgrown)) && !errors.As(err, new(misplaced)) && !errors.As(err, new(forked)):
			n.logger.Error("stopping at once: nothing can be made durable any more", "error", err)
		}
		n.stop()
	})
}

// JudgeMemory renews [Node.FullMemory] at once, after a change of the limit.
func (n *Node) JudgeMemory() { _ = n.Do(n.judgeMemory) }

// TransferLeadership transfers the leadership to another member, if this one leads, and waits for
// the end.
func (n *Node) TransferLeadership(deadline context.Context) {
	if n.Members().Voters.Without(paxos.ReplicaID(n.opts.Index)) == 0 {
		return
	}
	begun := false
	err := n.Do(func(r *replica.Replica) {
		if _, _, leading := r.Leader(); leading {
			begun = r.TransferLeadership()
		}
	})
	if err != nil || !begun {
		return
	}
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for busy := true; busy; {
		select {
		case <-deadline.Done():
			n.logger.Warn("no other member has taken over in time", "waited", n.opts.ShutdownTimeout)
			return
		case <-poll.C:
		}
		if n.Do(func(r *replica.Replica) {
			_, _, leading := r.Leader()
			busy = leading || r.Status().Undecided > 0 && !r.RunsLong()
		}) != nil {
			return
		}
	}
}
