package dispatch

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func encoded(line string) []byte {
	p, _ := kv.Prepare(bytes.Fields([]byte(line)))
	return p.Command.Append(nil)
}

func TestLeaderWithoutRoomRefusesOnlyGrowingWrites(t *testing.T) {
	d := New(1 << 20)
	require.Nil(t, d.ScreenUpload())
	d.LowDiskError = "OOM the disk is low"
	_, refusal := d.Screen(encoded("SET k v"))
	require.Equal(t, "-OOM the disk is low\r\n", string(refusal))
	require.Equal(t, refusal, d.ScreenUpload())
	replacement, refusal := d.Screen(encoded("DEL k"))
	require.Nil(t, replacement)
	require.Nil(t, refusal)
}

// One command may be larger than --min-free-bytes.
func TestAnUploadEndsBeforeItFillsADisk(t *testing.T) {
	d := New(1 << 20)
	d.Measured(34<<20, 32<<20)
	d.space.applied += 17 << 20
	require.Nil(t, d.ScreenUpload())
	d.space.applied += 1 << 20
	require.Contains(t, string(d.ScreenUpload()), "-MISCONF ")
	d.Measured(40<<20, 32<<20)
	require.Nil(t, d.ScreenUpload())
}

func TestLeaderMarksCommandsWhileItHasTooFewReplicas(t *testing.T) {
	d := New(1 << 20)
	d.FewReplicas = true
	replacement, refusal := d.Screen(encoded("SET k v"))
	require.Nil(t, refusal)
	p, ok := kv.PrepareEncoded(replacement)
	require.True(t, ok)
	require.True(t, p.Command.FewReplicas)
}

func TestDeletionsLeaveTheSpaceForAFlush(t *testing.T) {
	var s logSpace
	s.measured(2<<20-1, 256<<20)
	require.Negative(t, s.left().ForDeletions)
}

func TestLeaderLeavesALoggedReadAsItIs(t *testing.T) {
	d := New(1 << 20)
	d.FewReplicas = true
	d.LowDiskError = "OOM the disk is low"
	replacement, refusal := d.Screen(encoded("GET k"))
	require.Nil(t, replacement)
	require.Nil(t, refusal)
}

func TestLeaderLeavesTheCountedReadOfAProxyAsItIs(t *testing.T) {
	d := New(1 << 20)
	d.FewReplicas = true
	d.LowDiskError = "OOM the disk is low"
	read, _ := kv.Prepare(bytes.Fields([]byte("GET k")))
	cmd := &read.Command
	cmd.Session, cmd.Seq = kv.NewSessionID(1, 1), 1
	cmd.Owner = kv.OwnedByProxy
	screened, _ := d.Screen(cmd.Append(nil))
	require.NotNil(t, screened, "its own member screens it before it is counted")

	for _, opens := range []bool{true, false} {
		cmd.OpensCount, cmd.Counted = opens, !opens
		replacement, refusal := d.Screen(cmd.Append(nil))
		require.Nil(t, replacement)
		require.Nil(t, refusal)
	}
}
