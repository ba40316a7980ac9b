package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// oneMiB gives a member a data limit of 512 KiB.
func oneMiB(o *server.Options) { o.MaxMemoryBytes = 1 << 20 }

// setPages writes values of 16 KiB, and returns the last reply.
func (c *conn) setPages(n int) (reply string) {
	for i := range n {
		reply = c.args("SET", fmt.Sprint("page:", i), strings.Repeat("v", 16<<10))
	}
	return reply
}

// startWithPages starts a node whose data has four times its limit.
func startWithPages(t *testing.T, changes ...func(*server.Options)) (*group, *conn) {
	t.Helper()
	g := startGroup(t, 1, append(changes, oneMiB)...)
	c := g.dial(0)
	require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes"))
	require.Equal(t, "OK", c.setPages(128))
	require.Equal(t, "OK", c.do("SAVE"))
	return g, c
}

func TestFullGroupNamesValuesOnDiskAndThenShowsThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, oneMiB)
		c, site := g.dial(0), "http://"+g.nodes[0].HTTPAddr()
		require.Equal(t, "-OOM command not allowed when used memory > 'maxmemory'.", c.setPages(40))
		g.awaitLog(0, "CONFIG SET values-on-disk yes")
		awaitPage(t, nil, site+"/status.json", "With CONFIG SET values-on-disk yes", `"values":null`)

		require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes"))
		require.Equal(t, "OK", c.setPages(128))
		require.Len(t, c.text("GET page:50"), 16<<10)
		metrics := awaitPage(t, nil, site+"/metrics", "diskv_value_cold_reads_total 1\n", "diskv_value_cold_read_seconds_count 1\n")
		require.NotRegexp(t, `kind="(mem|values)`, metrics)
		awaitPage(t, nil, site+"/status.json", `"reads":1,"cold_reads":1,`)
		require.Greater(t, c.infoNumber("values_file_bytes"), 1.5*(1<<20))
		require.Contains(t, c.do("CONFIG SET values-on-disk no"), "must stay on")
		require.NotContains(t, g.Logs[0].String(), "too little memory")
	})
}

func TestLostValueIsAFindingUntilItsKeyIsWritten(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startWithPages(t, func(o *server.Options) { o.HTTP = "127.0.0.1:0" })
		site := "http://" + g.nodes[0].HTTPAddr()
		c.pipeline("SET secret sound", "SELECT 3")
		c.args("SET", "secret", strings.Repeat("x", 16<<10))
		c.setPages(64)
		c.do("SAVE")
		paths, err := filepath.Glob(filepath.Join(g.opts[0].Dir, "snapshot", "*.values"))
		require.NoError(t, err)
		for _, path := range paths {
			content, _ := os.ReadFile(path) // it may be gone
			if strings.Contains(string(content), "xxxxxxxx") {
				require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(content), "xxxxxxxx", "xxxxyxxx", 1)), 0o600))
			}
		}
		require.Contains(t, c.do("GET secret"), "-IOERR ")
		g.awaitInfo(0, `values_lost_keys:"secret" (in database 3)`)
		require.NotContains(t, awaitPage(t, nil, site+"/cluster.json", `"kind":"values_lost"`), "secret")
		require.Equal(t, "OK", c.do("SET secret new"))
		c.eventually("INFO diskv", "values_lost_keys", false)
		c.eventually("INFO diskv", "values_damage:", false)
	})
}

func TestLowDiskKeepsSpaceForCleaning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 30)
		_, c := startWithPages(t, func(o *server.Options) {
			o.MinFreeBytes = 1000
			o.FS = freeSpace{vfs.OS, func() (int64, error) { return free.Load(), nil }}
		})
		free.Store(1 << 20)
		c.awaitReply("INFO", "disk_low:1")
		require.Contains(t, c.do("SET k v"), fmt.Sprintf("less than %.0f bytes free (--min-free-bytes, and space for cleaning", c.infoNumber("disk_min_free_bytes")))
		require.Equal(t, "OK", c.do("FLUSHALL"))
		c.awaitReply("INFO", "disk_low:0")
	})
}

func TestNewMemberNeedsADiskForTheValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := startWithPages(t, inproc.Joinable)
		small := g.Spare(func(o *server.Options) {
			o.MinFreeBytes = 1000
			o.FS = freeSpace{vfs.OS, func() (int64, error) { return 1 << 20, nil }}
		})
		require.ErrorContains(t, g.TryRun(small), "choose a larger disk")
		g.Run(g.Spare())
	})
}

func TestStandbyOfLargeDataGoesOnWithValuesOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := startWithPages(t, func(o *server.Options) { o.Listen = "127.0.0.1:0" })
		for _, own := range []int{0, 1} { // with keys of its own, the copy first waits on disk
			g := steadyGroup(t, 1, oneMiB)
			c := g.dial(0)
			c.setPages(own)
			require.Equal(t, "OK", c.do(fmt.Sprint("REPLICAOF 127.0.0.1 ", source.infoNumber("tcp_port"))))
			awaitPage(t, nil, "http://"+g.nodes[0].HTTPAddr()+"/status.json", "has stopped following", "CONFIG SET values-on-disk yes")
			require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes"))
			g.awaitInfo(0, "master_link_status:up")
			require.Equal(t, source.do("DBSIZE"), c.do("DBSIZE"))
		}
	})
}
