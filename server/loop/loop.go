// Package loop is the event loop of a member, without its goroutine.
//
// Some decisions need both the replica and the store: the store knows that a key has expired, and only the replica
// can propose its removal. If the server made them, the simulation would test a copy of them, or nothing. So they are
// here, as deterministic as the replica, and diskvd and the simulation run the same round:
//
//	l.Begin(now, facts) // tick, eviction, inputs that have waited for a paused command
//	...                 // the driver passes its inputs to the replica, or to l
//	out := l.Output()   // handover, shard mover or census, Replica.Output, options in force
//	...                 // the driver appends the records
//	l.Follow(&out)      // dispatcher, held replies
//	...                 // the driver sends, answers, and starts disk work
//	next := l.End()     // blocked commands, expiry, index steps
//
// The driver gives each token with a method Finish(replica.Reply) its reply, before End.
//
// Each rule is a type with its own fields. It sees the present round, and never the [Loop].
// The package is exported only so that both drivers can import it.
//
// These are the rules:
//
//	call      decision                                                                        file
//	Begin     evict keys near the memory limit, in the slot of the next write if it is near   evict.go
//	          run the inputs that have waited for a paused command                            deferred.go
//	Measured  refuse growing writes on a low disk; stop a member that the data has outgrown   resources.go
//	Output    transfer the leadership away from a low disk                                    handover.go
//	          step the shard mover, or the shardmasters' census of the groups                 mover.go, census.go
//	          choose between a member's flags and the options of the group or the cluster     options.go
//	Follow    connect the blocked commands to the present store and role                      waiters.go
//	          hold the reply of FT.DROPINDEX DD until the keys are gone                       drops.go
//	End       remove expired keys in an idle group                                            expire.go
//	          keep the scan or the drop of an index going                                     steps.go
//
// Forwarding, retries, logins and statistics stay in the rest of the server, which package node calls through its hooks.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package loop

