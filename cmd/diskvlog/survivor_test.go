package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/bubble"
)

func TestSurvivorIsChosenAcrossMachines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, files := formatted(t), t.TempDir()
		s, err := datadir.OpenSurvivor(dir)
		require.NoError(t, err)
		s.Close()
		saved, shorter := filepath.Join(files, "saved"), filepath.Join(files, "shorter")
		require.Equal(t, result{status: cli.ExitOK}, call("", "survivor", dir, "--out", saved))
		require.Contains(t, call("", "survivor", dir, "--out", saved).stderr, "exists")

		l, err := survivor.Read(dir)
		require.NoError(t, err)
		require.True(t, l.Promised.Valid())
		require.Contains(t, l.Tail, s.Slot)
		delete(l.Tail, s.Slot)
		l.Commit = s.Slot - 1
		require.NoError(t, saveSurvivor(l, shorter))
		for _, best := range []string{dir, saved} {
			got := call("", "survivor", shorter, t.TempDir(), best)
			require.Equal(t, fmt.Sprintf("take %s, which has all slots up to %d\n", best, s.Slot), got.stdout)
			require.Contains(t, got.stderr, "cannot begin a new group")
		}

		require.NoError(t, os.WriteFile(saved, []byte("{}"), 0o600))
		require.Contains(t, call("", "survivor", saved).stderr, "describes no log")
		require.Contains(t, call("", "survivor", dir, formatted(t)).stderr, "different groups")
	})
}

func TestDamagedDataOfAnotherMachineGetsAWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		damaged, saved := formatted(t), filepath.Join(t.TempDir(), "saved")
		require.NoError(t, os.Remove(filepath.Join(damaged, "IDENTITY")))
		empty := call("", "survivor", t.TempDir(), "--out", saved)
		require.Equal(t, cli.ExitFailure, empty.status)
		require.Contains(t, empty.stderr, "leave this member out")
		require.Equal(t, cli.ExitOK, call("", "survivor", damaged, "--out", saved).status)
		require.Contains(t, call("", "survivor", formatted(t), saved).stderr, "the damaged data of "+saved+" may have later writes")
	})
}

func TestAMemberThatHasGivenUpItsValuesIsNoSurvivor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		slots, err := snapshot.List(vfs.OS, filepath.Join(dir, "snapshot"))
		require.NoError(t, err)
		mark := quarantine.NoValuesName(slices.Max(append(slots, 0)))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "snapshot", mark), nil, 0o600))
		other := formatted(t)
		got := call("", "survivor", dir, other)
		require.Contains(t, got.stdout, "take "+other)
		require.Contains(t, got.stderr, dir+" cannot begin a new group: it has deleted all its value files")
	})
}

// diskvctl status prints these commands for every member.
func TestAMemberWithoutDataTakesPartInTheChoice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		empty, saved := t.TempDir(), filepath.Join(t.TempDir(), "saved")
		id := replica.Identity{Size: 3, Phase: replica.PhaseRecovering, Incarnation: paxos.Incarnation{Nonce: 1}, Release: release.Current}
		require.NoError(t, os.WriteFile(filepath.Join(empty, "IDENTITY"), replica.AppendIdentity(nil, id), 0o600))
		got := call("", "survivor", empty, "--out", saved)
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		best := formatted(t)
		require.Contains(t, call("", "survivor", saved, best).stdout, "take "+best)
	})
}

func TestDataOutlivesADamagedIdentity(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stoppedGroup(t, func(o *server.Options) { o.Replica.SnapshotMinBytes = 1 })
		dir := g.Options[1].Dir
		require.NotEmpty(t, newestSnapshotIn(dir))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "IDENTITY"), []byte("nonsense"), 0o600))
		g.Run(1)
		g.Stop(1)

		chosen := call("", "survivor", dir)
		named := regexp.MustCompile(`^take \S+ with --quarantined ([^\s,]+)`).FindStringSubmatch(chosen.stdout)
		require.NotNil(t, named, chosen)
		require.Equal(t, cli.ExitOK, call("", "survivor", dir, g.Options[0].Dir).status, "both are of one cluster")
		s, err := datadir.OpenQuarantined(dir, named[1])
		require.NoError(t, err)
		defer s.Close()
		require.Contains(t, s.Holds, "10 keys")
	})
}
