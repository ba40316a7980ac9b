package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/golden"
	"diskv/kv"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// sampleKeys is the number of keys of sampleDump that have not expired, in database 0.
const sampleKeys = 112

const consumersNote = `note: db 0 key "stream:large": the idle times of its consumers begin anew` + "\n"

// sampleDump returns an RDB file with small and large keys of every type, and the results of
// more commands in database 1.
func sampleDump(t *testing.T, more ...string) []byte {
	t.Helper()
	sandbox := kv.NewSandbox(time.Now().UnixMilli())
	do := func(db int, format string, args ...any) {
		require.NoError(t, sandbox.Do(db, bytes.Split(fmt.Appendf(nil, format, args...), []byte("|"))))
	}
	for size, n := range map[string]int{"small": 3, "large": 2500} {
		for i := 1; i <= n; i++ {
			do(0, "APPEND|string:%s|%0200d", size, i)
			do(0, "RPUSH|list:%s|%d", size, i)
			do(0, "SADD|set:%s|%d", size, i)
			do(0, "HSET|hash:%s|%d|v", size, i)
			do(0, "ZADD|zset:%s|%d.5|%d", size, i, i)
			do(0, "XADD|stream:%s|%d|f|v", size, i)
		}
		do(0, "HPEXPIREAT|hash:%s|4000000000000|FIELDS|1|1", size)
		do(0, "HPEXPIREAT|hash:%s|1000|FIELDS|1|2", size)
		do(0, "PEXPIREAT|list:%s|4000000000000", size)
		do(0, "XGROUP|CREATE|stream:%s|g|0", size)
		do(0, "XREADGROUP|GROUP|g|c|COUNT|2|STREAMS|stream:%s|>", size)
		do(0, "XDEL|stream:%s|2", size)
	}
	for i := range 50 {
		do(0, "SET|plain%d|%d", i, i)
		do(0, "SET|dated%d|%d|PXAT|4000000000000", i, i)
	}
	do(0, "SET|expired|v|PXAT|1000")
	do(0, "FUNCTION|LOAD|#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	for _, command := range more {
		do(1, "%s", command)
	}
	var b bytes.Buffer
	_, err := sandbox.WriteTo(&b)
	require.NoError(t, err)
	return b.Bytes()
}

func saved(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump.rdb")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func update(t *testing.T, c *client.Client, lines ...string) {
	t.Helper()
	for _, line := range lines {
		_, err := c.Do(t.Context(), client.Update(strings.Fields(line)...))
		require.NoError(t, err)
	}
}

func TestImportCheckKnowsValuesOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		sandbox := kv.NewSandbox(1)
		for i := range 40 {
			require.NoError(t, sandbox.Do(0, [][]byte{[]byte("SET"), fmt.Append(nil, i), make([]byte, 50_000)}))
		}
		var dump bytes.Buffer
		_, err := sandbox.WriteTo(&dump)
		require.NoError(t, err)
		g := inproc.Start(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 1 << 20 })
		do, file := at(t, g.Addrs...), saved(t, dump.Bytes())
		require.Contains(t, fmt.Sprint(do("import", file, "--check")), "raise its --max-memory\nafter CONFIG SET values-on-disk yes, it needs only 33")
		_, err = openClient(t, g).Ask(t.Context(), g.Addrs[0], "CONFIG", "SET", "values-on-disk", "yes")
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(do("import", file, "--check")), "and the target has")
		require.Equal(t, outcome{cli.ExitOK, "imported 40 keys and 0 function libraries\n", ""}, do("import", file))
	})
}

