package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/golden"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// coldNode returns a stopped single node with value files, whose log has some further commands.
func coldNode(t *testing.T, logged ...string) (g *inproc.Group, dir string) {
	t.Helper()
	g = inproc.Start(t, 1, inproc.Spilling)
	g.FillCold()
	for _, line := range logged {
		g.Do(0, strings.Fields(line)...)
	}
	g.Stop(0)
	return g, g.Options[0].Dir
}

// output runs a command that must end with a status.
func output(t *testing.T, status int, args ...string) string {
	t.Helper()
	r := call("", args...)
	require.Equal(t, status, r.status, "%v: %.2000s%s", args, r.stdout, r.stderr)
	return r.stdout + r.stderr
}

func newestSnapshotIn(dir string) string {
	paths, _ := filepath.Glob(filepath.Join(dir, "snapshot", "*.snap"))
	return paths[len(paths)-1]
}

func runVerified(t *testing.T, g *inproc.Group) {
	t.Helper()
	output(t, cli.ExitOK, "verify", g.Options[0].Dir)
	g.Run(0)
	g.AwaitReady()
}

func TestValueFilesAreReadByAllCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := coldNode(t, "APPEND k1 !")
		before := golden.Tree(t, dir)
		require.Contains(t, output(t, cli.ExitOK, "info", dir), filepath.Base(g.ValueFiles(0)[0]))
		require.Contains(t, output(t, cli.ExitOK, "verify", dir), fmt.Sprint(len(g.ValueFiles(0)), " sound value files"))
		require.Contains(t, output(t, cli.ExitOK, "dump", newestSnapshotIn(dir), "--key", "k7"), "<k7>vvv")
		require.Contains(t, output(t, cli.ExitOK, "repair", dir, "--drop-damaged-values"), "nothing to repair")
		require.Contains(t, output(t, cli.ExitOK, "replay", dir, "--until", "end", "--resp", "--out", "-"), inproc.ColdValue("k1")+"!")
		require.Contains(t, output(t, cli.ExitOK, "replay", dir, "--until", "end", "--rdb", "--out", "-"), "<k7>")
		genesis := filepath.Join(t.TempDir(), "genesis")
		output(t, cli.ExitOK, "replay", dir, "--until", "end", "--new-group", "--out", genesis)
		require.Equal(t, before, golden.Tree(t, dir))

		require.NoError(t, os.RemoveAll(dir))
		output(t, cli.ExitOK, "recover", "--install", genesis, "--dir", dir, "--index", "0")
		runVerified(t, g)
		g.RequireCold(0, "k1")
	})
}

func TestValueFilesCostOnlyTheirDamagedKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := coldNode(t, "SET k1 new", "SETNX k2 no", "EXPIRE k2 9999", "APPEND k3 !")
		g.RotValue(0, "k1")
		g.RotValue(0, "k2")
		before := golden.Tree(t, dir)
		require.Contains(t, output(t, exitDamaged, "verify", dir), "key     k2\n")
		require.Contains(t, output(t, exitDamaged, "dump", newestSnapshotIn(dir), "--key", "k2"), `the value of key "k2" is damaged`)
		require.Contains(t, output(t, cli.ExitFailure, "replay", dir, "--until", "end", "--resp", "--out", "-"), `key "k2" is damaged`)
		require.Contains(t, output(t, exitDamaged, "repair", dir), "lost    1 key\n  key     k2\n")
		output(t, exitDamaged, "repair", dir, "--drop-damaged-values", "--dry-run")
		require.Equal(t, before, golden.Tree(t, dir))

		output(t, cli.ExitOK, "repair", dir, "--drop-damaged-values")
		runVerified(t, g)
		g.RequireCold(0, "k1", "k2", "k3")
		require.Equal(t, "new", g.Do(0, "GET", "k1"))
		require.Equal(t, "none", g.Do(0, "TYPE", "k2"))
		require.Equal(t, inproc.ColdValue("k3")+"!", g.Do(0, "GET", "k3"))
	})
}

