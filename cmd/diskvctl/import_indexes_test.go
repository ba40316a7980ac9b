package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// appendOnly returns the path of an append-only file.
func appendOnly(t *testing.T, lines ...string) string {
	t.Helper()
	var content []byte
	for _, line := range lines {
		content = resp.AppendCommand(content, bytes.Fields([]byte(line))...)
	}
	return saved(t, content)
}

func TestImportAndCompareIndexes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		do, url := at(t, b.Addrs...), strings.Replace(a.Addrs[0], "unix:", "unix://", 1)
		file := appendOnly(t, "HSET d t x", "_FT.CREATE i SKIPINITIALSCAN SCHEMA t TAG", "FT.ALIASADD a i",
			"SELECT 3", "FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 EF_RUNTIME 7")
		whole := outcome{cli.ExitOK, "imported 1 key and 0 function libraries, with 2 indexes\n", ""}
		require.Equal(t, whole, at(t, a.Addrs...)("import", file))
		require.Contains(t, do("migrate", "check", url).stdout, "and indexes (2)")
		require.Contains(t, do("compare", url, b.Addrs[0], "--settle=0").stdout, `index "j" in database 3: only in A`)
		require.Equal(t, whole, do("import", url))
		require.EqualValues(t, 2, parse[imported](t, do("import", file, "--json")).Indexes)
		require.EqualValues(t, 1, repeatable(t, b.Addrs[0], "FT.SEARCH a @t:{x}").Elems[0].Int)

		w := watch(t, "--addr", b.Addrs[0])
		for _, step := range [][3]string{
			{"FT.ALTER i SCHEMA ADD u TAG", "different definitions", "another definition"},
			{"FT.CREATE k SCHEMA t TAG|FT.ALIASUPDATE a k", "different aliases", "one of its aliases"},
			{"FT.DROPINDEX i|FT.ALIASADD i k", "only in B", "an alias of that name"},
		} {
			update(t, openClient(t, b), strings.Split(step[0], "|")...)
			require.Contains(t, do("import", url).stdout, `conflict: index "i" in database 0: the target has `+step[2])
			require.Contains(t, do("compare", url, b.Addrs[0]).stdout, step[1])
			require.Equal(t, whole, do("import", url, "--replace"))
		}
		require.JSONEq(t, `[{"db":0,"args":["FT._ALTERIFNX","i","SCHEMA","ADD","u","TAG"]}]`, w.next())
		w.stop()
		update(t, openClient(t, b), "FT.DROPINDEX k")

		location := t.TempDir()
		parse[backedUp](t, do("backup", "--json", "--to", location))
		repeatable(t, b.Addrs[0], "FLUSHALL")
		b.Stop(0)
		parse[restored](t, restoreInto(t, b, 0, location))
		b.Run(0)
		b.AwaitReady()
		require.Equal(t, "equal: compared 1 key in 1 database, and 0 function libraries, with 2 indexes\n", do("compare", url, b.Addrs[0]).stdout)
	})
}

func TestAnImportedIndexStaysWithinTheMemoryLimit(t *testing.T) {
	t.Parallel()
	create := "FT.CREATE i SCHEMA"
	for i := range 16 {
		create += fmt.Sprint(" v AS v", i, " VECTOR FLAT 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC L2")
	}
	vector := "" // hard to compress, so the import takes many transactions
	for i := range 4096 {
		vector += fmt.Sprintf("%04x", uint16(i*40503))
	}
	var keys []string // 2 MiB, and 32 in the index
	for i := range 128 {
		keys = append(keys, fmt.Sprint("HSET ", i, " v ", vector))
	}
	small := func(o *server.Options) { o.MaxMemoryBytes = 16 << 20 }
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, small)
		do := at(t, g.Addrs...)
		require.Equal(t, cli.ExitOK, do("import", appendOnly(t, keys...)).status)
		require.Equal(t, cli.ExitOK, do("import", appendOnly(t, create)).status)
		time.Sleep(time.Second)
		s, err := g.Nodes[0].Status()
		require.NoError(t, err)
		assert.Equal(t, 1, s.PausedIndexes, "the keys came first")
		assert.Less(t, s.Memory, s.MemoryLimit+1<<20)

		repeatable(t, g.Addrs[0], "FLUSHALL")
		got := do("import", appendOnly(t, append(keys, create)...))
		assert.Contains(t, got.stderr, "the target is full", got)
		s, err = g.Nodes[0].Status()
		require.NoError(t, err)
		assert.Less(t, s.Memory, s.MemoryLimit+5<<20)
	})
}

