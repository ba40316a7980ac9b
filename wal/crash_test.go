package wal

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/tests/support/size"
)

// story records all operations on a log, and so knows the records that it may and must
// return.
type story struct {
	first    string            // the state given to Create
	appended map[uint64]Record // by index
	acked    uint64
	dropped  uint64
	opened   bool
}

// event is a promise of the log, at a position in the recording of its disk.
type event struct {
	position int
	ack      uint64 // OnDurable
	drop     uint64 // DropThrough was called
	opened   bool   // Create has returned
}

// tell adds the promises of event e.
func (s *story) tell(e event) {
	s.acked, s.dropped = max(s.acked, e.ack), max(s.dropped, e.drop)
	s.opened = s.opened || e.opened
}

// check compares the story with the replayed records. They must be a gapless part of the
// appended ones that begins with the newest state. Only dropped records may be missing
// before them, and only unacknowledged records after them.
func (s *story) check(t *testing.T, got []Record, hint string) {
	t.Helper()
	require.NotEmpty(t, got, hint)
	require.Equal(t, TypeState, got[0].Type, hint)
	next := uint64(1)
	if len(got) > 1 {
		next = got[1].Index
	} else if s.acked > 0 {
		next = s.acked + 1 // without replayed records, all acknowledged ones must have been dropped
	}
	want := Record{Type: TypeState, Payload: []byte(s.first)}
	for i := uint64(1); i < next; i++ {
		r := s.appended[i]
		require.LessOrEqual(t, r.Tag, s.dropped, "%s: record %d is missing at the front", hint, i)
		if r.Type == TypeState {
			want = r
		}
	}
	require.Equal(t, say(want), say(got[0]), hint)
	for i, r := range got[1:] {
		require.Equal(t, next+uint64(i), r.Index, hint)
		require.Equal(t, say(s.appended[r.Index]), say(r), hint)
	}
	require.GreaterOrEqual(t, next+uint64(len(got))-2, s.acked, "%s: acknowledged records are missing", hint)
}

// gather returns a replay function and the records that it receives.
func gather() (func(Record) error, *[]Record) {
	var got []Record
	return func(r Record) error {
		got = append(got, r)
		return nil
	}, &got
}

// actor drives a log and records its operations.
type actor struct {
	t     *testing.T
	disk  *vfs.Mem
	fault vfs.Hook // may be nil
	story *story
	acks  *acks
	log   *Log
	rng   *rand.Rand

	restless bool
	ahead    bool // preallocates files

	mu     sync.Mutex
	events []event
}

const logDir = "data/wal"

func newActor(t *testing.T, seed uint64, ahead bool) *actor {
	t.Helper()
	return &actor{t: t, disk: vfs.NewRecorder(), story: &story{first: "state 0", appended: map[uint64]Record{}}, rng: rand.New(rand.NewPCG(seed, 0)), ahead: ahead}
}

func (a *actor) note(e event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e.position = a.disk.Position()
	a.events = append(a.events, e)
}

// successor returns an actor on the disk after a crash at a position. It knows the promises
// up to that position.
func (a *actor) successor(position int, disk *vfs.Mem) *actor {
	s := &story{first: a.story.first, appended: maps.Clone(a.story.appended)}
	for _, e := range a.events {
		if e.position <= position {
			s.tell(e)
		}
	}
	return &actor{
		t: a.t, disk: disk, story: s, rng: a.rng, restless: a.restless, ahead: a.ahead,
		events: []event{{ack: s.acked, drop: s.dropped, opened: s.opened}},
	}
}

// restart opens and checks the log, or creates it if Create never returned.
func (a *actor) restart(hint string) Report {
	report, err := Scan(a.disk, logDir, nil)
	if errors.Is(err, ErrNoLog) {
		require.False(a.t, a.story.opened, "%s: the log vanished", hint)
		a.create()
	} else {
		require.NoError(a.t, err, hint)
		a.open(hint)
	}
	return report
}

// survive checks the log after a power cut at a position.
func (a *actor) survive(position int, disk *vfs.Mem, hint string) Report {
	next := a.successor(position, disk)
	report := next.restart(hint)
	kill(a.t, next.log)
	return report
}