func TestImportCheckRepeatAndCompare(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		do, c, file := at(t, b.Addrs...), openClient(t, b), saved(t, sampleDump(t, "SET|other|v"))
		const expired = "; 1 key expired; 2 hash fields expired"

		check := parse[imported](t, do("import", file, "--check", "--json"))
		require.Equal(t, outcome{cli.ExitOK, "equal: compared 0 keys in 0 databases, and 0 function libraries\n", ""}, do("compare", a.Addrs[0], b.Addrs[0]))
		require.Equal(t, outcome{cli.ExitOK, consumersNote + "imported 113 keys and 1 function library" + expired + "\n", ""}, at(t, a.Addrs...)("import", file))
		require.Equal(t, outcome{cli.ExitOK, consumersNote + "imported 113 keys and 1 function library\n", ""}, do("import", "unix://"+strings.TrimPrefix(a.Addrs[0], "unix:")))
		require.Equal(t, outcome{cli.ExitOK, "equal: compared 113 keys in 2 databases, and 1 function library\n", ""}, do("compare", a.Addrs[0], b.Addrs[0]))
		require.Equal(t, outcome{cli.ExitOK, "imported 0 keys and 1 function library; 113 keys already there" + expired + "\n", ""}, do("import", file))
		require.EqualValues(t, 113, check.Imported)
		require.InEpsilon(t, *check.Free-*parse[imported](t, do("import", file, "--check", "--json")).Free, check.Memory, 0.02)

		update(t, c, "SET plain1 x", "PERSIST dated1", "LSET list:large 2400 x", "HPERSIST hash:large FIELDS 1 1", "ZINCRBY zset:small 1 1",
			"XACK stream:large g 2-0", "XSETID stream:small 3-0 ENTRIESADDED 9", "SET set:small v", "PEXPIREAT dated2 4000000000500", "SADD set:large x", "DEL plain2", "SET extra v")
		require.Equal(t, outcome{exitDifferent, `db 0 key "dated1": expires 2096-10-02T07:06:40.000Z in A, never in B
db 0 key "extra": only in B (string)
db 0 key "hash:large": fields expire at different times (1 with a date in A, 0 in B)
db 0 key "list:large": list with different content
db 0 key "plain1": string with different content
db 0 key "plain2": only in A (string)
db 0 key "set:large": set of length 2500 in A, 2501 in B
db 0 key "set:small": set in A, string in B
db 0 key "stream:large": stream with different groups or pending entries
db 0 key "stream:small": stream with different entries-added or max-deleted-entry-id
... and 1 more (--list)
11 differences: compared 114 keys in 2 databases, and 1 function library
`, ""}, do("compare", a.Addrs[0], b.Addrs[0], "--settle=0", "--list=10"))

		for _, args := range [][]string{{"import", file, "--check"}, {"import", file}} {
			got := do(args...)
			require.Equal(t, exitDifferent, got.status)
			require.Contains(t, got.stdout, `conflict: db 0 key "set:large": set of length 2500 in the source, 2501 in the target`)
			require.Contains(t, got.stdout, " 1 key and 1 function library; 103 keys already there"+expired+"; 9 conflicts")
		}
		require.Equal(t, "x\n", do("get", "plain1").stdout)
		require.Equal(t, cli.ExitOK, do("import", file, "--replace").status)
		update(t, c, "DEL extra")
		require.Equal(t, cli.ExitOK, do("compare", a.Addrs[0], b.Addrs[0]).status)
	})
}

func TestCompareTellsAChangingKeyFromADifference(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := inproc.Start(t, 1), inproc.Start(t, 1)
		c := openClient(t, a)
		update(t, c, "SET n 1")
		ctx, stop := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		defer writing.Wait()
		defer stop()
		writing.Go(func() {
			for ctx.Err() == nil {
				_, _ = c.Do(ctx, client.Update("INCR", "n"))
			}
		})
		compare := func(verdict string) (got outcome) {
			require.Eventually(t, func() bool { // on a busy machine the writer may rest during a whole comparison
				got = ctl(t, "compare", a.Addrs[0], b.Addrs[0], "--settle=50ms")
				return strings.Contains(got.stdout, verdict)
			}, time.Minute, time.Millisecond)
			return got
		}
		got := compare("\n1 key kept changing (stop the writers, or raise --settle)")
		require.Equal(t, 8, got.status)
		require.Contains(t, got.stdout, `db 0 key "n": keeps changing; last seen: only in A`)
		update(t, c, "SET still v")
		require.Equal(t, exitDifferent, compare("1 difference, and 1 key kept changing").status)
	})
}

// interlude is an empty reader that acts when it is read.
type interlude func()

func (f interlude) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestImportSurvivesABreakAndAFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		dump := sampleDump(t, "SETRANGE|huge|4000000|x")
		do := func(in ...io.Reader) outcome {
			var stdout, stderr bytes.Buffer
			status := run(t.Context(), []string{"--addr", strings.Join(g.Addrs, ","), "import", "-"}, noEnv, io.MultiReader(in...), &stdout, &stderr)
			return outcome{status, stdout.String(), stderr.String()}
		}
		cut := len(dump) - 1_000_000
		got := do(bytes.NewReader(dump[:cut]))
		require.Equal(t, cli.ExitFailure, got.status)
		require.Contains(t, got.stderr, fmt.Sprintf(`standard input: at offset %d, in key "huge": the data ends too early`, cut))
		length := client.Query("STRLEN", "huge")
		length.DB = 1
		c := openClient(t, g)
		v, err := c.Do(t.Context(), length)
		require.NoError(t, err)
		require.Zero(t, v.Int)

		got = do(bytes.NewReader(dump[:cut]), interlude(func() { g.Stop(g.Leader()) }), bytes.NewReader(dump[cut:]))
		require.Equal(t, cli.ExitOK, got.status, got)
		require.Contains(t, do(bytes.NewReader(dump)).stdout, "imported 0 keys and 1 function library; 113 keys already there")
		all := strings.Join(g.Addrs, ",")
		require.Contains(t, ctl(t, "compare", all, all).stdout, "compared 113 keys", "no draft remains")
	})
}

