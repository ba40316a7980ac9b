package legacy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/tests/support/legacytest"
)

// recorded returns members of a recording.
func recorded(tb testing.TB, name string, dirs ...string) (members []*Member) {
	tb.Helper()
	disk := vfs.NewMem()
	require.NoError(tb, legacytest.Load(tb, name).Files.Write(disk, "."))
	for _, dir := range dirs {
		id, ok := Identify(disk, dir)
		require.True(tb, ok)
		m, err := Read(disk, dir, id)
		require.NoError(tb, err)
		members = append(members, m)
	}
	return members
}

func TestIdentityOfALaterReleaseIsNotOld(t *testing.T) {
	content := []byte(legacytest.Load(t, "plain").Files["plain-1/IDENTITY"])
	id, ok := DecodeIdentity(content)
	require.True(t, ok)
	require.Equal(t, paxos.ServicePlain, id.Service, "release 0.1 takes the flag of leases for the service")
	id.Release = 1
	_, ok = DecodeIdentity(replica.AppendIdentity(nil, id))
	require.False(t, ok)
	content[20]++
	_, ok = DecodeIdentity(content)
	require.False(t, ok)
}

func TestDoubtfulMembersAreNoMajority(t *testing.T) {
	members := recorded(t, "plain", "plain-0", "plain-1")
	require.NoError(t, CheckMajority(members))
	members[0].Identity.Phase = replica.PhaseRecovering
	require.ErrorContains(t, CheckMajority(members), "plain-0 is still recovering")
	members[0].Identity.Phase = replica.PhaseMember
	members[1].vector[0] = paxos.Incarnation{Epoch: 1, Nonce: 7}
	require.ErrorContains(t, CheckMajority(members), "plain-0 is an old copy")
}

func TestHighestBallotWinsAnUndecidedSlot(t *testing.T) {
	members := recorded(t, "plain", "plain-0", "plain-1")
	deposed, voter := members[0], members[1]
	require.True(t, deposed.Commit < voter.Commit && voter.Commit < voter.Last && voter.Last < deposed.Last)
	for _, order := range [][]*Member{{deposed, voter}, {voter, deposed}} {
		_, from := highestVote(order, voter.Last)
		require.Same(t, voter, from)
	}
}

// command encodes a command without a session.
func command(line string) []byte {
	words := strings.Fields(line)
	b := binary.LittleEndian.AppendUint32([]byte{1, 0, 0, 4, 0, 0}, uint32(len(words)))
	for _, w := range words {
		b = wire.AppendBytes(b, []byte(w))
	}
	return b
}

func TestCommandOfAnotherReleaseIsAnError(t *testing.T) {
	require.ErrorIs(t, newStore(0).apply(command("HSET key field value")), errMalformed)
}

// The store removes only 512 expired keys at the start of a slot, and two before each command.
func TestSlotOfAnExpiryDecidesAWatch(t *testing.T) {
	for expiring, runs := range map[int]bool{reapPerSlot: true, reapPerSlot + 1: false} {
		s := newStore(0)
		s.begin(1, 1)
		for i := range expiring {
			require.NoError(t, s.apply(command("PSETEX {t}"+strings.Repeat("k", i)+" 5 v")))
		}
		s.begin(2, 5*nanosPerMilli)
		s.begin(3, 5*nanosPerMilli)
		require.NoError(t, s.apply(command("DISKV.EXEC {t} 1 0-2 {t}absent 3 SET {t}ran yes")))
		require.Equal(t, runs, s.count() == 1)
	}
}

// services are those of the fuzz targets, with the group of their recorded member.
var services = []struct {
	recording, dir string
	service        paxos.Service
	group          paxos.GroupID
}{
	{"single", "single", paxos.ServicePlain, 1},
	{"sharded", "two", paxos.ServiceSharded, 2},
	{"sharded", "master-0", paxos.ServiceShardmaster, 0},
}

const maxSeed = 16 << 10

// FuzzReplay applies a batch to an image, which is a sequence of records with their lengths.
func FuzzReplay(f *testing.F) {
	for i, tt := range services {
		m := recorded(f, tt.recording, tt.dir)[0]
		rd, err := m.newestSnapshot()
		require.NoError(f, err)
		var image []byte
		for b, err := rd.next(); err == nil; b, err = rd.next() {
			image = wire.AppendBytes(image, b[:min(len(b), maxSeed)])
		}
		f.Add(uint8(i), image, []byte{})
		require.NoError(f, m.scan(func(e paxos.Entry) error {
			f.Add(uint8(i), []byte{}, e.Value[:min(len(e.Value), maxSeed)])
			return nil
		}))
	}
	f.Fuzz(func(t *testing.T, which uint8, image, batch []byte) {
		tt := services[int(which)%len(services)]
		s := &State{machine: newMachine(tt.service, tt.group)}
		records := wire.NewReader(image)
		if len(image) > 0 && s.machine.restore(func() ([]byte, error) {
			if records.Len() == 0 {
				return nil, io.EOF
			}
			return records.Bytes(len(image)), records.Err()
		}) != nil {
			return
		}
		_ = s.apply(paxos.Entry{Slot: 1, Kind: paxos.KindBatch, Value: batch})
		next, stop := s.Records()
		defer stop()
		if _, err := kv.Restore(next); len(image) == 0 && tt.service == paxos.ServicePlain {
			require.NoError(t, err)
		}
	})
}

// FuzzSnapshot requires that only an unchanged file reads to its end.
func FuzzSnapshot(f *testing.F) {
	m := recorded(f, "small", "single")[0]
	original, err := vfs.ReadFile(m.fs, snapshot.Path("single/snapshot", uint64(m.Snapshot)))
	require.NoError(f, err)
	f.Add(original)
	f.Add(original[:len(original)-1])
	f.Fuzz(func(t *testing.T, content []byte) {
		DecodeIdentity(content)
		disk := vfs.NewMem()
		require.NoError(t, vfs.WriteFile(disk, "file", content))
		rd, err := openSnapshot(disk, "file")
		for err == nil {
			_, err = rd.next()
		}
		require.Equal(t, bytes.Equal(content, original), errors.Is(err, io.EOF), err)
	})
}
