package compat

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

// importer runs diskvctl import and compare for one target.
type importer struct {
	programs process.Programs
	target   string
}

func (i importer) run(t *testing.T, line string, args ...string) (string, error) {
	t.Helper()
	return i.programs.Run(t.Context(), "diskvctl --timeout=1m --addr="+i.target+" "+line, args...)
}

// copies imports a source, and requires the data of a server in the target.
func (i importer) copies(t *testing.T, source, server string) {
	t.Helper()
	_, err := i.run(t, "import", source)
	require.NoError(t, err)
	_, err = i.run(t, "compare", server, i.target)
	require.NoError(t, err)
}

func connectTo(t *testing.T, addr string) *process.Conn {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func doLines(t *testing.T, c *process.Conn, lines ...string) {
	t.Helper()
	for _, line := range lines {
		mustDo(t, c, strings.Fields(line)...)
	}
}

func awaitInfo(t *testing.T, c *process.Conn, command, want string) {
	t.Helper()
	require.Eventually(t, func() bool {
		v, err := c.Do(strings.Fields(command)...)
		return err == nil && strings.Contains(string(v.Str), want)
	}, patience, 10*time.Millisecond)
}

func TestImport(t *testing.T) {
	programs := process.Programs(t.TempDir())
	out, err := exec.Command("go", "-C", "../..", "build", "-o", string(programs)+"/", "./cmd/diskvctl").CombinedOutput()
	require.NoError(t, err, "%s", out)
	plain := importer{programs, process.StartGroup(t, process.Options{Size: 1}).Members[0].Addr}
	for _, r := range references {
		t.Run(r.name, func(t *testing.T) { importEveryWay(t, r, plain) })
	}
	t.Run("foreign", func(t *testing.T) { importForeignTypes(t, plain) })
	t.Run("cluster", func(t *testing.T) {
		importACluster(t, importer{programs, startCluster(t).members()[0].Addr})
	})
}

func importEveryWay(t *testing.T, r reference, i importer) {
	t.Helper()
	tlsDir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(tlsDir))
	files := certs.In(tlsDir, "member")
	free, err := process.FreePorts(1)
	require.NoError(t, err)
	server := r.start(t, "--appendonly", "yes", "--appendfsync", "always", "--aof-timestamp-enabled", "yes", "--maxmemory-policy", "allkeys-lfu",
		"--tls-port", free[0][strings.LastIndexByte(free[0], ':')+1:], "--tls-cert-file", files.Cert, "--tls-key-file", files.Key, "--tls-ca-cert-file", files.CA)
	source, target := connectTo(t, server.Addr), connectTo(t, i.target)
	mustDo(t, source, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	for db, size := range [][2]int{{100, 60}, {1, 5}, {2500, 300}} {
		mustDo(t, source, "SELECT", strconv.Itoa(db))
		mustDo(t, source, "EVAL", everyType, "0", strconv.Itoa(size[0]), strconv.Itoa(size[1]))
		if doLines(t, source, "HSET hash a 1 b 2", "HSET dated a 1 b 2"); r != redis7 {
			doLines(t, source, "HEXPIRE hash 9000 FIELDS 1 a", "HEXPIRE dated 9000 FIELDS 1 b")
		}
	}
	copies := func(from string) {
		doLines(t, target, "FLUSHALL", "FUNCTION FLUSH")
		i.copies(t, from, server.Addr)
	}
	directory := filepath.Join(server.Dir, "appendonlydir")
	copies(directory)

	doLines(t, source, "BGREWRITEAOF")
	awaitInfo(t, source, "INFO persistence", "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
	doLines(t, source, "MULTI", "INCR counter", "LMOVE list other LEFT RIGHT", "EXEC", "SET text v EX 9000", "SPOP set", "HINCRBYFLOAT dated b 0.5", "XGROUP CREATE stream late $")
	copies(directory)

	doLines(t, source, "ACL SETUSER reader on >p@ss ~* +@read +@connection +info +function|list")
	copies(fmt.Sprintf("rediss://reader:p@ss@%s?ca-file=%s&cert-file=%s&key-file=%s", free[0], files.CA, files.Cert, files.Key))

	doLines(t, source, "SAVE")
	copies(filepath.Join(server.Dir, "dump.rdb"))
	for db := range 3 { // compare shares the reader with import, so ordinary commands check both
		doLines(t, source, fmt.Sprint("SELECT ", db))
		doLines(t, target, fmt.Sprint("SELECT ", db))
		for _, line := range []string{"GET string", "LRANGE list 0 -1", "ZRANGE zset 0 -1", "XRANGE stream - +", "XPENDING stream a", "PEXPIRETIME hash", "FCALL one 0"} {
			require.Equal(t, show(mustDo(t, source, strings.Fields(line)...)), show(mustDo(t, target, strings.Fields(line)...)), line)
		}
		for _, line := range []string{"HGETALL hash", "SMEMBERS set", "SMEMBERS numbers"} {
			require.Equal(t, sorted(mustDo(t, source, strings.Fields(line)...)), sorted(mustDo(t, target, strings.Fields(line)...)), line)
		}
		for _, key := range []string{"hash", "dated"} {
			if dates := []string{"HPEXPIRETIME", key, "FIELDS", "2", "a", "b"}; r != redis7 {
				require.Equal(t, show(mustDo(t, source, dates...)), show(mustDo(t, target, dates...)))
			}
		}
	}

	mustDo(t, source, "FUNCTION", "RESTORE", string(mustDo(t, target, "FUNCTION", "DUMP").Str), "FLUSH")
	mustDo(t, target, "FUNCTION", "RESTORE", string(mustDo(t, source, "FUNCTION", "DUMP").Str), "FLUSH")
	require.EqualValues(t, 1, mustDo(t, target, "FCALL", "one", "0").Int)
}

func importForeignTypes(t *testing.T, i importer) {
	t.Helper()
	server := redis8.start(t)
	source, target := connectTo(t, server.Addr), connectTo(t, i.target)
	doLines(t, source, "VADD vectors VALUES 2 1 2 a", "ARSET array 5 a 7 1.5 a-longer-element", "XADD s IDMP p i * f v",
		"XADD n 1-1 f v", "XGROUP CREATE n g 0", "XREADGROUP GROUP g c STREAMS n >", "XNACK n g FAIL IDS 1 1-1", "SAVE")
	for _, from := range []string{filepath.Join(server.Dir, "dump.rdb"), "redis://" + server.Addr} {
		doLines(t, target, "FLUSHALL")
		out, err := i.run(t, "import", from)
		require.ErrorContains(t, err, "exit status 7")
		for _, want := range []string{`"vectors": diskv has no module type vectorset`, `"array": diskv has no arrays`, "imported 2 keys"} {
			require.Contains(t, out, want)
		}
		require.Contains(t, show(mustDo(t, target, "XAUTOCLAIM", "n", "g", "d", "1000", "0", "JUSTID")), "1-1")
		require.Equal(t, mustDo(t, source, "XADD", "s", "IDMP", "p", "i", "*", "f", "v"), mustDo(t, target, "XADD", "s", "IDMP", "p", "i", "*", "f", "v"))
	}
	_, err := target.Do("RESTORE", "k", "0", string(mustDo(t, source, "DUMP", "vectors").Str))
	require.ErrorContains(t, err, "Bad data format")
}

func importACluster(t *testing.T, i importer) {
	t.Helper()
	free, err := process.FreePorts(2)
	require.NoError(t, err)
	var servers []*referenceServer
	var conns []*process.Conn
	for n, bus := range free {
		bus = bus[strings.LastIndexByte(bus, ':')+1:]
		s := valkey9.start(t, "--cluster-enabled", "yes", "--cluster-port", bus)
		servers, conns = append(servers, s), append(conns, connectTo(t, s.Addr))
		doLines(t, conns[n], fmt.Sprint("CLUSTER ADDSLOTSRANGE ", n*8192, n*8192+8191), fmt.Sprint("CLUSTER SET-CONFIG-EPOCH ", n+1))
		if n > 0 {
			doLines(t, conns[0], "CLUSTER MEET 127.0.0.1 "+s.Port+" "+bus)
		}
	}
	for _, c := range conns {
		awaitInfo(t, c, "CLUSTER INFO", "cluster_state:ok")
		for _, key := range keysOf("k", 200) {
			_, _ = c.Do("RPUSH", key, "a") // the other node answers MOVED
		}
		doLines(t, c, "SAVE")
	}
	out, err := i.run(t, "import", filepath.Join(servers[0].Dir, "dump.rdb"))
	require.NoError(t, err)
	require.NotContains(t, out, "200 keys")
	i.copies(t, "redis://"+servers[0].Addr, servers[1].Addr)
	out, err = i.run(t, "compare", i.target, servers[0].Addr)
	require.NoError(t, err)
	require.Contains(t, out, "200 keys")

	doLines(t, conns[0], "ACL SETUSER default -cluster")
	_, err = i.run(t, "import", "redis://"+servers[0].Addr)
	require.ErrorContains(t, err, "+cluster|slots")
}
