package replication

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/search"
	"diskv/kv/internal/types"
)

// A replica of Redis expects one stream of commands with byte offsets, from whichever member it reaches. The
// commands of the log do not serve for that: they depend on log time and on scripts. So every member derives
// the same feed from the effects of each command, and its position is part of the state. Without that, each
// change of the member would cost the replica a full copy.

// Limits of the feed. They belong to the log format.
const (
	// minPingGap is the least time in ms between two PINGs, however many members ask for one.
	minPingGap = 1000
	// minFeedLife is the least time in ms that the feed stays on without DISKV.FEED. Members with
	// replicas send that several times as often.
	minFeedLife = 30_000
	// One command may add as many bytes as it may have working memory, within these bounds.
	minUnit, maxUnit = 64 << 20, 1 << 30
)

// Feed is the stream for replicas. Its end and renewed are part of the state. The rest belongs to this process.
//
// Invariant: while the feed is on, the recorder watches the space, and is empty between commands.
type Feed struct {
	space    *keyspace.Space
	backlog  *backlog.Backlog // nil while the feed is off
	renewed  int64            // ms of log time of the last PING
	recorder *effect.Recorder
	programs *program.Set // the feed has their libraries
}

// Facts describe the present slot for the feed.
type Facts struct {
	Level           release.Level
	Now, WallOffset int64 // ms
	WorkingMemory   int64
	Settings        *command.Settings
	Programs        *program.Set
	Indexes         search.Snapshot
}

// NewFeed returns the feed of a space. It is off.
func NewFeed(space *keyspace.Space) Feed { return Feed{space: space} }

// On reports whether the feed records changes.
func (f *Feed) On() bool { return f.backlog != nil }

// Backlog returns nil while the feed is off. Each new feed has a new backlog.
func (f *Feed) Backlog() *backlog.Backlog { return f.backlog }

// Charge sets whether the present command pays for its part of the feed, which must be on.
func (f *Feed) Charge(pays bool) { f.recorder.Charge(pays) }

// renewFeed implements DISKV.FEED seed, which members send while they have replicas. It turns the
// feed on with an id that follows from the seed, and adds a PING. It always runs alone, and replies
// with its slot. After [indexdef.RepeatSeed] it also repeats the definitions of indexes.
func renewFeed(c *command.Call) {
	seed := c.Args[1]
	if !c.Spend(len(seed)) {
		return
	}
	f, link, at := envOf(c).Replication()
	repeats := c.Has(release.Indexes) && bytes.HasPrefix(seed, []byte(indexdef.RepeatSeed))
	if link.Frozen() && repeats {
		c.Fail(errFrozenFeed)
		return
	}
	f.renew(seed, link.Frozen(), at)
	if repeats {
		f.RepeatIndexes(at)
	}
	if bytes.HasPrefix(seed, []byte(switchover.FollowedSeed)) {
		f.backlog.Followed++
	}
	if bytes.HasPrefix(seed, []byte(switchover.SourceSeed)) {
		f.backlog.FollowedBySource++
	}
	c.Number(int(c.Space.Slot))
}

const errFrozenFeed = "TRYAGAIN the feed stands still until diskvctl migrate has ended"

// renew turns the feed on, or keeps it on. frozen means that the way back from a move needs a feed that
// stands still.
func (f *Feed) renew(seed []byte, frozen bool, at Facts) {
	if !f.On() {
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64(append([]byte{}, command.Cut(seed, 64)...), f.space.Slot))
		f.start(backlog.Position{ID: backlog.ID(sum[:len(backlog.ID{})])}, at.Now-minPingGap, at.Programs)
		f.BeginCommands(at)
	}
	if at.Now >= f.renewed+minPingGap {
		f.renewed = at.Now
		if !frozen || f.backlog.End().Offset == 0 {
			f.recorder.Add("PING")
		}
	}
}

// fork turns the feed on as the continuation of a source's stream.
func (f *Feed) fork(from backlog.Position, at Facts) {
	f.start(from, at.Now, at.Programs)
	f.BeginCommands(at)
	f.recorder.Add("SELECT", []byte("0")) // the replicas are in the last database of the source's stream
}

