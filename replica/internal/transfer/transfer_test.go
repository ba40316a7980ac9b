package transfer

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// link is a leader, member 0, that copies a file to member 1 in virtual time.
type link struct {
	t        *testing.T
	size     int
	sender   Sender
	receiver Receiver
	facts    [2]Facts

	delay     time.Duration // one way
	writeTime time.Duration // for a MiB
	copies    func(paxos.Message) int
	present   func(offset int64) (end int64) // of a part that the receiver's disk has already
	stopWait  bool                           // the receiver is of release 0.4, which drops chunks while it writes

	now      time.Duration
	events   []event
	offset   int64 // of the receiver's disk
	sent     int64
	inFlight int64 // the most so far
}

type event struct {
	at time.Duration
	do func()
}

// pattern repeats itself after a prime number of bytes.
var pattern = func() []byte {
	b := make([]byte, ReadBytes+251)
	for i := range b {
		b[i] = byte(i % 251)
	}
	return b
}()

// content returns a part of the file.
func content(offset int64, n int) []byte { return pattern[offset%251:][:n] }

func newLink(t *testing.T, size int) *link {
	t.Helper()
	l := &link{t: t, size: size, writeTime: 4 * time.Millisecond}
	l.copies = func(paxos.Message) int { return 1 }
	l.present = func(offset int64) int64 { return offset }
	l.facts[0] = Facts{Leading: true, Others: paxos.Only(1), Window: maxWindow, Newest: paxos.SnapshotID{Slot: 5, Size: int64(size)}, MayPin: true, MaxLog: 100}
	l.facts[1] = Facts{Self: 1, Window: maxWindow}
	silent := func(string, ...any) {}
	out := Outbox{Send: l.send, Read: l.read, Write: l.write, Event: silent, Warn: silent}
	l.sender, l.receiver = NewSender(out), NewReceiver(out)
	return l
}

func (l *link) at(id int) *Facts {
	l.facts[id].Now = l.now
	return &l.facts[id]
}

func (l *link) after(d time.Duration, do func()) {
	i, _ := slices.BinarySearchFunc(l.events, l.now+d+1, func(e event, at time.Duration) int { return int(e.at - at) })
	l.events = slices.Insert(l.events, i, event{l.now + d, do})
}

func (l *link) send(_ paxos.ReplicaID, m paxos.Message) {
	if c, ok := m.(paxos.SnapshotChunk); ok && len(c.Data) > 0 {
		l.sent += int64(len(c.Data))
		l.inFlight = max(l.inFlight, int64(c.Offset)+int64(len(c.Data))-l.offset)
	}
	for i := range l.copies(m) {
		l.after(l.delay+time.Duration(i)*7*time.Millisecond, func() { l.deliver(m) })
	}
}

func (l *link) deliver(m paxos.Message) {
	switch m := m.(type) {
	case paxos.SnapshotAck:
		l.sender.OnAck(l.at(0), 1, m)
	case paxos.SnapshotChunk:
		if len(m.Data) == 0 {
			l.receiver.OnOffer(l.at(1), Offer{Snapshot: m.Snapshot()})
		}
		if !l.stopWait || !l.receiver.Busy() {
			l.receiver.OnChunk(l.at(1), 0, m)
		}
	}
}

func (l *link) read(to paxos.ReplicaID, slot paxos.Slot, offset int64, limit int) {
	data := content(offset, min(limit, l.size-int(offset)))
	l.after(200*time.Microsecond, func() { l.sender.OnRead(l.at(0), to, slot, offset, data, nil) })
}

func (l *link) write(_ paxos.SnapshotID, offset int64, data []byte, paced bool) {
	require.Equal(l.t, l.facts[1].Busy || l.facts[1].Limit > 0, paced)
	if len(data) > 0 {
		require.Equal(l.t, l.offset, offset)
		require.EqualValues(l.t, offset%251, data[0])
	}
	l.after(l.writeTime*time.Duration(len(data))>>20, func() {
		l.offset = max(l.offset+int64(len(data)), l.present(l.offset))
		if l.offset < int64(l.size) {
			l.receiver.Written(l.at(1), l.offset)
		}
	})
}

func (l *link) tick() {
	require.Zero(l.t, l.sender.Tick(l.at(0)))
	if l.receiver.Active() {
		l.receiver.Tick(l.at(1), true)
	}
	l.after(time.Millisecond, l.tick)
}

// copyUntil runs until the receiver has some bytes, and returns the time.
func (l *link) copyUntil(offset int) time.Duration {
	if l.sender.Receivers() == 0 {
		l.sender.Supply(l.at(0), 1, 5)
		l.tick()
	}
	for l.offset < int64(offset) {
		e := l.events[0]
		l.events = l.events[1:]
		l.now = e.at
		e.do()
	}
	return l.now
}

func (l *link) copyAll() time.Duration { return l.copyUntil(l.size) }

func TestDistanceDoesNotLimitACopy(t *testing.T) {
	near, far := newLink(t, 256<<20), newLink(t, 256<<20)
	far.delay = 10 * time.Millisecond
	require.Less(t, far.copyAll(), near.copyAll()*12/10)
	require.EqualValues(t, far.size, far.sent)
}

