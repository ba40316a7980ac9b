package aof

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

const now = 1_800_000_000_000

// commands encodes lines of words. A line with # stays an annotation.
func commands(lines ...string) (b []byte) {
	for _, line := range lines {
		if line[0] == '#' {
			b = append(b, line+"\r\n"...)
		} else {
			b = resp.AppendCommand(b, bytes.Fields([]byte(line))...)
		}
	}
	return b
}

// base returns an RDB with the result of commands.
func base(t *testing.T, lines ...string) []byte {
	t.Helper()
	sandbox := kv.NewSandbox(now)
	for _, line := range lines {
		require.NoError(t, sandbox.Do(0, bytes.Fields([]byte(line))))
	}
	var b bytes.Buffer
	_, err := sandbox.WriteTo(&b)
	require.NoError(t, err)
	return b.Bytes()
}

// content returns a sorted line for each key and note of a history.
func content(t *testing.T, partitionBytes int64, contents ...[]byte) (lines []string, err error) {
	t.Helper()
	var files []File
	for i, b := range contents {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, b, 0o600))
		f, err := os.Open(path)
		require.NoError(t, err)
		defer f.Close()
		files = append(files, File{File: f, Name: fmt.Sprint("file", i)})
	}
	err = Read(t.Context(), files, Options{
		Now: now, PartitionBytes: partitionBytes,
		Note: func(n ingest.Note) error { lines = append(lines, n.String()); return nil },
		Visit: func(r *rdb.Record) error {
			if s := r.Value.Stream; s != nil {
				lines = append(lines, fmt.Sprintf("%d %s %v", r.DB, r.Key, *s))
			} else if r.Type == rdb.RecordValue {
				lines = append(lines, fmt.Sprintf("%d %s %d %s", r.DB, r.Key, r.Expiry, r.Value.Strings))
			}
			return nil
		},
	})
	slices.Sort(lines)
	return lines, err
}

func TestNothingExpiresDuringTheHistory(t *testing.T) {
	got, err := content(t, 0, base(t, "SET session a PXAT 1000", "SET untouched b"), commands(
		"#TS:1", "PEXPIREAT session 1900000000000", "SET counter 1 PXAT 1000", "MULTI", "INCR counter", "#TS:2", "SELECT 2", "INCR counter", "EXEC",
		"TS.ADD doc $ 1", "TS.ADD doc $ 2"))
	require.NoError(t, err)
	require.Equal(t, []string{
		"0 counter 1000 [2]", "0 session 1900000000000 [a]", "0 untouched 0 [b]", "2 counter 0 [1]",
		`key "doc" in database 2: diskv lacks the command "TS.ADD", so its changes are left out`,
	}, got)
}

func TestJSONEditsOfAnUnknownServerGetOneNote(t *testing.T) {
	edits := commands("JSON.SET d $ true", "JSON.CLEAR d", "DEL d")
	got, err := content(t, 0, edits)
	require.NoError(t, err)
	require.Len(t, got, 1)
	require.Contains(t, got[0], "if Valkey wrote")
	got, err = content(t, 0, base(t), edits)
	require.NoError(t, err)
	require.Empty(t, got)
}

func TestPartitionsChangeNoResult(t *testing.T) {
	usual := []string{
		"INCR n%d", "MSET n%d 1 n%d 2", "DEL n%d l%d", "RPUSH l%d %d", "LMOVE l%d l%d LEFT RIGHT", "COPY n%d n%d REPLACE", "MOVE n%d 1",
		"XGROUP CREATE s%d g%d 0 MKSTREAM", "XADD s%d 0-* f %d", "SELECT 0", "SELECT 1", "PEXPIREAT n%d 1%d",
	}
	for seed, rare := range []string{"INCR n%d", "SWAPDB 0 1", "FLUSHDB", "EVAL redis.call('incr','n%d') 0", "SORT l%d BY n* GET n* STORE l%d"} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		var first, lines []string
		for i := range 200 {
			first = append(first, fmt.Sprintf("SET n%d 7", i), fmt.Sprintf("XADD s%d 0-1 f v", i), fmt.Sprintf("RPUSH l%d 1 2", i))
			line := usual[random.IntN(len(usual))]
			if i == 100 {
				line = rare
			}
			for strings.Contains(line, "%d") {
				line = strings.Replace(line, "%d", fmt.Sprint(random.IntN(200)), 1)
			}
			lines = append(lines, line)
		}
		want, err := content(t, 0, commands(first...), commands(lines...))
		require.NoError(t, err)
		got, err := content(t, 4000, base(t, first...), commands(lines...))
		require.NoError(t, err)
		require.Equal(t, want, got, rare)
	}
}

func TestTruncatedAndDamagedFiles(t *testing.T) {
	whole, tail := append(base(t, "SET a 1"), commands("INCR a")...), commands("MULTI", "INCR a", "EXEC")
	for _, n := range []int{1, 9, 15, 30, len(tail) - 1} {
		cut := append(slices.Clone(whole), tail[:n]...)
		got, err := content(t, 0, cut)
		require.NoError(t, err)
		require.Equal(t, []string{
			"0 a 0 [2]", fmt.Sprintf("file0 ends within a command or transaction, as after a crash: the %d bytes from offset %d on are left out", n, len(whole)),
		}, got)
	}
	got, err := content(t, 0, append(slices.Clone(whole), tail[:9]...), tail)
	require.ErrorContains(t, err, "another file follows")
	require.Empty(t, got)
	got, err = content(t, 0, whole, append(slices.Clone(tail), "\x00\x00"...))
	require.ErrorContains(t, err, fmt.Sprint("file1: at offset ", len(tail)))
	require.Empty(t, got)
}

func TestManifests(t *testing.T) {
	names, err := parseManifest([]byte("\ufeff# note\r\nfile a seq 1 type h\r\nfile c seq 2 type i startoffset 5\r\n\r\nseq 2 type b file \"b b\"\r\n"))
	require.NoError(t, err)
	require.Equal(t, []string{"b b", "c"}, names)
	for _, text := range []string{"", "file ../a seq 1 type b", "seq 1 type b", "file a seq 2 type i\nfile b seq 1 type i", "file a seq 1 type b\nfile b seq 2 type b"} {
		_, err := parseManifest([]byte(text))
		require.Error(t, err, text)
	}
}

func FuzzFiles(f *testing.F) {
	f.Add(commands("#TS:1", "MSET a 1 b", "XGROUP CREATE", "EVAL x 9"))
	f.Add([]byte("file a seq 1 type b"))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseManifest(b)
		r := commandReader{in: bufio.NewReader(bytes.NewReader(b)), end: int64(len(b))}
		for args, err := r.next(); err == nil; args, err = r.next() {
			require.True(t, bytes.HasSuffix(b[:r.offset], resp.AppendCommand(nil, args...)))
			classify(args)
		}
	})
}
