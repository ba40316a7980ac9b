package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

const goldenPlace = `{"cluster":"18446744073709551615","group":"2","service":1,"size":1,"index":3,"since":7,"number":9,` +
	`"addresses":["a:1","","","d:1"],"voters":9,"shardmasters":["m:1"],"retired":"why"}` + "\n580967ff\n"

func TestPlaceGolden(t *testing.T) {
	p := &Place{
		Cluster: 1<<64 - 1, Group: 2, Service: paxos.ServiceSharded, Size: 1, Index: 3, Since: 7, Number: 9,
		Addresses: []string{"a:1", "", "", "d:1"}, Voters: 0b1001, Shardmasters: []string{"m:1"}, Retired: "why",
	}
	require.Equal(t, []byte(goldenPlace), p.encode()) //nolint:testifylint // the checksum covers the exact bytes
	back, err := decodePlace([]byte(goldenPlace))
	require.NoError(t, err)
	require.Equal(t, p, back)
}

func FuzzDecodePlace(f *testing.F) {
	f.Add([]byte(goldenPlace[:len(goldenPlace)-sealBytes]))
	f.Add([]byte(`{"cluster":"1","size":1,"index":-1}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		if p, err := decodePlace(seal(in)); err == nil {
			p.Last()
			_, err := decodePlace(p.encode())
			require.NoError(t, err)
		}
	})
}

// joined returns the options of an empty directory that has got a place in a former single node.
func joined(t *testing.T, index int, addresses ...string) Options {
	t.Helper()
	o := Options{Path: filepath.Join(t.TempDir(), "d"), Group: 1, Size: 1, Index: index, Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, TakePlace(nil, o.Path, func() (*Place, error) {
		return &Place{Cluster: 5, Group: 1, Size: 1, Index: index, Since: 4, Number: 4, Addresses: addresses}, nil
	}))
	require.False(t, Unplaced(nil, o.Path))
	return o
}

func load(o Options) (replica.Identity, error) {
	d, err := Open(o)
	if err != nil {
		return replica.Identity{}, err
	}
	defer func() { _ = d.Close() }()
	_, _, err = d.Load()
	return d.Identity(), err
}

func TestFlippedBitYieldsNoAddress(t *testing.T) {
	flipped := func(text string, bit int) []byte {
		content := []byte(text)
		content[bit/8] ^= 1 << (bit % 8)
		return content
	}
	for bit := range 8 * len(goldenPlace) {
		_, err := decodePlace(flipped(goldenPlace, bit))
		require.Error(t, err, "bit %d", bit)
	}
	for bit := range 8 * len(shardmastersFile) {
		_, err := decodeShardmasters(flipped(shardmastersFile, bit))
		require.Error(t, err, "bit %d", bit)
	}
}

// It has the id of a founder, and no flag that describes its group.
func TestJoinedMemberOutlastsADamagedPlace(t *testing.T) {
	o := Options{Path: filepath.Join(t.TempDir(), "d"), Group: 2, Service: paxos.ServiceSharded, Size: 3, Index: 1, Logger: slog.New(slog.DiscardHandler)}
	want := Place{Cluster: 5, Group: 2, Service: o.Service, Size: 3, Index: 1, Shardmasters: []string{"m:1"}}
	require.NoError(t, TakePlace(nil, o.Path, func() (*Place, error) {
		p := want
		p.Since, p.Number, p.Addresses = 4, 4, []string{"a:1", "d:1", "c:1"}
		return &p, nil
	}))
	_, err := load(o)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(o.Path, placeFile), []byte("damaged"), 0o600))
	require.Equal(t, &want, ReadPlace(nil, o.Path))
}

// Index 0 of a group of one founder looks most like a single node.
func TestEmptyMemberOfAGrownNodeIsNeverAlone(t *testing.T) {
	o := joined(t, 0, "a:1", "b:1")
	identity := filepath.Join(o.Path, "IDENTITY")
	for _, harm := range []func() error{
		func() error { return nil },
		func() error { return os.WriteFile(identity, []byte("damaged"), 0o600) },
		func() error { return os.Remove(identity) },
		func() error { return os.Remove(filepath.Join(o.Path, placeFile)) },
		func() error {
			d, err := Open(o)
			require.NoError(t, err)
			defer func() { _ = d.Close() }()
			return d.Reset("test")
		},
	} {
		require.NoError(t, harm())
		id, err := load(o)
		require.NoError(t, err)
		require.False(t, id.Alone())
		require.Equal(t, replica.PhaseRecovering, id.Phase)
		require.EqualValues(t, 5, id.Cluster)
	}
}

func TestOnlyVoterKeepsItsDamagedData(t *testing.T) {
	for name, m := range map[string]*paxos.Membership{
		"before the first change": nil,
		"with a joiner":           {Number: 1, Voters: 0b01, Joining: 0b10, Places: [paxos.MaxReplicas]paxos.Place{{Address: "a:1"}, {Address: "b:1"}}},
	} {
		d := open(t, 1)
		id := replica.Identity{Cluster: 5, Group: 1, Size: 1, Shared: true, Phase: replica.PhaseMember, Incarnation: paxos.Incarnation{Nonce: 1}, LogID: 1}
		require.NoError(t, d.store(id))
		if m != nil {
			require.NoError(t, d.NoteMembers(m, nil))
		}
		require.NoError(t, d.Close())
		_, err := load(d.o)
		require.ErrorContains(t, err, "knows no other voter", name)
		kept, _ := ReadIdentity(nil, d.Path())
		require.Equal(t, replica.PhaseMember, kept.Phase, name)
	}
}

func TestRetiredDirectoryOnlyServesANewGroup(t *testing.T) {
	o := joined(t, 1, "a:1", "b:1")
	d, err := Open(o)
	require.NoError(t, err)
	retired := d.Retire("member 1 was removed")
	require.NoError(t, d.Close())
	_, err = Open(o)
	require.Equal(t, retired, err)

	d, err = Claim(o.Path)
	require.NoError(t, err)
	defer func() { _ = d.Close() }()
	state := &replica.SnapshotTask{Header: replica.SnapshotHeader{Slot: 1, Level: 1}, Image: NewMachine(paxos.ServicePlain, 1).Image()}
	require.NoError(t, d.Install(DeriveGenesis(replica.Identity{Group: 1, Size: 1}, state, ""), 0))
	require.NoFileExists(t, filepath.Join(o.Path, placeFile))
}