func TestTheWindowFitsTheMemoryOfBothEnds(t *testing.T) {
	for end := range 2 {
		l := newLink(t, 64<<20)
		l.facts[end].Window = Window(64 << 20)
		l.copyAll()
		require.LessOrEqual(t, l.inFlight, int64(4<<20))
		require.Greater(t, l.inFlight, int64(3<<20))
	}
}

func TestLostAndRepeatedMessages(t *testing.T) {
	for seed := range uint64(20) {
		l, dice := newLink(t, 24<<20), rand.New(rand.NewPCG(seed, 0))
		l.delay = time.Duration(seed) * time.Millisecond
		l.copies = func(paxos.Message) int { return []int{0, 2, 1}[min(dice.IntN(20), 2)] }
		l.copyAll()
		require.Less(t, l.sent, 4*int64(l.size), "seed %d", seed)
	}
}

func TestALossCostsOneWindowAndNoTimeout(t *testing.T) {
	l, chunks := newLink(t, 64<<20), 0
	l.facts[1].Window = 4 << 20
	l.copies = func(m paxos.Message) int {
		if _, ok := m.(paxos.SnapshotChunk); ok {
			chunks++
			if chunks == 100 {
				return 0
			}
		}
		return 1
	}
	require.Less(t, l.copyAll(), ResendAfter)
	require.Less(t, l.sent, int64(l.size+5<<20))
}

func TestFilesThatTheReceiverHasCostOneReadEach(t *testing.T) {
	const fileBytes = 16 << 20
	l := newLink(t, 8*fileBytes)
	l.present = func(offset int64) int64 { return (offset/fileBytes + 1) * fileBytes }
	l.copyAll()
	require.LessOrEqual(t, l.sent, int64(8*ReadBytes))
}

func TestEachEndObeysItsLimit(t *testing.T) {
	for end := range 2 {
		for _, limit := range []int{10 << 10, 8 << 20} {
			l := newLink(t, 4*limit)
			l.facts[end].Limit = int64(limit)
			require.InEpsilon(t, 4*time.Second, l.copyAll(), 0.05)
			require.InEpsilon(t, limit, l.receiver.Progress(l.now).Throughput, 0.1)
			require.InEpsilon(t, limit, l.sender.Progress(l.now, 1).Throughput, 0.1)
			require.Zero(t, l.receiver.Progress(l.now+meterPeriod).Throughput, "it stands still")
		}
	}
}

func TestACopyYieldsToRequestsAndKeepsItsShare(t *testing.T) {
	idle := newLink(t, 128<<20).copyAll()
	for _, contention := range []time.Duration{1, slowdown} {
		l := newLink(t, 128<<20)
		l.facts[1].Busy = true
		l.copyUntil(spanBytes + ReadBytes)
		l.writeTime *= contention
		require.InEpsilon(t, slowdown*idle, l.copyAll(), 0.1, "a copy that the load has slowed does not rest too")
	}
}

func TestSkippedFilesDoNotSetThePace(t *testing.T) {
	const fileBytes, skipped = 2 << 20, 80 << 20
	l := newLink(t, skipped+16<<20)
	l.facts[1].Busy = true
	l.present = func(offset int64) int64 {
		if offset >= skipped {
			return offset
		}
		return offset + fileBytes
	}
	l.writeTime = time.Second // the check of a whole file for each chunk
	began := l.copyUntil(skipped)
	l.writeTime = 4 * time.Millisecond
	require.Less(t, l.copyAll()-began, time.Second)
}

func TestTheLastWriteCountsWhileTheCopyIsChecked(t *testing.T) {
	l := newLink(t, 2*ReadBytes)
	l.copyUntil(l.size - 2*chunkBytes)
	require.EqualValues(t, l.size-2*chunkBytes, l.receiver.Progress(l.now).Bytes)
	l.copyAll()
	require.EqualValues(t, l.size, l.receiver.Progress(l.now).Bytes)
}

func TestObstacles(t *testing.T) {
	for name, change := range map[string]func(f *Facts){
		"no answer":          func(f *Facts) { f.Now = Timeout },
		"too much log":       func(f *Facts) { f.Written = f.MaxLog + 1 },
		"files on full disk": func(f *Facts) { f.Newest.Slot, f.MayPin = 6, false },
	} {
		l := newLink(t, 100)
		f := &l.facts[0]
		l.sender.Supply(f, 1, 5)
		require.EqualValues(t, 5, l.sender.LowestSlot(9))
		f.Now, f.Written, f.MayPin = Timeout-1, f.MaxLog, false
		require.Zero(t, l.sender.Tick(f), name)
		change(f)
		require.Equal(t, paxos.Only(1), l.sender.Tick(f), name)
		require.EqualValues(t, 9, l.sender.LowestSlot(9))
	}
}

func TestATransferThatBeginsAgainMakesNoProgress(t *testing.T) {
	l := newLink(t, 100<<20)
	f := &l.facts[0]
	l.sender.Supply(f, 1, 5)
	for ; f.Now < Timeout; f.Now += time.Second {
		l.sender.OnAck(f, 1, paxos.SnapshotAck{Slot: 5})
	}
	require.Equal(t, paxos.Only(1), l.sender.Tick(f))
}
