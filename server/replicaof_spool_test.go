package server_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// crowdedGroup follows a source that seems too large beside its one key. It has room for 2 MiB.
func crowdedGroup(t *testing.T, oldBytes int, option func(*server.Options)) (*group, *conn, *scriptedSource) {
	t.Helper()
	g, source := startGroup(t, 1, option, func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 }), newScriptedSource(t)
	source.texts = map[string]string{"INFO": "used_memory:1900000\r\n"}
	c := g.dial(0)
	c.pipeline(fmt.Sprintf("SETRANGE old %d x", oldBytes), source.replicaOf())
	source.accept()
	return g, c, source
}

// expiringKeys returns the records of keys that take 86 bytes each, half of them for a deadline.
func expiringKeys(n int) string {
	var records strings.Builder
	for i := range n {
		fmt.Fprintf(&records, "\xfc\x00\x00\x00\x00\x00\x04\x00\x00\x00\x05%05d\x01v", i)
	}
	return records.String()
}

func TestTheOldKeysOutlastACopyWhoseDeadlinesDoNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c, source := crowdedGroup(t, 1_000_000, func(*server.Options) {})
		source.copy(expiringKeys(26_000))
		awaitInfo(c, "has no room")
		require.Equal(t, "1", c.do("EXISTS old"))
	})
}

func TestACopyThatNearlyFillsTheRoomReplacesTheOldKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c, source := crowdedGroup(t, 1_000_000, func(*server.Options) {})
		source.copy(expiringKeys(24_300)) // 99.6 %
		source.wait()
		require.Equal(t, "24300", c.do("DBSIZE"))
	})
}

func TestTheOldKeysOutlastACopyThatWouldFillTheDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c, source := crowdedGroup(t, 1_900_000, func(o *server.Options) {
			o.MinFreeBytes, o.FS = 1000, freeSpace{vfs.OS, func() (int64, error) { return 600_000, nil }}
		})
		source.copy(expiringKeys(5000))
		awaitInfo(c, "on the disk of member 0")
		require.Equal(t, "1", c.do("EXISTS old"))
	})
}

// failingKey is a record that passes the check of a file, and that the group then refuses.
const failingKey = "\x02\x01s\x01\x01a" + "\x02\x01s\x01\x01a"

func TestTheOldKeysStayBesideASpooledCopyThatFits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c, source := crowdedGroup(t, 1_000_000, func(*server.Options) {})
		source.copy(expiringKeys(5000) + failingKey)
		g.awaitLog(0, "waits on disk")
		awaitInfo(c, "BUSYKEY")
		require.Equal(t, "1", c.do("EXISTS old"))
	})
}

func TestDiscardedKeysNeverPassAsAnEmptyDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g, c, source := crowdedGroup(t, 2_085_000, func(o *server.Options) { o.Archive = location })
		awaitArchived(t, location, 1)
		source.copy(expiringKeys(200) + failingKey) // a larger one would leave a gap in the archive
		awaitInfo(c, "BUSYKEY")

		const refusal = "dropped its keys"
		require.Contains(t, c.text("INFO persistence"), "\nloading:1")
		require.Contains(t, c.do("DISKV.BACKUP BEGIN"), refusal)
		require.Contains(t, c.do("REPLICAOF NO ONE"), refusal)
		for _, greeting := range [][]string{nil, {"REPLCONF rdb-only 1"}} {
			replica := g.dialFeed(t, 0, greeting...)
			replica.send("PSYNC ? -1")
			require.Contains(t, replica.line(), "-NOMASTERLINK the group has "+refusal)
		}
		dir, err := datadir.Claim(filepath.Join(t.TempDir(), "restored"))
		require.NoError(t, err)
		defer func() { _ = dir.Close() }()
		_, err = awaitArchived(t, location, 0).Install(t.Context(), dir, 0, "")
		require.ErrorContains(t, err, refusal)

		source.texts = nil
		c.do(source.replicaOf())
		source.accept()
		source.copy(expiringKeys(3))
		source.wait()
		require.Contains(t, c.text("INFO persistence"), "\nloading:0")
		require.Equal(t, []string{"OK", "3"}, c.pipeline("REPLICAOF NO ONE", "DBSIZE"))
	})
}
