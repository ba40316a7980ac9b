package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/datadir"
	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("the store is down")

// faulty is a store that calls a function before each Put.
type faulty struct {
	blob.Store
	beforePut func(name string) error
}

func (f *faulty) Put(ctx context.Context, name string, content io.Reader) error {
	if f.beforePut != nil {
		if err := f.beforePut(name); err != nil {
			return err
		}
	}
	return f.Store.Put(ctx, name, content)
}

// rig is a group that chooses one slot a second. Tests run the jobs of its writers by hand.
type rig struct {
	t       *testing.T
	id      ID
	store   *faulty
	mu      sync.Mutex // guards the next two against the captures of a started writer
	machine datadir.Machine
	player  *replica.Player
	value   string
	level   release.Level // of new writers
	states  map[paxos.Slot][32]byte
	writers []*Writer
	public  envelope.PublicKeys  // of new writers
	private envelope.PrivateKeys // of restores
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{
		t: t, id: ID{paxos.ServicePlain, 1, 0xc1}, store: &faulty{Store: blob.Dir(vfs.NewMem(), "/archive")},
		machine: datadir.NewMachine(paxos.ServicePlain, 1), value: "v", level: release.Current, states: map[paxos.Slot][32]byte{},
	}
	r.player, _ = replica.NewPlayer(r.machine, replica.SnapshotHeader{})
	return r
}

func dateOf(s paxos.Slot) time.Time { return time.Date(2026, 1, 2, 3, 0, int(s), 500, time.UTC) }

// writer starts a member at the present slot.
func (r *rig) writer(as role) *Writer {
	w := NewWriter(Options{
		Store: r.store, BacklogBytes: 4 << 10, Logger: slog.New(slog.DiscardHandler),
		Capture: func(context.Context) (*replica.SnapshotTask, error) { return r.state(), nil },
	})
	w.id, w.members, w.role, w.level = r.id, 3, as, r.level
	w.SetPublicKeys(r.public)
	w.backlog.reach(r.state().Header.Position())
	r.writers = append(r.writers, w)
	return w
}

func (r *rig) state() *replica.SnapshotTask {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &replica.SnapshotTask{Header: r.player.Header(), Image: r.machine.Image()}
	_, s.Header.State = datadir.NewGenesis(3, s.Header.Slot)
	return s
}

// choose applies a SET in each of n slots.
func (r *rig) choose(n int) {
	for range n {
		e := paxos.Entry{Slot: r.player.Header().Slot + 1, Ballot: paxos.Ballot{Round: 1}, Kind: paxos.KindBatch}
		command := kv.Command{Args: bytes.Fields(fmt.Appendf(nil, "SET k%d %s", e.Slot, r.value))}
		e.Value = binary.LittleEndian.AppendUint64(paxos.AppendBallot([]byte{1}, e.Ballot), uint64(dateOf(e.Slot).UnixNano()))
		e.Value = wire.AppendBytes(binary.LittleEndian.AppendUint32(append(e.Value, make([]byte, 16)...), 1), command.Append(nil))
		r.apply(e)
	}
}

// raise applies the entry that raises the group to level 0.2.
func (r *rig) raise() {
	r.level = release.Second
	r.apply(paxos.Entry{
		Slot: r.player.Header().Slot + 1, Ballot: paxos.Ballot{Round: 1}, Kind: paxos.KindLevel,
		Value: binary.LittleEndian.AppendUint16(nil, uint16(r.level)),
	})
}

func (r *rig) apply(e paxos.Entry) {
	r.mu.Lock()
	err := r.player.Apply(e)
	h := r.player.Header()
	r.states[e.Slot] = record.Digest(r.machine.Image().Records)
	r.mu.Unlock()
	require.NoError(r.t, err)
	for _, w := range r.writers {
		w.Add(e, h.Position())
	}
}

// atEachLevel runs a test with both versions of the head.
func atEachLevel(t *testing.T, test func(*rig)) {
	t.Helper()
	for _, level := range []release.Level{release.First, release.Second} {
		t.Run(level.String(), func(t *testing.T) {
			r := newRig(t)
			r.level = level
			test(r)
		})
	}
}

func (r *rig) head() paxos.Slot {
	p, err := readHead(r.t.Context(), r.store, r.id, r.level)
	require.NoError(r.t, err)
	return p.Slot
}

func (r *rig) delete(o Object) {
	require.NoError(r.t, r.store.Delete(r.t.Context(), r.id.key(o.name())))
}

// work flushes, and tends the archive if the writer wants that.
func (r *rig) work(w *Writer) {
	r.t.Helper()
	require.NoError(r.t, w.flush(r.t.Context()))
	select {
	case <-w.tendNow:
		require.NoError(r.t, w.tend(r.t.Context()))
	default:
	}
}

// backUp stores a snapshot as diskvctl backup does.
func (r *rig) backUp() Object {
	key, content := Export(r.id, r.state())
	key, content = Encrypt(r.public, key, content)
	_, o, err := Import(r.t.Context(), r.store, key, content, nil)
	require.NoError(r.t, err)
	return o
}

func (r *rig) history() *History {
	h, err := Open(r.t.Context(), r.store, r.id)
	require.NoError(r.t, err)
	h.SetPrivateKeys(r.private)
	return h
}

// restores requires that a target yields the state of a slot, with an outline and with the whole listing.
func (r *rig) restores(to Target, slot paxos.Slot) (s *State) {
	r.t.Helper()
	for _, h := range []*History{r.outlineFrom(to), r.history()} {
		var err error
		s, err = h.Replay(r.t.Context(), to, nil)
		require.NoError(r.t, err)
		require.Equal(r.t, slot, s.Header.Slot)
		require.Equal(r.t, r.states[slot], record.Digest(s.Machine.Image().Records))
		require.Equal(r.t, 3, s.Members)
	}
	return s
}

func (r *rig) refuses(to Target, message string) {
	r.t.Helper()
	for _, h := range []*History{r.outlineFrom(to), r.history()} {
		_, err := h.Replay(r.t.Context(), to, nil)
		require.ErrorContains(r.t, err, message)
	}
}

// covers requires the first and last slots of all spans, and restores them by their shown dates.
func (r *rig) covers(slots ...paxos.Slot) {
	r.t.Helper()
	var got []paxos.Slot
	for _, span := range r.history().Spans() {
		for _, p := range []Point{span.From, span.To} {
			got = append(got, p.Slot)
			r.restores(Target{Time: p.Time}, p.Slot)
		}
	}
	require.Equal(r.t, slots, got)
	require.NoError(r.t, r.history().Verify(r.t.Context(), nil))
	require.NoError(r.t, r.outline().Verify(r.t.Context(), nil))
}

func (r *rig) get(name string) []byte {
	body, err := r.store.Get(r.t.Context(), r.id.key(name))
	require.NoError(r.t, err)
	defer func() { _ = body.Close() }()
	b, err := io.ReadAll(body)
	require.NoError(r.t, err)
	return b
}

func (r *rig) put(name string, content []byte) {
	require.NoError(r.t, r.store.Put(r.t.Context(), r.id.key(name), bytes.NewReader(content)))
}

func (r *rig) spoil(o Object) {
	b := r.get(o.name())
	b[len(b)-80] ^= 1
	r.put(o.name(), b)
}