func (a *actor) options() Options {
	o := quiet()
	o.FS, o.grows = a.disk, !a.ahead
	if a.fault != nil {
		o.FS = a.fault.FS(a.disk)
	}
	o.SegmentBytes = 1500
	if a.ahead {
		o.SegmentBytes = 12000
	}
	if a.restless && a.rng.IntN(2) == 0 {
		o.idle, o.rest = 20*time.Microsecond, 20*time.Microsecond // marks between the batches
	}
	o.Quarantine = "kept"
	a.acks = watch(&o)
	tell := o.OnDurable
	o.OnDurable = func(index uint64) {
		a.note(event{ack: index})
		tell(index)
	}
	return o
}

func (a *actor) create() {
	var err error
	a.log, err = Create(logDir, testID, []byte(a.story.first), a.options())
	require.NoError(a.t, err)
	a.note(event{opened: true})
}

func (a *actor) open(hint string) {
	if a.acks != nil {
		a.story.acked = max(a.story.acked, a.acks.now())
	}
	replay, got := gather()
	l, report, err := Open(logDir, a.options(), replay)
	require.NoError(a.t, err, hint)
	require.False(a.t, report.Suspect, "%s: a power cut made the log suspect: %v", hint, report.Cut)
	a.story.check(a.t, *got, hint)
	// Unacknowledged records that survived the crash stay in the log.
	a.log = l
	a.note(event{ack: report.LastIndex})
}

// maxValue bounds the values. A power cut truncates a growing file at any length. In a
// preallocated file it loses any sectors, so the values must span several.
func (a *actor) maxValue() int {
	if a.ahead {
		return 2700
	}
	return 900
}

// append appends n batches and waits until they are durable.
func (a *actor) append(n int) {
	var last uint64
	for range n {
		var recs []Record
		for range 1 + a.rng.IntN(3) {
			i := lastIndex(a.log) + uint64(len(recs)) + 1
			r := data(i, fmt.Sprintf("%d:%s", i, strings.Repeat("v", a.rng.IntN(a.maxValue()))))
			if a.rng.IntN(3) == 0 {
				r = state(fmt.Sprint("state ", i))
			}
			recs = append(recs, r)
		}
		// A crash may find the record on the disk before Append returns.
		for i, r := range recs {
			r.Index = lastIndex(a.log) + uint64(i) + 1
			a.story.appended[r.Index] = r
		}
		last = a.log.Append(recs)
		if a.rng.IntN(2) == 0 {
			a.acks.wait(last)
			if a.restless {
				time.Sleep(time.Duration(last%3) * 20 * time.Microsecond) // the log may go idle, or rest
			}
		}
	}
	a.acks.wait(last)
}

func (a *actor) roll() {
	ready(a.t, a.log)
	segments := segmentCount(a.log)
	a.log.Roll()
	eventually(a.t, func() bool { return segmentCount(a.log) > segments })
}

func (a *actor) drop(tag uint64) {
	a.note(event{drop: tag})
	a.story.dropped = tag
	require.NoError(a.t, a.log.DropThrough(tag))
}

// workload takes a log through every kind of operation.
func (a *actor) workload() {
	t := a.t
	a.create()
	a.append(6)
	a.roll()
	a.append(1)
	a.drop(8)
	require.NoError(t, a.log.Close())
	a.open("clean")
	a.append(8)
	kill(t, a.log)
	a.open("killed")
	a.append(3)
	a.roll()
	a.drop(lastIndex(a.log))
	a.append(2)
	kill(t, a.log)
	a.open("killed again")
	require.NoError(t, a.log.Close())
}

// workloads calls test after the workload, for growing and for preallocated files.
func workloads(t *testing.T, seeds uint64, test func(a *actor)) {
	t.Helper()
	for seed := range seeds {
		for _, ahead := range []bool{false, true} {
			t.Run(fmt.Sprint("seed=", seed, ",ahead=", ahead), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a := newActor(t, seed, ahead)
					a.restless = true
					a.workload()
					test(a)
				})
			})
		}
	}
}

// recorderOf returns a recording disk with the files in dir.
func recorderOf(t *testing.T, fsys vfs.FS, dir string) *vfs.Mem {
	t.Helper()
	disk := vfs.NewRecorder()
	require.NoError(t, treeOf(t, fsys, dir).Write(disk, "/"))
	return disk
}

func treeOf(t *testing.T, fsys vfs.FS, dir string) vfs.Tree {
	t.Helper()
	tree, err := vfs.ReadTree(fsys, dir)
	require.NoError(t, err)
	return tree
}

// diskAt returns the disk at a position of its recording, with its unsynced changes.
func diskAt(recorder *vfs.Mem, position int) (disk *vfs.Mem) {
	for _, d := range vfs.Replay(recorder.Recording()[:position]) {
		disk = d
	}
	return disk
}

