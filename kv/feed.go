package kv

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

// feed is the stream for replicas. Its end and renewed are part of the state. The rest belongs to this process.
//
// Invariant: while the feed is on, the recorder watches the space, and is empty between commands.
type feed struct {
	space    *keyspace.Space
	backlog  *backlog.Backlog // nil while the feed is off
	renewed  int64            // ms of log time of the last PING
	recorder *effect.Recorder
	programs *program.Set // the feed has their libraries
}

// feedFacts describe the present slot for the feed.
type feedFacts struct {
	level           release.Level
	now, wallOffset int64 // ms
	workingMemory   int64
	settings        *command.Settings
	programs        *program.Set
}

func (s *Store) feedFacts() feedFacts {
	return feedFacts{s.level, s.now(), s.wallOffset, s.workingMemory, &s.setup.settings, s.programs}
}

// commitFeed appends the effects since the last commit, if the feed is on.
func (s *Store) commitFeed() {
	if s.feed.on() {
		s.work += s.feed.commit(s.programs, s.setup.settings.FeedBacklog)
	}
}

// Feed returns the backlog of the feed, or nil while the feed is off. Each new feed has a new
// backlog. The store appends the effects of a command when it commits them.
func (s *Store) Feed() *backlog.Backlog { return s.feed.backlog }

// renewFeed implements DISKV.FEED seed, which members send while they have replicas. It turns the
// feed on with an id that follows from the seed, and adds a PING. It always runs alone, and replies
// with its slot. After [indexdef.RepeatSeed] it also repeats the definitions of indexes.
func renewFeed(c *command.Call) {
	if c.Checking() || !c.Spend(len(c.Args[1])) {
		return
	}
	s := storeOf(c)
	frozen, repeats := s.replicaOf.move.Phase.Frozen(), c.Has(release.Indexes) && bytes.HasPrefix(c.Args[1], []byte(indexdef.RepeatSeed))
	if frozen && repeats {
		c.Fail(errFrozenFeed)
		return
	}
	s.feed.renew(c.Args[1], frozen, s.feedFacts())
	if repeats {
		s.feed.repeatIndexes(s.indexes.Present(), s.feedFacts())
	}
	if bytes.HasPrefix(c.Args[1], []byte(switchover.FollowedSeed)) {
		s.feed.backlog.Followed++
	}
	if bytes.HasPrefix(c.Args[1], []byte(switchover.SourceSeed)) {
		s.feed.backlog.FollowedBySource++
	}
	c.Number(int(s.space.Slot))
}

func (f *feed) on() bool { return f.backlog != nil }

// renew turns the feed on, or keeps it on. frozen means that the way back from a move needs a feed that
// stands still.
func (f *feed) renew(seed []byte, frozen bool, at feedFacts) {
	if !f.on() {
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64(append([]byte{}, command.Cut(seed, 64)...), f.space.Slot))
		f.start(backlog.Position{ID: backlog.ID(sum[:len(backlog.ID{})])}, at.now-minPingGap, at.programs)
		f.beginCommands(at)
	}
	if at.now >= f.renewed+minPingGap {
		f.renewed = at.now
		if !frozen || f.backlog.End().Offset == 0 {
			f.recorder.Add("PING")
		}
	}
}

// fork turns the feed on as the continuation of a source's stream.
func (f *feed) fork(from backlog.Position, at feedFacts) {
	f.start(from, at.now, at.programs)
	f.beginCommands(at)
	f.recorder.Add("SELECT", []byte("0")) // the replicas are in the last database of the source's stream
}

func (f *feed) start(at backlog.Position, renewed int64, programs *program.Set) {
	f.end()
	f.backlog, f.renewed, f.recorder, f.programs = backlog.New(at), renewed, effect.NewRecorder(f.space.Budget, types.Of), programs
	f.space.Watch(f.recorder)
}

// end turns the feed off, so each replica needs a full copy. It precedes or follows any change
// of the served keys that bypasses the journal.
func (f *feed) end() {
	if f.on() {
		f.space.Unwatch(f.recorder)
		*f = feed{space: f.space}
	}
}

// beginSlot prepares the recorder for the removals at the start of a slot. Their limit is fixed,
// because the log has the working memory only for slots with a batch. It ends a feed that
// nobody has used for long.
func (f *feed) beginSlot(at feedFacts) {
	if life := at.settings.FeedLife * 1000; life != 0 && at.now > f.renewed+max(life, minFeedLife) {
		f.end()
		return
	}
	at.workingMemory = maxUnit
	f.beginCommands(at)
}

// beginCommands prepares the recorder for the commands of the present batch.
func (f *feed) beginCommands(at feedFacts) {
	f.recorder.Speak(at.level, rdb.Dialect(at.settings.Dialect))
	f.recorder.UseModules(replicaModules(at.settings))
	f.recorder.Begin(at.now, at.wallOffset, min(max(cmp.Or(at.workingMemory, maxUnit), minUnit), maxUnit))
}

// commit appends the effects since the last commit to a backlog of a size, and returns the work for that.
func (f *feed) commit(programs *program.Set, size int64) (cost int64) {
	if f.programs != programs {
		f.recordLibraries(programs)
	}
	before := f.backlog.End().Offset
	if !f.recorder.Commit(f.backlog, size) {
		f.end()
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
func (f *feed) recordLibraries(next *program.Set) {
	lacks := func(p *program.Set, l *script.Library) bool {
		other := p.Library(l.Name)
		return other == nil || other.Source != l.Source
	}
	for l := range f.programs.Libraries {
		if lacks(next, l) {
			f.recorder.Use(rdb.Libraries, func() string { return nameOfLibrary(l) })
			f.recorder.Add("FUNCTION", []byte("DELETE"), []byte(l.Name))
		}
	}
	for l := range next.Libraries {
		if lacks(f.programs, l) {
			for feature := range featuresOf(l).Each() {
				f.recorder.Use(feature, func() string { return nameOfLibrary(l) })
			}
			f.recorder.Add("FUNCTION", []byte("LOAD"), []byte("REPLACE"), []byte(l.Source))
		}
	}
	f.programs = next
}

// feedImage is the state of the feed. The zero value means that it is off.
type feedImage struct {
	end     backlog.Position
	renewed int64
}

// EndFeed prepares the image for a new group, whose history no replica of the old one has.
func (m *Image) EndFeed() { m.feed = feedImage{} }

func (f *feed) image() feedImage {
	if !f.on() {
		return feedImage{}
	}
	return feedImage{f.backlog.End(), f.renewed}
}

// write adds the record of the feed, if it is on. After its head:
//
//	 0  id       20 bytes
//	20  offset   8 bytes
//	28  renewed  8 bytes, ms of log time
func (f *feedImage) write(w *image.Writer) {
	if *f != (feedImage{}) {
		w.Record(image.Feed, func(dst []byte) []byte {
			dst = binary.LittleEndian.AppendUint64(append(dst, f.end.ID[:]...), uint64(f.end.Offset))
			return binary.LittleEndian.AppendUint64(dst, uint64(f.renewed))
		})
	}
}

// read reads the record of the feed. The programs precede it.
func (f *feed) read(in *wire.Reader, count uint32, at feedFacts) {
	expect(in, !f.on())
	var end backlog.Position
	copy(end.ID[:], in.Fixed(len(end.ID)))
	end.Offset = in.Int64()
	if renewed := in.Int64(); count != 0 || end.Offset <= 0 || end.Offset >= 1<<62 || renewed > at.now {
		in.Fail(image.ErrEntry)
	} else {
		f.start(end, renewed, at.programs)
	}
}
