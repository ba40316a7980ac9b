//go:build e2e

package scenarios

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// Everything works on cold values. With -scenarios.memory the data has ten times that limit, which every process must keep.
func TestValuesOnDisk(t *testing.T) {
	t.Parallel()
	t.Run("commands", testColdCommands)
	t.Run("backup", testColdBackup)
	t.Run("archive", testColdArchive)
	t.Run("export and import", testColdImport)
	t.Run("standby", testColdStandby)
	t.Run("members", testColdMembers)
	t.Run("shard move", testColdMove)
}

const (
	// bulkPatience limits a step that moves all data.
	bulkPatience = 5 * time.Minute
	// The pauses between two writes during such a step. A source keeps the writes during a full copy in memory.
	briskWrites, slowWrites = time.Millisecond, 25 * time.Millisecond
)

// startCold starts groups of one member with values-on-disk. A restored one must have the setting already.
func startCold(t *testing.T, o process.Options) *process.Cluster {
	t.Helper()
	o.Size = 1
	if *memoryMiB == 0 {
		o.Args = append(o.Args, "--snapshot-min-bytes", "262144") // little data spills too
	}
	c := startLimited(t, o)
	if !o.Formed && o.Shardmasters == 0 {
		turnValuesOn(t, c.Groups[0])
	}
	return c
}

func turnValuesOn(t *testing.T, g *process.Group) {
	t.Helper()
	require.NoError(t, g.Configure(t.Context(), "values-on-disk", "yes"))
}

func startColdNode(t *testing.T, args ...string) *process.Member {
	t.Helper()
	return startCold(t, process.Options{Alone: true, Args: args}).Groups[0].Members[0]
}

// runLimited runs diskvctl with the memory of a member.
func runLimited(t *testing.T, args ...string) string {
	t.Helper()
	defer timed(t, args[0])()
	p, err := programs()
	require.NoError(t, err)
	wrap, err := newCgroups(t).add()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), bulkPatience)
	defer cancel()
	line := slices.Concat(wrap, []string{filepath.Join(string(p), "diskvctl")}, args)
	out, err := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// awaitInfo waits until the INFO of a member meets a condition.
func awaitInfo(t *testing.T, m *process.Member, event string, met func(info map[string]string) bool) {
	t.Helper()
	defer timed(t, event)()
	ctx, cancel := context.WithTimeout(t.Context(), bulkPatience)
	defer cancel()
	for info, _ := m.Info(); !met(info); info, _ = m.Info() {
		require.NoError(t, m.Err())
		require.True(t, process.Sleep(ctx, 100*time.Millisecond), "waiting for %s", event)
	}
}

func numberIn(info map[string]string, field string) int {
	n, _ := strconv.Atoi(info[field])
	return n
}

func testColdCommands(t *testing.T) {
	m := startColdNode(t)
	do(t, m, "BF.RESERVE", "filter", "0.01", "2000")
	do(t, m, "BF.ADD", "filter", "item")
	fillCold(t, m)
	c := dial(t, m)
	ask := func(command ...string) resp.Value {
		t.Helper()
		reply, err := c.Do(command...)
		require.NoError(t, err, command[0])
		return reply
	}
	require.EqualValues(t, 1, ask("BF.EXISTS", "filter", "item").Int)
	const script = "redis.call('HSET', KEYS[1], 'copy', redis.call('GET', 'string:8')) return redis.call('HVALS', KEYS[1])"
	values := ask("EVAL", script, "1", "hash:2")
	require.True(t, holds(values, coldValue(2)) && holds(values, coldValue(8)), "a declared and an undeclared key")
	ask("MULTI")
	ask("RPUSH", "list:3", "more")
	ask("SUNION", "set:4", "set:12")
	results := ask("EXEC").Elems
	require.EqualValues(t, 3, results[0].Int)
	require.True(t, holds(results[1], coldValue(12)))
	require.GreaterOrEqual(t, fieldOf(t, m, "values_cold_reads"), uint64(6))

	ask("FT.CREATE", "colours", "ON", "HASH", "PREFIX", "1", "hash:", "SCHEMA", "colour", "TAG")
	perKind := coldKeys() / len(coldKinds)
	require.Eventually(t, func() bool {
		found, err := c.Do("FT.SEARCH", "colours", "@colour:{red}")
		return err == nil && found.Elems[0].Int == int64(perKind)
	}, bulkPatience, 100*time.Millisecond)
	ask("HSET", "hash:10", "colour", "blue")
	coolDown(t, m)
	c = dial(t, m)
	require.True(t, holds(ask("FT.SEARCH", "colours", "@colour:{blue}"), coldValue(10)))
	requireColdData(t, m)

	askForKeys(t, m, everyColdKey(2, len(coldKinds)), func(int) string { return "PEXPIRE K 50" }, func(_ int, reply resp.Value) bool { return reply.Int == 1 })
	awaitInfo(t, m, "the expiry", func(info map[string]string) bool { return numberIn(info, "expired_keys") == perKind })
	require.Zero(t, ask("FT.SEARCH", "colours", "@colour:{red}").Elems[0].Int)

	limit := coldKeys() * valueBytes / 4
	ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", strconv.Itoa(limit))
	awaitInfo(t, m, "the eviction and the cleaning", func(info map[string]string) bool {
		return 0 < numberIn(info, "used_memory") && numberIn(info, "used_memory") <= limit && numberIn(info, "values_file_bytes") < 2*limit
	})
	require.Greater(t, keysAt(m), coldKeys()/6)
}