func TestPowerCutAtEveryStep(t *testing.T) {
	workloads(t, size.Pick[uint64](1, 4), func(a *actor) {
		states, torn := 0, 0
		for at, disk := range vfs.Replay(a.disk.Recording()) {
			for _, v := range disk.Variants(a.rng, size.Pick(1, 2)) {
				hint := fmt.Sprintf("power cut after operation %d, %v", at, v)
				if states++; states%size.Pick(20, 4) != 0 {
					if a.survive(at, disk.CrashClone(v), hint).Torn {
						torn++
					}
					continue
				}
				// Cut the power again, during the recovery or soon after it.
				second := a.successor(at, recorderOf(a.t, disk.CrashClone(v), "/"))
				begin := second.disk.Position()
				second.restart(hint)
				second.append(2)
				kill(a.t, second.log)
				k := begin + a.rng.IntN(second.disk.Position()-begin+1)
				left := diskAt(second.disk, k).CrashClone(vfs.Variant{Kind: vfs.Mixed, N: a.rng.Uint64()})
				second.survive(k, left, fmt.Sprintf("%s, and after %d more", hint, k-begin))
			}
		}
		a.t.Logf("%d operations, %d states, %d torn", a.disk.Position(), states, torn)
		require.Greater(a.t, torn, size.Pick(3, 12), "the test must tear logs")
	})
}

// A killed process leaves unsynced changes, which the next one sees as if they were durable.
func TestKillAtEveryStepAndThenAPowerCut(t *testing.T) {
	workloads(t, size.Pick[uint64](1, 3), func(a *actor) {
		for at := range a.disk.Position() {
			hint := fmt.Sprint("kill after operation ", at)
			second := a.successor(at, diskAt(a.disk, at))
			second.restart(hint)
			second.log.files.Lock() // stops the keeper, whose syncs would hide a missing one
			second.log.Roll()
			if second.log.hasNext() {
				second.append(1)
			}
			left := second.disk.CrashClone(vfs.Variant{Kind: vfs.Dropped})
			second.log.files.Unlock()
			kill(a.t, second.log)
			second.survive(0, left, hint)
		}
	})
}

// The tests in memory bypass tidwall/wal, so both ways must write the same files.
func TestRealFilesEqualThoseInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, disk := tempDir(t), vfs.NewMem()
		for _, fsys := range []vfs.FS{vfs.OS, disk} {
			o := ahead()
			o.FS, o.SegmentBytes = fsys, 3000
			a := watch(&o)
			l, err := Create(dir, testID, []byte("state 0"), o)
			require.NoError(t, err)
			require.Equal(t, fsys == vfs.OS, l.tail.log != nil)
			for i := range 17 {
				require.True(t, a.wait(l.Append([]Record{data(uint64(i), strings.Repeat("v", 1<<i)), state("s")})))
				ready(t, l)
			}
			require.NoError(t, l.DropThrough(3))
			require.NoError(t, l.Close())
		}
		for _, v := range disk.Variants(rand.New(rand.NewPCG(1, 1)), 1) {
			require.Equal(t, treeOf(t, vfs.OS, dir), treeOf(t, disk.CrashClone(v), dir), "a clean close makes everything durable")
		}
	})
}

// After a failed sync, the page cache still shows the lost bytes to the next process, as if
// they were on the disk.
func TestTailIsRewrittenAfterAFailedSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(20) {
			a := newActor(t, seed, seed%2 == 1)
			var broken atomic.Bool
			a.fault = func(op *vfs.Op) error {
				if op.Kind == vfs.OpSync && broken.Load() {
					return syscall.EIO
				}
				return nil
			}
			a.create()
			a.append(3)
			ready(t, a.log)
			broken.Store(true)
			durable := a.log.Durable()
			a.append(2)
			require.ErrorIs(t, a.log.Close(), syscall.EIO)
			require.Equal(t, durable, a.acks.now())
			require.Len(t, a.acks.failed, 1)
			broken.Store(false)
			a.open("after the failed sync")
			require.Greater(t, lastIndex(a.log), durable, "the page cache shows more than was acknowledged")
			a.append(1)
			kill(t, a.log)
			report := a.survive(a.disk.Position(), a.disk.CrashClone(vfs.Variant{Kind: vfs.Dropped}), "power cut")
			require.Equal(t, lastIndex(a.log), report.LastIndex)
			require.Nil(t, report.Cut, "the log relied on bytes in the page cache")
		}
	})
}
