package migrate

import (
	"cmp"
	"strconv"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// Options are the settings of a [Mover]. A zero value selects the default.
type Options struct {
	Group shard.GroupID
	// ChunkBytes is the size of a chunk in an idle group. The receiving group
	// logs each chunk as one command. Default 1 MiB.
	ChunkBytes int
	// BatchBytes is the approximate size of the shards that an idle group
	// freezes together. Larger batches leave each shard unavailable for longer.
	// Smaller batches prolong the whole migration. Default 4 MiB.
	BatchBytes int64
	// Rate caps the bytes of shards that move in a second, like [Load.Limit].
	// The first batches do not wait. By default there is no cap.
	Rate int64
	// Window limits the chunks of a stream that are proposed and not yet
	// applied. Default 4.
	Window int
	// PollInterval is the time between two questions for the next config.
	// Default 100 ms.
	PollInterval time.Duration
}

// Request is a command for another group, or for the shardmasters. Any
// reachable member may execute it; a member that answers MOVED names the right
// one. The driver must call [Mover.Answered] exactly once for each request, and
// fails a request when its connection stays silent.
type Request struct {
	ID      uint64
	Servers []string // of the group; nil: the shardmasters
	Args    [][]byte
}

// Output is the work that a [Mover] or a [Census] gives to its driver.
type Output struct {
	Requests []Request
	Propose  [][]byte // commands for the group's own log
}

// effectTimeout is the time after which a proposal without effect is repeated.
const effectTimeout = 2 * time.Second

// Error codes of other groups and of the shardmasters.
const (
	// CodeNotYet means that the config is not applied there yet, or that the
	// batch is not frozen.
	CodeNotYet = "NOTYET"
	// codeGone means that the group no longer keeps the shards.
	codeGone = "GONE"
)

// Mover migrates shards on the leader of a group.
type Mover struct {
	asker
	opts        Options
	incarnation uint64
	state       kv.Migration
	level       release.Level // see SetLevel

	standing  standing // of the group, from the shardmasters' last answer
	standAsk  ask
	config    ask           // the next config
	missed    uint64        // a requested config that is no longer kept
	own       uint64        // the last config of the group that the shardmasters have confirmed
	differs   bool          // their config of that number differs or does not exist
	lostTrack bool          // the group is forgotten, and their next config has nothing in common with its own
	previous  *shard.Config // the config before the group's first one
	blocked   bool          // the next config returns shards that have not left yet
	problem   string
	full      bool // see Full
	disk      diskSpace
	streams   []*stream
	pace      pace
	heldUntil time.Duration // see Hold
	freezes   []*freeze
	releases  []*pendingRelease

	announcement announcement
	book         addressBook

	measured  *kv.Store // see MeasureShards
	freeHeap  int64     // that arriving shards may take; 0: no bound
	room      int64
	heir      *kv.Store   // see CopySetups
	programs  *kv.Store   // see SharePrograms
	suppliers []*supplier // by group and topic
	catchUps  []*catchUp
}

// New returns a mover without any questions.
func New(o Options) *Mover {
	o.ChunkBytes = cmp.Or(o.ChunkBytes, 1<<20)
	o.BatchBytes = cmp.Or(o.BatchBytes, 4<<20)
	o.Window = cmp.Or(o.Window, 4)
	o.PollInterval = cmp.Or(o.PollInterval, 100*time.Millisecond)
	return &Mover{asker: newAsker(), opts: o}
}

// Step takes the time, the group's incarnation and its progress, and returns
// new work. On a follower, it drops all state and returns no work. Time never
// goes back.
func (m *Mover) Step(now time.Duration, leading bool, incarnation uint64, state kv.Migration) Output {
	if !leading {
		m.abandonCatchUps()
		m.reset()
		*m = Mover{asker: m.asker, opts: m.opts}
		return Output{}
	}
	m.now = now
	m.incarnation = incarnation
	m.state = state
	m.pace.step(now, m.opts.Rate)
	m.disk.step(now)
	m.stepStanding()
	if m.standing.state == standingRetired {
		m.abandonCatchUps()
		m.retire()
		return m.take()
	}
	m.stepAnnouncement()
	m.stepAddressBook()
	m.stepConfig()
	m.stepPrograms()
	m.stepStreams()
	m.stepFreezes()
	m.stepReleases()
	return m.take()
}

// Full records whether the group's data has reached its memory limit. A full
// group takes no further shards.
func (m *Mover) Full(full bool) { m.full = full }

func word(s string) []byte { return []byte(s) }

func number[T ~uint64 | ~int](n T) []byte {
	return strconv.AppendUint(nil, uint64(n), 10)
}
