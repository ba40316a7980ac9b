package sidecar

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// These tests play the proxy themselves, to see the member's side of a relay.

// beginRelay returns a relay, and the prefix of an operation without its number.
func beginRelay(t *testing.T, address string) (_ *app, operation string) {
	t.Helper()
	a := dial(t, address)
	require.Contains(t, a.do("DISKV.RELAY token"), "$5\r\nready\r\n$3\r\nyes\r\n")
	return a, "DISKV.OP " + strings.Fields(a.do("DISKV.SESSION"))[1] + " "
}

func TestOnlyARelayTakesPrefixes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		a, operation := beginRelay(t, g.Addrs[0])
		a.check(operation+"1 INCR n;"+operation+"1 INCR n", ":1 :1")
		require.Contains(t, a.do(operation+"2 DBSIZE"), "cannot be an operation")
		require.Contains(t, a.do("DISKV.OP x 1 INCR n"), "session id")
		require.Contains(t, a.do("DISKV.AS other GET n"), "unknown command")
		require.Contains(t, a.do("DISKV.RELAY "+strings.Repeat("x", 65)), "short token")
		require.Contains(t, dial(t, g.Addrs[0]).do(operation+"3 INCR n"), "unknown command")
	})
}

func TestARunKeepsItsNumbersWhateverBecomesOfACommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		g := inproc.Start(t, 1, func(o *server.Options) { o.MaxValueBytes = limit })
		a, operation := beginRelay(t, g.Addrs[0])
		head := strings.Replace(operation, ".OP", ".RUN", 1) + "1000000000000 9"
		require.Contains(t, dial(t, g.Addrs[0]).do(head), "unknown command")

		a.send(head + ";DISKV.RESUME INCR n;SET k " + strings.Repeat("v", limit+1) + ";NOSUCH;GET n;PING;MULTI;INCR n;EXEC;INCR n;INCR n")
		require.Regexp(t, `^:1 -ERR .* -ERR .* \$1 1 \+PONG \+OK \+QUEUED \*1 :2 :3 :4 $`, strings.ReplaceAll(a.read(10), "\r\n", " "))
		for place, kept := range []string{"$4 :1", ":0", ":0", "$7 $1 1", ":0", ":0", ":0", "$8 *1 :2", "$4 :3", ":0"} {
			a.check(operation+"100000000000"+strconv.Itoa(place)+" DISKV.REVOKE", kept)
		}
	})
}

func TestARelayEndsWithAnOpenOutcome(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g := inproc.Start(t, 1, onDisks, func(o *server.Options) { o.Replica.RequestTimeout = time.Second })
		a, operation := beginRelay(t, g.Addrs[0])
		thaw := disks[0].Hang()
		defer thaw()
		a.send(operation + "1 INCR n; CLIENT GETNAME;" + operation + "2 INCR later")
		require.Regexp(t, "^-(UNKNOWNRESULT|CLUSTERDOWN)", a.read(1))
		thaw()
		require.Contains(t, a.read(3), "EOF")
		g.AwaitReady()
		dial(t, g.Addrs[0]).check("GET later", "$-1")
	})
}

func TestAMemberLeavesTheRefundToTheProxy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g := inproc.Start(t, 1, onDisks)
		a, operation := beginRelay(t, g.Addrs[0])
		admin := dial(t, g.Addrs[0])
		require.Regexp(t, `^>2\r\n:\d+\r\n`, a.do("DISKV.WAIT 60000 0 "+operation+"1 BLPOP q 0"))
		thaw := disks[0].Hang()
		admin.send("RPUSH q job")
		time.Sleep(100 * time.Millisecond) // the pop has joined the slot of the push
		require.NoError(t, a.conn.Close())
		time.Sleep(100 * time.Millisecond)
		thaw()
		admin.expect(1, ":1")
		time.Sleep(300 * time.Millisecond)
		admin.check("LLEN q", ":0")
		again, _ := beginRelay(t, g.Addrs[0])
		again.check(operation+"1 DISKV.REVOKE", "$20 *2 $1 q $3 job")
	})
}

// The proxy repeats a command that it takes for unknown.
func TestTheCatalogKnowsEachCommandOfAMember(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.send("COMMAND LIST")
		names, err := admin.in.ReadReply()
		require.NoError(r.t, err)
		require.NotEmpty(r.t, names.Elems)
		for _, entry := range names.Elems {
			name, _, _ := strings.Cut(string(entry.Str), "|")
			require.False(r.t, kv.ProxyCatalog().Traits([][]byte{[]byte(strings.ToUpper(name))}).Unknown, name)
		}
	})
}

// A member that forwards repeats a whole pipeline when it has lost the replies. Here the test repeats it.
func TestARefusedWriteStaysRefusedWhenItIsForwardedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		leader := g.Leader()
		admin := dial(t, g.Addrs[leader])
		a, first := beginRelay(t, g.Addrs[(leader+1)%3])
		_, second := beginRelay(t, g.Addrs[leader])
		admin.check("SETRANGE large 1000000 x; CONFIG SET maxmemory 500000", ":1000001 +OK")
		for range 2 {
			require.Regexp(t, "^-OOM .*\r\n:1\r\n$", a.do(first+"1 SET refused 1;"+second+"1 DEL large"))
		}
	})
}