func TestImportKeepsATakenNameAmongManyStrings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		var sets []string
		for i := range 300 {
			sets = append(sets, fmt.Sprintf("SET|{one shard}%d|%d", i, i))
		}
		path, c := saved(t, sampleDump(t, sets...)), openClient(t, g)
		do := func(cmd client.Command) client.Value {
			cmd.DB = 1
			v, err := c.Do(t.Context(), cmd)
			require.NoError(t, err)
			return v
		}
		do(client.Update("SET", "{one shard}150", "mine"))
		require.Contains(t, ctl(t, "--addr", g.Addrs[0], "import", path).stdout, fmt.Sprint("imported ", sampleKeys+299, " keys"))
		for i := range 300 {
			want := fmt.Sprint(i)
			if i == 150 {
				want = "mine"
			}
			require.Equal(t, want, string(do(client.Query("GET", fmt.Sprint("{one shard}", i))).Str))
		}
	})
}

func TestImportIntoShards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		require.Equal(t, cli.ExitOK, at(t, masters.Addrs...)("shard", "join", "1", one.Addrs[0]).status)
		require.Equal(t, cli.ExitOK, at(t, masters.Addrs...)("shard", "join", "2", two.Addrs[0]).status)
		file := saved(t, sampleDump(t, "SET|other|v"))
		got := at(t, one.Addrs...)("import", file)
		require.Equal(t, outcome{exitDifferent, consumersNote + `left out: db 1 key "other": the target has only database 0` + "\n" +
			"imported 112 keys and 1 function library; 1 key expired; 2 hash fields expired; 1 item left out\n", ""}, got)
		require.EqualValues(t, sampleKeys, parse[imported](t, outcome{stdout: at(t, two.Addrs...)("import", file, "--json").stdout}).Present)
		got = at(t, one.Addrs...)("import", appendOnly(t, "FT.CREATE i SCHEMA t TAG"))
		require.Equal(t, exitDifferent, got.status)
		require.Contains(t, got.stdout, `left out: index "i" in database 0: a sharded cluster has no search`)
	})
}

func TestImportNamesWhatItCannotTake(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.MaxValueBytes = 1 << 10 })
		do := at(t, g.Addrs...)
		odd := append([]byte("REDIS0004"), golden.Hex("07 016d 814d20c1f9360f1003 00  02 0173 02 0161 0161  f5 0178  00 016b 0176 ff")...)
		var zipped bytes.Buffer
		w := gzip.NewWriter(&zipped)
		_, _ = w.Write(odd)
		require.NoError(t, w.Close())
		for _, args := range [][]string{{"import", saved(t, odd), "--check"}, {"import", saved(t, zipped.Bytes())}} {
			got := do(args...)
			require.Equal(t, exitDifferent, got.status)
			require.Contains(t, got.stdout, `left out: db 0 key "m": diskv has no module type TSDB-TYPE`)
			require.Contains(t, got.stdout, `left out: db 0 key "s": diskv refuses its value at offset 22`)
			require.Contains(t, got.stdout, " 1 key and 0 function libraries; 3 items left out")
		}

		dump := sampleDump(t)
		flipped := bytes.Replace(dump, []byte("plain1"), []byte("plaiN1"), 1)
		for want, content := range map[string][]byte{
			"is empty":                 nil,
			"pipe it through zstd -dc": []byte("\x28\xb5\x2f\xfd"),
			"neither an RDB file":      []byte("port 6379"),
			"the data ends too early; nothing was imported": slices.Clone(dump[:len(dump)/2]),
			"the checksum does not match":                   flipped,
		} {
			got := do("import", saved(t, content))
			require.Equal(t, cli.ExitFailure, got.status)
			require.Contains(t, got.stderr, want)
		}
		require.Equal(t, "k\n", do("scan").stdout)
		require.Contains(t, do("import", filepath.Dir(saved(t, dump))).stderr, "dump.rdb")

		got := do("import", saved(t, dump))
		require.Contains(t, got.stdout, `left out: db 0 key "string:large": the string has more than 1024 bytes (--max-value-bytes)`)
		require.Contains(t, got.stdout, "imported 111 keys")
	})
}
