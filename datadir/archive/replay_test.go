package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/internal/golden"
	"diskv/internal/sys/blob"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// archived returns twelve slots in segments of three, with a snapshot of slot 5.
func archived(t *testing.T, value string) *rig {
	t.Helper()
	r := newRig(t)
	r.value = value
	w := r.writer(leading)
	for slot := 1; slot <= 12; slot++ {
		if r.choose(1); slot == 5 {
			r.backUp()
		} else if slot%3 == 0 {
			r.work(w)
		}
	}
	return r
}

func TestEveryMomentIsRestored(t *testing.T) {
	r := archived(t, "v")
	for slot := paxos.Slot(2); slot <= 12; slot++ {
		r.restores(Target{Slot: slot}, slot)
		r.restores(Target{Time: dateOf(slot)}, slot)
		r.restores(Target{Time: dateOf(slot).Add(-1)}, slot-1)
	}
	require.Equal(t, "12 keys, 0 sessions", r.restores(Target{}, 12).Machine.Summary())
	r.refuses(Target{Time: dateOf(0)}, "begins at")
	r.refuses(Target{Time: dateOf(13)}, "ends at")
	r.refuses(Target{Slot: 13}, "ends at")
}

func TestDamagedObjects(t *testing.T) {
	r := archived(t, "v")
	h := r.history()
	r.spoil(h.Snapshots[0])
	require.ErrorAs(t, h.Verify(t.Context(), nil), new(*Damage))
	require.NotEmpty(t, r.restores(Target{}, 12).Notes)
	r.spoil(h.Segments[3])
	r.refuses(Target{}, "checksum")
	r.refuses(Target{}, "give --at 9")
	r.restores(Target{Time: dateOf(9).Add(time.Second / 2)}, 9)
	r.put(h.Segments[2].name(), r.get(h.Segments[1].name()))
	r.refuses(Target{Slot: 9}, "is damaged")
}

func TestIncompleteCopyIsReported(t *testing.T) {
	r, location := archived(t, "v"), t.TempDir()
	copied, err := blob.Open(location)
	require.NoError(t, err)
	for _, name := range []string{nameOfHead(r.history().heads[0]), r.history().Segments[0].name()} {
		require.NoError(t, copied.Put(t.Context(), r.id.key(name), bytes.NewReader(r.get(name))))
	}
	h, err := Find(t.Context(), location)
	require.NoError(t, err)
	require.Contains(t, h.Summary().String(), "slots 4 to 12 are missing")
	require.ErrorContains(t, h.Verify(t.Context(), nil), "slots 4 to 12 are missing")
	_, err = h.Replay(t.Context(), Target{}, nil)
	require.ErrorContains(t, err, "give --at 3")
	s, err := h.Replay(t.Context(), Target{Slot: 3}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{h.missing}, s.Notes)

	live := r.history()
	r.choose(1)
	r.work(r.writers[0])
	require.NoError(t, live.checkEnd(t.Context()))
	require.Empty(t, live.missing, "the archive has only grown")
}

func TestEveryByteOfASegmentIsChecked(t *testing.T) {
	r := archived(t, "v")
	o := r.history().Segments[0]
	sound := r.get(o.name())
	for i := range sound {
		flipped := bytes.Clone(sound)
		flipped[i] ^= 4
		for _, b := range [][]byte{flipped, sound[:i]} {
			_, err := decodeSegment(b, o)
			require.ErrorAs(t, err, new(*Damage), "byte %d", i)
		}
	}
}

// disconnecting is a store whose downloads end as those of a lost HTTP connection do.
type disconnecting struct{ blob.Store }

func (d disconnecting) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := d.Store.Get(ctx, name)
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(io.LimitReader(body, 100<<10), iotest.ErrReader(io.ErrUnexpectedEOF)), body}, err
}

func TestLostConnectionIsNoDamage(t *testing.T) {
	r := newRig(t)
	var value strings.Builder
	for value.Len() < 200<<10 {
		value.WriteString(rand.Text())
	}
	r.value = value.String()
	r.choose(1)
	r.backUp()
	r.store.Store = disconnecting{r.store.Store}
	r.refuses(Target{}, "the download was interrupted")
}

// A small file of zeros could otherwise fill the memory.
func TestOversizedSegmentIsRefused(t *testing.T) {
	s, value := segment{members: 3}, make([]byte, maxSegmentBytes/2)
	for slot := paxos.Slot(1); slot <= 3; slot++ {
		e := sample.entries[0]
		e.Slot, e.After.Slot, e.Kind, e.Value = slot, slot, paxos.KindBatch, value
		s.entries = append(s.entries, e)
		var file bytes.Buffer
		require.NoError(t, s.write(&file, ID{}))
		_, err := decodeSegment(file.Bytes(), s.object())
		require.Equal(t, slot == 3, err != nil, "%d entries: %v", slot, err)
	}
}