func TestValueFilesThatTheLogNeeds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := coldNode(t, "APPEND k1 !", "COPY k1 copy", "RENAME copy renamed", "SET later 1")
		g.RotValue(0, "k1")
		g.RotValue(0, "k2")
		require.Regexp(t, `key "k1" is damaged.*diskvlog repair`, g.TryRun(0))
		require.Contains(t, output(t, exitDamaged, "replay", dir, "--until", "end", "--resp", "--out", "-"), `key "k1" is damaged`)
		require.Contains(t, output(t, cli.ExitOK, "repair", dir, "--drop-damaged-values"),
			"  key     k2\n  check   k1\n  check   copy\n  check   renamed\n  done")
		runVerified(t, g)
		g.RequireCold(0, "k1", "k2")
		require.Equal(t, "1", g.Do(0, "GET", "later"))
	})
}

func TestValueFilesWithIndexedDocuments(t *testing.T) {
	for _, logged := range []string{"SET other 1", "HDEL doc:1 body"} {
		bubble.Test(t, func(t *testing.T) {
			g := inproc.Start(t, 1, inproc.Spilling)
			g.Do(0, strings.Fields("FT.CREATE ix PREFIX 1 doc: SCHEMA colour TAG")...)
			for _, key := range []string{"doc:1", "doc:2"} {
				g.Do(0, "HSET", key, "colour", "red", "body", inproc.ColdValue(key))
			}
			g.FillCold()
			g.Do(0, strings.Fields(logged)...)
			g.Stop(0)
			g.RotValue(0, "doc:1")
			require.Contains(t, output(t, cli.ExitOK, "repair", g.Options[0].Dir, "--drop-damaged-values"), "doc:1\n")
			runVerified(t, g)
			v, err := dialed(t, g.Addrs[0]).Do("FT.SEARCH", "ix", "@colour:{red}")
			require.NoError(t, err)
			require.EqualValues(t, 1, v.Elems[0].Int, logged)
			require.Equal(t, "doc:2", string(v.Elems[1].Str))
		})
	}
}

func TestValueFilesThatAreMissingOrShort(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := coldNode(t)
		files := g.ValueFiles(0)
		require.NoError(t, os.Remove(files[0]))
		require.NoError(t, os.Truncate(files[1], 500))
		require.Contains(t, output(t, exitDamaged, "info", dir), "the file is missing")

		survive := []string{"recover", "--force-new-group", "--dir", dir, "--out", filepath.Join(t.TempDir(), "genesis")}
		require.Contains(t, output(t, cli.ExitFailure, survive...), "add --drop-damaged-values")
		id, _ := datadir.ReadIdentity(nil, dir)
		r := call(id.Cluster.String()+"\n", append(survive, "--drop-damaged-values")...)
		require.Equal(t, cli.ExitOK, r.status, r.stderr)

		var report struct {
			Keys []struct{ Key struct{ Text string } } `json:"dropped_keys"`
		}
		require.NoError(t, json.Unmarshal([]byte(output(t, cli.ExitOK, "repair", dir, "--drop-damaged-values", "--json")), &report))
		runVerified(t, g)
		var lost []string
		for _, k := range report.Keys {
			require.Contains(t, r.stdout, k.Key.Text+"\n")
			require.Equal(t, "none", g.Do(0, "TYPE", k.Key.Text))
			lost = append(lost, k.Key.Text)
		}
		require.Less(t, len(lost), inproc.ColdKeys)
		g.RequireCold(0, lost...)
	})
}

func TestValueFilesStayForAnUndo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := coldNode(t)
		g.Options[0].MinFreeBytes = 1
		runVerified(t, g)
		st, err := g.Nodes[0].Status()
		require.NoError(t, err)
		undo := func(dir string) string {
			return output(t, cli.ExitOK, "replay", dir, "--until", fmt.Sprint(st.Applied), "--resp", "--out", "-")
		}
		g.Do(0, "FLUSHALL")
		g.Save(0)
		g.Stop(0)
		runVerified(t, g)
		require.Contains(t, undo(dir), inproc.ColdValue("k7"))

		require.NoError(t, os.Remove(filepath.Join(dir, "IDENTITY"))) // a healing ends the hold
		time.Sleep(3 * time.Second)
		require.Empty(t, g.ValueFiles(0))
		quarantine, _ := filepath.Glob(filepath.Join(dir, "quarantine", "damaged-*"))
		require.Contains(t, undo(quarantine[0]), inproc.ColdValue("k7"))
	})
}
