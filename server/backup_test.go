package server_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/bubble"
)

// Each backup keeps an old state in memory.
func TestConcurrentBackupsAreLimited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		last := g.dialLeader()
		require.Equal(t, "OK", last.do("SET k v"))
		var c *conn
		for range 4 {
			c = g.dial(0)
			require.Contains(t, c.do("DISKV.BACKUP BEGIN"), ".snap")
		}
		require.Contains(t, last.do("DISKV.BACKUP BEGIN"), "too many backups")
		finishBackup(t, c)
		require.Contains(t, last.do("DISKV.BACKUP BEGIN"), ".snap")
	})
}

// Garbage starts collections, which the pauses of a backup do not limit.
func TestBackupMakesLittleGarbage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 64 << 20
		g := steadyGroup(t, 1, func(o *server.Options) { o.Replica.SnapshotMinBytes, o.Replica.IdleTime = 1<<40, time.Hour })
		c := g.dialLeader()
		for i := range size >> 20 {
			require.Equal(t, "1048576", c.do(fmt.Sprintf("SETRANGE k%d 1048575 v", i)))
		}
		require.Contains(t, c.do("DISKV.BACKUP BEGIN"), ".snap")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		finishBackup(t, c)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/2))
	})
}

func TestABackupLacksThePasswordOfTheSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyGroup(t, 1).dialLeader()
		require.Equal(t, "OK", c.do("CONFIG SET masteruser mover masterauth sesame"))
		require.Contains(t, c.do("DISKV.BACKUP BEGIN"), ".snap")
		var file []byte
		readBackup(t, c, func(chunk []byte) { file = append(file, chunk...) })
		r, err := snapshot.OpenStream("backup", io.NopCloser(bytes.NewReader(file)), int64(len(file)))
		require.NoError(t, err)
		defer func() { _ = r.Close() }()
		var records string
		for record, err := r.Next(); !errors.Is(err, io.EOF); record, err = r.Next() {
			require.NoError(t, err)
			records += string(record)
		}
		require.Contains(t, records, "mover")
		require.NotContains(t, records, "sesame")
	})
}

func finishBackup(t *testing.T, c *conn) {
	t.Helper()
	readBackup(t, c, func([]byte) {})
}

func readBackup(t *testing.T, c *conn, take func(chunk []byte)) {
	t.Helper()
	for chunk := []byte{0}; len(chunk) > 0; {
		v, err := c.Do("DISKV.BACKUP", "READ")
		require.NoError(t, err)
		require.Equal(t, resp.KindBulk, v.Kind)
		chunk = v.Str
		take(chunk)
	}
}
