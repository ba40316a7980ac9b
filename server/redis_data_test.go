package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// leaveDump creates a file of Redis, which it last wrote at the Unix time 1000.
func leaveDump(t *testing.T, dir, name string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(dir, 0o750))
	require.NoError(t, os.WriteFile(path, []byte("REDIS0011"), 0o600))
	require.NoError(t, os.Chtimes(path, time.Time{}, time.Unix(1000, 0)))
	return path
}

func TestGroupFormsOnlyAfterTheDumpOfRedisHasMoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3, func(o *server.Options) { o.Bootstrap = false })
		dump := leaveDump(t, g.Options[1].Dir, "dump.rdb")
		for i := range 3 {
			g.Run(i)
		}
		require.Contains(t, dial(t, g.Addrs[1]).do("DISKV.INIT"), "-ERR "+dump+" holds data of Redis")
		other := dial(t, g.Addrs[0])
		other.eventually("DISKV.INIT", "member 1 does not take part yet", true)

		require.NoError(t, os.Remove(dump))
		other.eventually("DISKV.INIT", "OK", true)
		g.AwaitReady()
	})
}

func TestMemberRefillsBesideTheDumpOfRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, forwarding)
		dial(t, g.Addrs[0]).eventually("SET k v", "OK", true)
		g.Stop(1)
		require.NoError(t, os.RemoveAll(g.Options[1].Dir))
		dump := leaveDump(t, g.Options[1].Dir, "dump.rdb")
		g.Run(1)
		g.AwaitReady()
		require.FileExists(t, dump)
	})
}

func TestOnlyANodeWithKeysRestartsBesideADump(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		g.Stop(0)
		dump := leaveDump(t, g.Options[0].Dir, "dump.rdb")
		require.ErrorContains(t, g.TryRun(0), dump+" holds data of Redis, which diskvd does not load")

		require.NoError(t, os.Remove(dump))
		g.Run(0)
		dial(t, g.Addrs[0]).eventually("SET k v", "OK", true)
		g.Stop(0)
		leaveDump(t, g.Options[0].Dir, "dump.rdb")
		g.Run(0)
		dial(t, g.Addrs[0]).eventually("GET k", `"v"`, true)
	})
}

func TestNoSaveSucceedsBesideAStaleDump(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		redisDir := t.TempDir()
		g := inproc.Start(t, 1, func(o *server.Options) { o.RedisDir = redisDir })
		c := dial(t, g.Addrs[0])
		require.Equal(t, "OK", c.do("CONFIG SET dbfilename renamed"))
		for _, file := range [][2]string{{redisDir, "dump.rdb"}, {redisDir, "appendonly.aof"}, {redisDir, "renamed"}, {g.Options[0].Dir, "dump.rdb"}} {
			stale := leaveDump(t, file[0], file[1])
			for _, command := range []string{"SAVE", "BGSAVE", "BGSAVE SCHEDULE", "BGREWRITEAOF", "SHUTDOWN SAVE"} {
				require.Contains(t, c.do(command), "-ERR "+stale+" holds old data of Redis", command)
			}
			require.Equal(t, "1000", c.do("LASTSAVE"), "a job may ignore the error, and wait for the next snapshot")
			info := c.text("INFO persistence")
			for _, line := range []string{"rdb_last_save_time:1000", "rdb_last_bgsave_status:err", "aof_last_bgrewrite_status:err", "snapshot_status:ok"} {
				require.Contains(t, info, line)
			}

			require.NoError(t, os.Remove(stale))
			require.Contains(t, c.text("INFO persistence"), "rdb_last_bgsave_status:err", "INFO must not wait for a disk")
			require.Equal(t, "OK", c.do("SAVE"))
			require.Contains(t, c.text("INFO persistence"), "rdb_last_bgsave_status:ok")
		}
	})
}

func TestANodeWhoseOnlyKeyCameInPiecesRestartsBesideADump(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.Replica.PieceBytes = 4 << 10 })
		dial(t, g.Addrs[0]).eventually("SET k "+strings.Repeat("v", 20_000), "OK", true)
		g.Stop(0)
		leaveDump(t, g.Options[0].Dir, "dump.rdb")
		g.Run(0)
		dial(t, g.Addrs[0]).eventually("STRLEN k", "20000", true)
	})
}
