package inspect

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/shard"
	"diskv/snapshot"
)

func applyArgs(t *testing.T, s *kv.Store, args [][]byte) {
	t.Helper()
	reply := s.Apply(nil, (&kv.Command{Args: args}).Append(nil))
	require.NotEqual(t, byte('-'), reply[0], "%s: %s", args[0], reply)
}

// storeOf executes commands at log time 7 ms.
func storeOf(t *testing.T, lines ...string) *kv.Store {
	t.Helper()
	s := kv.New()
	s.Begin(1, 7e6)
	for _, line := range lines {
		applyArgs(t, s, bytes.Split([]byte(line), []byte(" ")))
	}
	return s
}

func keyLines(t *testing.T, image stateImage) (lines []string) {
	t.Helper()
	d := describer{show: -1}
	require.NoError(t, image.Records(func(b []byte) error {
		return d.image(0, b, 0, func(r *Record) error {
			if r.Item != nil {
				lines = append(lines, strings.Join(r.Item.words(), " ")+r.Problem)
			}
			return nil
		})
	}))
	return lines
}

var smallValues = []string{
	"HSET h f v", "RPUSH l b a b", "SADD s{} m", "ZADD z -inf m", "PEXPIRE z 100",
	"XADD x 1 a b", "XADD x 2 c d", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS x >", "XDEL x 1",
}

func TestDumpShowsElements(t *testing.T) {
	got := keyLines(t, storeOf(t, smallValues...).Image())
	for i := range got {
		got[i], _, _ = strings.Cut(got[i], " shard")
	}
	require.ElementsMatch(t, []string{
		"h f v type hash", "l b type list", "l a type list", "l b type list", "s{} m type set", "z -inf m type zset",
		"x head last-id 2-0 max-deleted-id 1-0 entries-added 2 type stream",
		"x entry 2-0 c d type stream",
		"x group g last-id 1-0 entries-read 1 type stream",
		"x consumer g c seen 7 type stream",
		"x pending g c 1-0 delivered 7 deliveries 1 type stream",
	}, got)
}

func TestCommandsRebuildCollections(t *testing.T) {
	source := storeOf(t, smallValues...)
	for i := range 200 { // several parts and several commands
		long := bytes.Repeat([]byte{'a' + byte(i%26)}, 400+i)
		applyArgs(t, source, resp.Words("ZADD large ? ?", i%7, long))
	}
	pipe := func(target *kv.Store, s Selection) []string {
		var out bytes.Buffer
		written, err := (&Replayed{image: source.Image(), Time: time.Unix(0, 0)}).WriteCommands(&out, s)
		require.NoError(t, err)
		require.Equal(t, Written{Keys: 6}, written)
		for r := resp.NewCommandReader(&out, resp.Options{}); ; {
			args, err := r.ReadCommand()
			if errors.Is(err, io.EOF) {
				return keyLines(t, target.Image())
			}
			require.NoError(t, err)
			if bytes.HasPrefix(args[0], []byte("RENAME")) {
				require.Equal(t, shard.Of(args[1]), shard.Of(args[2]))
			}
			applyArgs(t, target, args)
		}
	}
	want := keyLines(t, source.Image())
	require.Len(t, want, 211)
	require.Equal(t, want, pipe(storeOf(t, "RPUSH l old", "SET h old PX 9"), Selection{}))
	require.Equal(t, want, pipe(storeOf(t), Selection{Missing: true}))
	kept := pipe(storeOf(t, "SET z newer"), Selection{Missing: true})
	applyArgs(t, source, resp.Words("SET z newer"))
	require.Equal(t, keyLines(t, source.Image()), kept)
}

func TestToolsKeepTheDatesOfFields(t *testing.T) {
	raised := func() *kv.Store {
		s := storeOf(t)
		s.RaiseLevel(release.Second)
		return s
	}
	source := raised()
	for _, line := range []string{"HSET h a 1", "HSETEX h PXAT 5000 FIELDS 2 b 2 c 3", "HSETEX h PXAT 9000 FIELDS 1 d 4"} {
		applyArgs(t, source, resp.Words(line))
	}
	want := keyLines(t, source.Image())
	require.Len(t, want, 4)
	require.Regexp(t, `h d 4 type hash [^\n]* field expires 1970-01-01.00:00:09`, strings.Join(want, "\n"))
	for _, missing := range []bool{false, true} {
		var out bytes.Buffer
		_, err := (&Replayed{image: source.Image(), Time: time.Unix(0, 0)}).WriteCommands(&out, Selection{Missing: missing})
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(out.String(), "HPEXPIREAT"))
		target, commands := raised(), resp.NewCommandReader(&out, resp.Options{})
		for args, err := commands.ReadCommand(); err == nil; args, err = commands.ReadCommand() {
			applyArgs(t, target, args)
		}
		require.Equal(t, want, keyLines(t, target.Image()))
	}
}

func TestCommandsRebuildARewoundStreamAtAnyLevel(t *testing.T) {
	source, target := storeOf(t, "XADD x 9 f v", "XDEL x 9", "XSETID x 3"), storeOf(t)
	target.RaiseLevel(release.Second)
	var out bytes.Buffer
	_, err := (&Replayed{image: source.Image(), Time: time.Unix(0, 0)}).WriteCommands(&out, Selection{})
	require.NoError(t, err)
	commands := resp.NewCommandReader(&out, resp.Options{})
	for args, err := commands.ReadCommand(); err == nil; args, err = commands.ReadCommand() {
		applyArgs(t, target, args)
	}
	require.Contains(t, keyLines(t, target.Image())[0], "last-id 3-0 max-deleted-id 3-0 entries-added 1")
}

// misspelled is an image in which a name has changed before the checksums were computed.
type misspelled struct{ *kv.Image }

func (m misspelled) Records(add func([]byte) error) error {
	return m.Image.Records(func(b []byte) error { return add(bytes.ReplaceAll(b, []byte("name1"), []byte("name3"))) })
}

func TestToolsReportAnInconsistentCollection(t *testing.T) {
	s := storeOf(t, "SADD s name1 name2", "SET k v")
	image, dir := misspelled{s.Image()}, makeDir(t, identity(0), 1<<20)
	_, err := snapshot.Create(vfs.OS, filepath.Join(dir, "snapshot"), snapshot.Header{
		Cluster: testCluster, Group: 1, Slot: 1, LogTime: s.LogTime(), State: paxos.AppendHardState(nil, paxos.HardState{Vector: vector()}),
	}, image.Records)
	require.NoError(t, err)
	c := verify(t, dir)
	require.Equal(t, Damaged, c.Verdict)
	require.Equal(t, `set "s" in database 0 is inconsistent: entry 1 is out of order`, c.Fault.Reason)
	require.Contains(t, strings.Join(keyLines(t, image), "\n"), "out of order")
	written, err := (&Replayed{image: image}).WriteCommands(io.Discard, Selection{})
	require.NoError(t, err)
	require.Equal(t, Written{Keys: 1, Inconsistent: []string{`set "s" in database 0: entry 1 is out of order`}}, written)
}