func (f *Feed) start(at backlog.Position, renewed int64, programs *program.Set) {
	f.End()
	f.backlog = backlog.New(at)
	f.renewed = renewed
	f.recorder = effect.NewRecorder(f.space.Budget, types.Of)
	f.programs = programs
	f.space.Watch(f.recorder)
}

// End turns the feed off, so each replica needs a full copy. It precedes or follows any change
// of the served keys that bypasses the journal.
func (f *Feed) End() {
	if f.On() {
		f.space.Unwatch(f.recorder)
		*f = NewFeed(f.space)
	}
}

// BeginSlot prepares the recorder for the removals at the start of a slot. Their limit is fixed,
// because the log has the working memory only for slots with a batch. It ends a feed that
// nobody has used for long.
func (f *Feed) BeginSlot(at Facts) {
	if life := at.Settings.FeedLife * 1000; life != 0 && at.Now > f.renewed+max(life, minFeedLife) {
		f.End()
		return
	}
	at.WorkingMemory = maxUnit
	f.BeginCommands(at)
}

// BeginCommands prepares the recorder for the commands of the present batch.
func (f *Feed) BeginCommands(at Facts) {
	f.recorder.Speak(at.Level, rdb.Dialect(at.Settings.Dialect))
	f.recorder.UseModules(Modules(at.Settings))
	f.recorder.Begin(at.Now, at.WallOffset, min(max(cmp.Or(at.WorkingMemory, maxUnit), minUnit), maxUnit))
}

// Commit appends the effects since the last commit to a backlog of a size, and returns the work for that.
func (f *Feed) Commit(programs *program.Set, size int64) (cost int64) {
	if f.programs != programs {
		f.recordLibraries(programs)
	}
	before := f.backlog.End().Offset
	if !f.recorder.Commit(f.backlog, size) {
		f.End()
		f.space.AddEffect(uint64(before))
		return 0
	}
	end := f.backlog.End().Offset
	if end != before {
		f.space.AddEffect(uint64(end))
	}
	return end - before
}

// recordLibraries records the changes of the libraries. The deletions come first, because a function
// may have moved to another library.
func (f *Feed) recordLibraries(next *program.Set) {
	lacks := func(p *program.Set, l *script.Library) bool {
		other := p.Library(l.Name)
		return other == nil || other.Source != l.Source
	}
	for l := range f.programs.Libraries {
		if lacks(next, l) {
			f.recorder.Use(rdb.Libraries, func() string { return DescribeLibrary(l) })
			f.recorder.Add("FUNCTION", []byte("DELETE"), []byte(l.Name))
		}
	}
	for l := range next.Libraries {
		if lacks(f.programs, l) {
			for feature := range LibraryFeatures(l).Each() {
				f.recorder.Use(feature, func() string { return DescribeLibrary(l) })
			}
			f.recorder.Add("FUNCTION", []byte("LOAD"), []byte("REPLACE"), []byte(l.Source))
		}
	}
	f.programs = next
}

// FeedImage is the state of the feed. The zero value means that it is off.
type FeedImage struct {
	End     backlog.Position
	renewed int64
}

// Image returns the present state.
func (f *Feed) Image() FeedImage {
	if !f.On() {
		return FeedImage{}
	}
	return FeedImage{f.backlog.End(), f.renewed}
}

// Write adds the record of the feed, if it is on. After its head:
//
//	 0  id       20 bytes
//	20  offset   8 bytes
//	28  renewed  8 bytes, ms of log time
func (f *FeedImage) Write(w *image.Writer) {
	if *f != (FeedImage{}) {
		w.Record(image.Feed, func(dst []byte) []byte {
			dst = binary.LittleEndian.AppendUint64(append(dst, f.End.ID[:]...), uint64(f.End.Offset))
			return binary.LittleEndian.AppendUint64(dst, uint64(f.renewed))
		})
	}
}

// Read reads the record of the feed. The programs precede it.
func (f *Feed) Read(in *wire.Reader, count uint32, at Facts) {
	if f.On() {
		in.Fail(image.ErrOrder)
	}
	var end backlog.Position
	copy(end.ID[:], in.Fixed(len(end.ID)))
	end.Offset = in.Int64()
	renewed := in.Int64()
	if count != 0 || end.Offset <= 0 || end.Offset >= 1<<62 || renewed > at.Now {
		in.Fail(image.ErrEntry)
	} else {
		f.start(end, renewed, at.Programs)
	}
}