func TestMemberIsNotRestoredIntoItsFormerGroup(t *testing.T) {
	s, path := archived(t, "v").restores(Target{}, 12), t.TempDir()
	install := func(label string) error {
		dir, err := datadir.Claim(path)
		require.NoError(t, err)
		defer func() { _ = dir.Close() }()
		_, err = s.Install(t.Context(), dir, 0, label)
		return err
	}
	require.NoError(t, install("first"))
	require.NoError(t, install("second"))
	require.ErrorContains(t, install("first"), "a new --label", "the member would forget its votes")
}

func TestMixedHistoriesAreRefused(t *testing.T) {
	r, copied := archived(t, "v"), archived(t, "other")
	require.NoError(t, r.store.Delete(t.Context(), r.id.key(r.history().Segments[3].name())))
	name := copied.history().Segments[3].name()
	r.put(name, copied.get(name))
	r.refuses(Target{}, "slot 10 does not follow")
}

func TestClusterIDFollowsFromTheState(t *testing.T) {
	r := archived(t, "v")
	id := func(r *rig, slot paxos.Slot, members int, label string) paxos.ClusterID {
		s := r.restores(Target{Slot: slot}, slot)
		return datadir.DeriveGenesis(s.Identity(members), &replica.SnapshotTask{Header: s.Header, Image: s.Machine.Image()}, label).Cluster()
	}
	want := id(r, 8, 3, "")
	require.NotContains(t, []paxos.ClusterID{r.id.Cluster, id(r, 9, 3, ""), id(r, 8, 5, ""), id(r, 8, 3, "again"), id(archived(t, "w"), 8, 3, "")}, want)
	r.spoil(r.history().Snapshots[0])
	require.Equal(t, want, id(r, 8, 3, ""), "from another base")
}

var sample = segment{3, []Entry{{
	paxos.Entry{Slot: 7, Ballot: paxos.Ballot{Round: 2, Replica: 1}, Kind: paxos.KindLevel, Value: []byte{1, 0}},
	replica.Position{Slot: 7, Date: 0x0102030405060708, Digest: 0xd1},
}}}

func decodeSegment(b []byte, o Object) (segment, error) {
	r, err := snapshot.OpenStream("segment", io.NopCloser(bytes.NewReader(b)), int64(len(b)))
	if err != nil {
		return segment{}, asDamage(err)
	}
	defer func() { _ = r.Close() }()
	return readSegment(r, o)
}

func TestGoldenFormats(t *testing.T) {
	e := sample.entries[0]
	require.Equal(t, hex.EncodeToString(golden.Hex("0807060504030201 d100000000000000 0700000000000000 0200000000000000 01 04 0100")),
		hex.EncodeToString(appendEntry(nil, e)))
	require.Equal(t, "00000000000000000007 00000000000000d1 28944402\n", string(encodeHead(e.After)))
	require.Equal(t, "heads/fffffffffffffff8-00000000000000000007-00000000000000d1.v2", nameOfHead(e.After))
	require.Equal(t, "gap/00000000000000000003-00000000000000000007.v1", gap{3, 7}.name())
	const point = "00000000000000000007-19720420T131739.791Z-"
	require.Equal(t, "log/"+point+point+"00000000000000d1.seg", sample.object().name())
	require.Equal(t, "snapshot/"+point+"00000000000000d1.snap", Object{Last: pointOf(e.After), digest: 0xd1}.name())
	require.Equal(t, "shardmaster-0-00000000000000c1", ID{paxos.ServiceShardmaster, 0, 0xc1}.String())
}

func FuzzDecoders(f *testing.F) {
	var file bytes.Buffer
	require.NoError(f, sample.write(&file, ID{}))
	f.Add(file.Bytes())
	f.Add(appendEntry(nil, sample.entries[0]))
	f.Add(encodeHead(sample.entries[0].After))
	f.Add([]byte(ID{}.key(sample.object().name())))
	f.Add([]byte(nameOfHead(sample.entries[0].After)))
	f.Add([]byte(gap{3, 7}.name()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := decodeSegment(b, sample.object()); err == nil {
			require.Equal(t, sample, s)
		}
		if e, err := decodeEntry(b); err == nil {
			require.Equal(t, b, appendEntry(nil, e))
		}
		if id, o, ok := parseKey(string(b)); ok {
			require.Equal(t, string(b), id.key(o.name()))
		}
		if p, ok := parseHead(string(b)); ok {
			require.Equal(t, string(b), nameOfHead(p))
		}
		if g, ok := parseGap(string(b)); ok {
			require.Equal(t, string(b), g.name())
			require.LessOrEqual(t, g.first, g.last)
		}
		decodeHead(b)
	})
}