import (
	"math"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/dispatch"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// Config describes a process. It has either Store or Masters.
type Config struct {
	// Store and Masters return the state within the replica's machine.
	Store   func(*replica.Replica) *kv.Store
	Masters func(*replica.Replica) *master.Machine
	// Flags returns the options of the command line, in a group that has formed with a service.
	// With nil, the member has none.
	Flags func(formed paxos.Service) groupopt.Flags

	Mover migrate.Options
	// Tick is the longest time between two steps of a leader's shard mover or census.
	Tick time.Duration
}

// Facts are what the driver knows at the beginning of a round.
type Facts struct {
	ClientsPaused bool   // CLIENT PAUSE: the member removes no key by itself
	LazyExpiry    bool   // DEBUG SET-ACTIVE-EXPIRE 0
	FewReplicas   bool   // the member leads, and lacks the followers of min-replicas-to-write
	LowDiskError  string // the error for growing writes after [Loop.LowDisk]; empty: none
	WaiterBytes   int64  // the memory for blocked commands
	CopyLimit     int64  // max-copy-throughput in bytes per second; 0: none
}

// Next is the work that a round leaves to the driver.
type Next struct {
	// At is the latest time of the next round, unless [replica.Replica.NextTick] is earlier.
	At time.Duration
	// Again means that the next round should begin at once.
	Again bool
	// Requests go to other groups. Each one ends with [Loop.Answered].
	Requests []migrate.Request
	Events   []replica.Event
	// Outgrown means that the group goes on with more data than this member can hold. The process must end.
	Outgrown bool
}

const never = time.Duration(math.MaxInt64)

// round is all that a rule sees, and takes its requests to the driver.
type round struct {
	replica *replica.Replica
	store   *kv.Store // nil in a shardmaster
	now     time.Duration
	facts   Facts
	next    Next
}

// tickBy asks for another round at a time, or earlier.
func (rd *round) tickBy(at time.Duration) { rd.next.At = min(rd.next.At, at) }

func (rd *round) leading() bool {
	_, _, leading := rd.replica.Leader()
	return leading
}

// unheeded is the token of a proposal whose effect shows in the state.
type unheeded struct{}

// Finish ignores the outcome.
func (unheeded) Finish(replica.Reply) {}

// Loop holds the rules of one process, and fixes their order. It is not safe for concurrent use.
type Loop struct {
	config Config
	round  round

	deferred deferredInputs
	options  optionsInForce
	disk     diskJudge
	waiters  waiters
	eviction eviction
	expiry   expiry
	stepper  stepper
	drops    heldDrops
	mover    shardMover // rests while the group is plain
	census   census     // only in a shardmaster
}

// New returns the loop around a replica that has replayed its log. The driver starts the replica, and passes
// its first output to Follow.
func New(r *replica.Replica, c Config) *Loop {
	l := &Loop{
		config:  c,
		round:   round{replica: r, next: Next{At: never}},
		options: optionsInForce{flags: c.Flags},
		waiters: waiters{dispatch.New(0)},
		mover:   shardMover{mover: migrate.New(c.Mover), pace: pace{interval: c.Tick, due: true}},
		census:  census{census: migrate.NewCensus(), pace: pace{interval: c.Tick, due: true}},
	}
	rd := l.look()
	l.options.follow(rd)
	if rd.store != nil {
		l.waiters.follow(rd)
	}
	return l
}

// look returns the round with the present store, which any input or output may replace.
func (l *Loop) look() *round {
	if l.config.Store != nil {
		l.round.store = l.config.Store(l.round.replica)
	}
	return &l.round
}

// hasWholeStore reports whether the member has keys, and no command is changing them.
func (rd *round) hasWholeStore() bool { return rd.store != nil && !rd.replica.Paused() }

// Begin begins a round. The driver must have taken its inputs before it read the clock.
func (l *Loop) Begin(now replica.Time, facts Facts) {
	l.round.replica.SetCopyLimit(facts.CopyLimit)
	l.round.replica.Tick(now)
	rd := l.look()
	rd.now = now.Mono
	rd.facts = facts
	l.waiters.obey(&rd.facts)
	if rd.hasWholeStore() {
		l.eviction.run(rd)
	}
	l.deferred.run(rd.replica)
}

// Output follows the inputs, and returns the replica's output. [Loop.Options] fits that output, so the
// driver can publish both before Follow answers a blocked client.
func (l *Loop) Output() replica.Output {
	rd := l.look()
	l.disk.handover.run(rd, l.waiters.dispatcher.AwaitsSuccessor())
	if rd.hasWholeStore() {
		l.mover.run(rd, l.options.present)
	}
	if l.config.Masters != nil {
		l.census.run(rd, l.config.Masters(rd.replica))
	}
	out := rd.replica.Output()
	l.options.follow(l.look())
	return out
}

// Follow runs before anything of an output leaves the member. It takes the replies that must wait out of the output,
// and adds those that have waited.
func (l *Loop) Follow(out *replica.Output) {
	rd := l.look()
	if rd.store == nil {
		return
	}
	l.waiters.follow(rd)
	out.Replies = l.drops.hold(out.Replies, rd.now)
	if !rd.replica.Paused() {
		out.Replies = l.drops.release(out.Replies, rd.store, rd.replica.Applied(), rd.now)
	}
}

// End ends a round whose tokens have their replies.
func (l *Loop) End() Next {
	rd := &l.round
	if rd.store != nil {
		l.waiters.serve(rd)
	}
	if rd.hasWholeStore() {
		l.expiry.run(rd)
		l.stepper.run(rd)
		l.eviction.hurry(rd)
	}
	next := rd.next
	rd.next = Next{At: never}
	return next
}

// BetweenCommands runs an input now, or after the paused command.
func (l *Loop) BetweenCommands(in func(*replica.Replica)) { l.deferred.add(l.round.replica, in) }

// Measured is the input of a regular measurement, after [replica.Replica.SetResources]. free is the space on the member's
// disk in bytes, or 0 if that is unknown. With less than least, the disk is low.
func (l *Loop) Measured(free, least int64) {
	l.disk.judge(&l.round, free, least)
	l.waiters.dispatcher.Measured(l.disk.fullest, least-l.round.replica.ReservedDisk())
	l.waiters.dispatcher.HandOver = l.disk.handover.excuses && l.round.leading()
	l.mover.disk = migrate.Disk{Known: l.disk.fullest != 0, Spare: l.disk.fullest - least, Low: l.disk.low || l.waiters.dispatcher.HandOver}
	judgeSize(&l.round)
}

// LowDisk reports whether the member refuses growing writes, and names the member that lacks disk space.
func (l *Loop) LowDisk() (member paxos.ReplicaID, low bool) { return l.disk.member, l.disk.low }

// Options returns the options in force. The pointer is the same until they may have changed.
func (l *Loop) Options() *Options { return l.options.present }

// Dispatcher returns the dispatcher, to which the driver may add its own blocked commands.
func (l *Loop) Dispatcher() *dispatch.Dispatcher { return l.waiters.dispatcher }

// Mover makes the shard mover step in this round, and returns it for an input.
func (l *Loop) Mover() *migrate.Mover {
	l.mover.pace.due = true
	return l.mover.mover
}

// Misfits returns the shards that wait for the memory of their targets, if this member leads.
func (l *Loop) Misfits() []migrate.Misfit { return l.mover.mover.Misfits() }

// Disk returns the disk space that bounds arriving shards.
func (l *Loop) Disk() migrate.Disk { return l.mover.disk }

// Starved reports whether frozen shards wait for the memory of this group, if this member leads.
func (l *Loop) Starved() bool { return l.mover.mover.Starved() }

// SetClusterLevel is the input of the shardmasters' feature level. A group takes its first config only when it knows that.
func (l *Loop) SetClusterLevel(level release.Level) { l.mover.clusterLevel = level }

// SetAddresses is the input of the addresses that the shardmasters' configs must have for this group.
func (l *Loop) SetAddresses(servers []string) { l.mover.addresses = servers }

// Answered is the input of the answer to one of [Next.Requests].
func (l *Loop) Answered(id uint64, v resp.Value, err error) {
	if l.config.Masters != nil {
		l.census.answered(id, v, err)
	} else {
		l.Mover().Answered(id, v, err)
	}
}
