package inproc

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/process"
)

// ColdKeys is the number of keys that [Group.FillCold] writes. They are k0, k1 and so on.
const ColdKeys = 40

// Spilling is the option of a member that puts even little data into value files, and takes no snapshot while it is idle.
// It redirects no client.
func Spilling(o *server.Options) {
	o.Replica.SnapshotMinBytes = 8 << 10
	o.Replica.IdleTime = time.Hour
	o.Forward = true
}

// ColdValue returns the value that FillCold gives a key.
func ColdValue(key string) string { return "<" + key + ">" + strings.Repeat("v", 1000) }

// Do runs a command at a node, and returns the text of its reply.
func (g *Group) Do(i int, args ...string) string {
	g.t.Helper()
	c, err := process.Dial(g.Addrs[i])
	require.NoError(g.t, err)
	defer c.Close()
	v, err := c.Do(args...)
	require.NoError(g.t, err, "%.80q", args)
	return string(v.Str)
}

// FillCold writes keys with values-on-disk, and waits until each running [Spilling] node has them in value files.
func (g *Group) FillCold() {
	g.t.Helper()
	leader := g.Leader()
	g.Do(leader, "CONFIG", "SET", "values-on-disk", "yes")
	for n := range ColdKeys {
		key := fmt.Sprint("k", n)
		g.Do(leader, "SET", key, ColdValue(key))
	}
	for i, n := range g.Nodes {
		if n != nil {
			g.Save(i)
			require.NotEmpty(g.t, g.ValueFiles(i))
		}
	}
}

// Save lets a node write a snapshot of a new slot, and remove the files that it has replaced.
func (g *Group) Save(i int) {
	g.t.Helper()
	g.Do(i, "INCR", "saves")
	time.Sleep(100 * time.Millisecond)
	g.Do(i, "SAVE")
	time.Sleep(100 * time.Millisecond)
}

// SaveAllCold is Save, repeated until all values that can move to disk are there. In real time one snapshot is not enough:
// it skips the values that were written during a spill. These would claim disk space.
func (g *Group) SaveAllCold(i int) {
	g.t.Helper()
	for deadline := time.Now().Add(patience); ; {
		g.Save(i)
		if strings.Contains(g.Do(i, "INFO", "everything"), "values_unspilled_bytes:0\r") {
			break
		}
		require.True(g.t, time.Now().Before(deadline), "some values stay in memory")
	}
	g.Save(i)
}

// RequireCold requires that a node has the keys of FillCold, except for some.
func (g *Group) RequireCold(i int, except ...string) {
	g.t.Helper()
	for n := range ColdKeys {
		if key := fmt.Sprint("k", n); !slices.Contains(except, key) {
			require.Equal(g.t, ColdValue(key), g.Do(i, "GET", key))
		}
	}
}

// ValueFiles returns the paths of a node's value files.
func (g *Group) ValueFiles(i int) []string {
	paths, _ := filepath.Glob(filepath.Join(g.Options[i].Dir, "snapshot", "*.values"))
	return paths
}

// RotValue changes a value of FillCold as a disk would, without a new date. It returns the path of the file.
func (g *Group) RotValue(i int, key string) (file string) {
	g.t.Helper()
	for _, path := range g.ValueFiles(i) {
		content, err := os.ReadFile(path)
		require.NoError(g.t, err)
		at := bytes.Index(content, []byte(ColdValue(key)))
		if at < 0 {
			continue
		}
		before, err := os.Stat(path)
		require.NoError(g.t, err)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		require.NoError(g.t, err)
		_, err = f.WriteAt([]byte("?"), int64(at))
		require.NoError(g.t, err)
		require.NoError(g.t, f.Close())
		require.NoError(g.t, os.Chtimes(path, time.Time{}, before.ModTime()))
		file = path
	}
	require.NotEmpty(g.t, file, "%s is in no file", key)
	return file
}