func TestImportReplacesAnIndexThatTheSourceHasRebuilt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		do, url := at(t, b.Addrs...), strings.Replace(a.Addrs[0], "unix:", "unix://", 1)
		const vectors = "FT.CREATE v SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 EF_RUNTIME "
		update(t, openClient(t, a), "FT.CREATE i2 SCHEMA t TEXT", "FT.ALIASADD i i2", vectors+"200", "FT.CREATE u SCHEMA t TAG SORTABLE UNF", "FT.CREATE same schema t tag")
		update(t, openClient(t, b), "FT.CREATE i SCHEMA t TAG", vectors+"10", "FT.CREATE u SCHEMA t TAG SORTABLE", "FT.CREATE same ON HASH SCHEMA t TAG")
		differences, conflicts := do("compare", url, b.Addrs[0], "--settle=0").stdout, do("import", url).stdout
		assert.Contains(t, differences, `"v" in database 0: different definitions`)
		assert.Contains(t, differences, `"u" in database 0: different definitions`)
		assert.Contains(t, conflicts, `conflict: index "i2" in database 0: the target has an index with the name of its alias "i"`)
		assert.NotContains(t, differences+conflicts, `"same"`)
		require.Equal(t, cli.ExitOK, do("import", url, "--replace").status)
		require.Equal(t, cli.ExitOK, do("compare", url, b.Addrs[0]).status)
	})
}

func TestImportNamesTheIndexesThatItLeavesOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		do := at(t, b.Addrs...)
		withModule := func(items string) string { // of the type ft_index0
			return saved(t, []byte("REDIS0009\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x15\x02\x02"+items+"\x00\xff"+strings.Repeat("\x00", 8)))
		}
		repeatable(t, a.Addrs[0], "ACL SETUSER ada on >sesame ~* +@all -ft._list")
		url := strings.Replace(a.Addrs[0], "unix:", "unix://ada:sesame@", 1)
		for _, withoutIndex := range []string{withModule("\x02\x00"), url} {
			require.Equal(t, cli.ExitOK, do("import", withoutIndex).status)
		}
		repeatable(t, a.Addrs[0], "FT.CREATE i SCHEMA t TAG")
		for source, text := range map[string]string{
			withModule("\x05\x01i"): "repeat their FT.CREATE", url: "+ft._list", appendOnly(t, "FT.CREATE i SCHEMA s GEOSHAPE"): "GEOSHAPE",
		} {
			got := do("import", source)
			require.Equal(t, exitDifferent, got.status, got.stderr)
			require.Contains(t, got.stdout, text)
		}
	})
}

func TestImportPutsOneDatabaseIntoAnother(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		do, from, to := at(t, b.Addrs...), strings.Replace(a.Addrs[0], "unix:", "unix://", 1), strings.Replace(b.Addrs[0], "unix:", "unix://", 1)
		log := appendOnly(t, "SET k zero", "FT.CREATE other SCHEMA t TAG", "SELECT 3", "SET k three", "HSET d t x", "FT.CREATE i SCHEMA t TAG",
			"SETRANGE large 3000000 x", "SELECT 4", "SET k four")
		require.Equal(t, cli.ExitOK, at(t, a.Addrs...)("import", log).status)
		for db, source := range [][]string{{log, "--source-db=3"}, {from + "?db=3"}, {from, "--source-db=3"}} {
			got := do(slices.Concat([]string{"import", fmt.Sprint("--target-db=", db)}, source)...)
			require.Equal(t, outcome{cli.ExitOK, "imported 3 keys and 0 function libraries, with 1 index\n", ""}, got)
			require.Regexp(t, "^equal: compared 3 keys in 1 database.*1 index", do("compare", from+"?db=3", fmt.Sprint(to, "?db=", db)).stdout)
		}
		require.Contains(t, do("compare", from+"?db=4", to+"?db=0", "--settle=0").stdout, `db 4 key "k"`)

		dump := saved(t, []byte("REDIS0009\xfe\x01\x00\x01a\x01v\x00\x01b\x01v\xfe\x07\x00\x01c\x01v\xff"+strings.Repeat("\x00", 8)))
		require.Contains(t, do("import", dump, "--source-db=1", "--target-db=7").stdout, "imported 2 keys")
		require.Contains(t, do("import", dump, "--source-db=7").stdout, "imported 1 key")
		require.Contains(t, do("compare", to+"?db=7", to).stdout, "compared 3 keys")
		require.Contains(t, do("import", dump, "--source-db=7", "--target-db=16").stdout, "only 16 databases")
		for _, args := range [][]string{{dump, "--target-db=1"}, {dump, "--source-db=-1"}, {from + "?db=3", "--source-db=0"}} {
			require.Equal(t, cli.ExitUsage, do(append([]string{"import"}, args...)...).status, args)
		}
	})
}