// startRestored starts a single node from a moment of a backup.
func startRestored(t *testing.T, location, moment string) *process.Member {
	t.Helper()
	dir := t.TempDir()
	runLimited(t, "restore", "--from", location, "--at", moment, "--dir", filepath.Join(dir, "member-0"), "--index", "0")
	return startCold(t, process.Options{Dir: dir, Alone: true, Formed: true}).Groups[0].Members[0]
}

func testColdBackup(t *testing.T) {
	m, location := startColdNode(t), t.TempDir()
	fillCold(t, m)
	stop := keepWriting(t, m, briskWrites)
	runLimited(t, "backup", "--addr", m.Addr, "--to", location)
	stop()
	requireColdData(t, startRestored(t, location, "end"))
}

func testColdArchive(t *testing.T) {
	location := t.TempDir()
	m := startColdNode(t, "--archive", location)
	awaitArchive := func() (slot int) {
		slot = int(fieldOf(t, m, "slot_applied"))
		require.Eventually(t, func() bool {
			h, err := archive.Find(t.Context(), location)
			return err == nil && int(h.End().Slot) >= slot
		}, bulkPatience, 250*time.Millisecond, "slot %d cannot be restored", slot)
		return slot
	}
	fillCold(t, m)
	awaitArchive() // so fast a load may leave a gap, which a snapshot ends
	do(t, m, "RPUSH", "list:3", "more")
	moment := awaitArchive()
	do(t, m, "FLUSHALL")
	awaitArchive()
	restored := startRestored(t, location, strconv.Itoa(moment))
	last, err := restored.Do("LINDEX", "list:3", "2")
	require.NoError(t, err)
	require.Equal(t, "more", last)
	requireColdData(t, restored)
}

// exportRDB saves the full copy that a replica of Redis gets.
func exportRDB(t *testing.T, m *process.Member) (path string) {
	t.Helper()
	defer timed(t, "the export")()
	conn, err := net.Dial("tcp", m.Addr)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(bulkPatience)))
	_, err = io.WriteString(conn, "SYNC\r\n")
	require.NoError(t, err)
	in, head := bufio.NewReader(conn), "\n"
	for head == "\n" { // a sign of life
		head, err = in.ReadString('\n')
		require.NoError(t, err)
	}
	size, err := strconv.ParseInt(strings.TrimSpace(head[1:]), 10, 64)
	require.NoError(t, err)
	file, err := os.Create(filepath.Join(t.TempDir(), "dump.rdb"))
	require.NoError(t, err)
	defer file.Close()
	_, err = io.CopyN(file, in, size)
	require.NoError(t, err)
	return file.Name()
}

func testColdImport(t *testing.T) {
	source, m := startColdNode(t), startColdNode(t)
	do(t, source, "CONFIG", "SET", "replica-modules", "ReJSON")
	fillCold(t, source)
	file := exportRDB(t, source)
	require.Contains(t, runLimited(t, "import", "--addr", m.Addr, "--check", file), "and the target has")
	runLimited(t, "import", "--addr", m.Addr, file)
	requireColdData(t, m)
}

func testColdStandby(t *testing.T) {
	source, m := startColdNode(t), startColdNode(t)
	fillCold(t, source)
	stop := keepWriting(t, source, slowWrites)
	host, port, _ := strings.Cut(source.Addr, ":")
	do(t, m, "REPLICAOF", host, port)
	awaitInfo(t, m, "the copy", func(info map[string]string) bool {
		require.Empty(t, info["source_problem"])
		return info["master_link_status"] == "up"
	})
	stop()
	do(t, source, "RPUSH", "list:3", "more")
	require.Eventually(t, func() bool {
		last, _ := m.Do("LINDEX", "list:3", "2")
		return last == "more"
	}, patience, 20*time.Millisecond)
	do(t, m, "REPLICAOF", "NO", "ONE")
	requireColdData(t, m)
}

func testColdMembers(t *testing.T) {
	g := startCold(t, process.Options{Alone: true, Password: password}).Groups[0]
	founder, op := g.Members[0], newOperator(t, g, password)
	fillCold(t, founder)
	stop := keepWriting(t, founder, briskWrites)
	var added []*process.Member
	for range 2 {
		m, err := g.NewJoiner(nil)
		require.NoError(t, err)
		require.NoError(t, m.Start())
		added = append(added, m)
	}
	for _, m := range added {
		awaitInfo(t, m, "the join", func(info map[string]string) bool { return info["ready"] == "1" })
	}
	require.NoError(t, g.Enlist(t.Context(), added...))
	stop()
	requireWithinLimit(t, founder)
	op.remove(founder)
	for _, m := range added {
		requireColdData(t, m)
	}
	require.NoError(t, g.Converged(t.Context()))
}

func testColdMove(t *testing.T) {
	c := startCold(t, process.Options{Shardmasters: 1, Groups: 2})
	giver, taker := c.Group(1).Members[0], c.Group(2).Members[0]
	config, err := c.Masters.Join(patiently(t), 1, c.Group(1).Public)
	require.NoError(t, err)
	require.NoError(t, c.Settled(t.Context(), config))
	turnValuesOn(t, c.Group(1))
	turnValuesOn(t, c.Group(2))
	fillCold(t, giver)
	_, err = c.Masters.Join(patiently(t), 2, c.Group(2).Public)
	require.NoError(t, err)
	stop := keepWriting(t, giver, briskWrites)
	config, err = c.Masters.Leave(patiently(t), 1)
	require.NoError(t, err)
	awaitInfo(t, taker, "the move", func(info map[string]string) bool {
		return strings.HasPrefix(info["db0"], fmt.Sprintf("keys=%d,", coldKeys()))
	})
	stop()
	require.NoError(t, c.Settled(t.Context(), config))
	requireColdData(t, taker)
	awaitInfo(t, giver, "the release of the files", func(info map[string]string) bool { return info["values_files"] == "0" })
}
