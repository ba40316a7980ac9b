package sidecar

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// move is a rig whose group follows a single node, which plays Redis.
type move struct {
	*rig
	redis   *inproc.Group
	source  string // the address of that node
	version uint64
}

func newMove(t *testing.T) *move {
	t.Helper()
	m := &move{redis: inproc.Start(t, 1)}
	m.source = newGate(t, m.redis.Addrs[0]).address // a gate outlives its clients
	m.rig = newRig(t, 3)
	m.redis.Do(0, "SET", "k", "old")
	m.edit(switchover.Edit{Phase: switchover.Following, Source: m.source})
	m.await("the proxy uses Redis", func(s status) bool { return s.usesRedis })
	return m
}

func (m *move) edit(e switchover.Edit) {
	m.t.Helper()
	e.Version = m.version
	m.version++
	require.Equal(m.t, "OK", m.Do(0, "DISKV.MIGRATE", string(e.Append(nil))))
}

func position(g *inproc.Group, id, offset string) backlog.Position {
	info := resp.InfoFields([]byte(g.Do(0, "INFO", "replication")))
	parsed, _ := backlog.ParseID(info[id])
	n, _ := strconv.ParseInt(info[offset], 10, 64)
	return backlog.Position{ID: parsed, Offset: n}
}

// takeOver makes the group the primary, once it has all writes.
func (m *move) takeOver() {
	m.t.Helper()
	m.edit(switchover.Edit{Phase: switchover.Switching, Source: m.source})
	var end backlog.Position
	require.Eventually(m.t, func() bool {
		end = position(m.redis, "master_replid", "master_repl_offset")
		return end.ID != backlog.ID{} && position(m.Group, "source_replid", "slave_repl_offset") == end
	}, time.Minute, 5*time.Millisecond)
	m.edit(switchover.Edit{Phase: switchover.Switched, At: end})
}

func TestRedisTakesTheCommandsUntilTheSwitch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		a, subscriber := m.connect(), m.connect()
		a.check("INCR n;MULTI;INCR n;EXEC;GET k", ":1 +OK +QUEUED *1 :2 $3 old")
		subscriber.check("SUBSCRIBE news", "*3 $9 subscribe $4 news :1")
		m.redis.Do(0, "PUBLISH", "news", "hi")
		subscriber.expect(1, "*3 $7 message $4 news $2 hi")
		require.Equal(t, "2", m.redis.Do(0, "GET", "n"))

		m.takeOver()
		a.expect(1, "EOF")
		subscriber.expect(1, "EOF")
		m.connect().check("INCR n", ":3")
		require.Equal(t, "2", m.redis.Do(0, "GET", "n"))
	})
}

func TestConnectionsCloseOnceOnTheWayBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.takeOver()
		m.await("the proxy uses the group", func(s status) bool { return !s.usesRedis })
		a, idle := m.connect(), m.connect()
		a.check("SET k new", "+OK")

		m.edit(switchover.Edit{Phase: switchover.Returning})
		early := m.connect() // before the next probe
		early.send("GET k")
		m.edit(switchover.Edit{Phase: switchover.Restoring, At: position(m.Group, "master_replid", "master_repl_offset")})
		a.expect(1, "EOF")
		idle.expect(1, "EOF")
		m.edit(switchover.Edit{Phase: switchover.Returned})
		early.expect(1, "$3 old")
	})
}

// startReplica starts a server that accepts each login, and calls itself a replica. It counts the logins.
func startReplica(t *testing.T, logins *atomic.Int32) (address string) {
	t.Helper()
	l := listen(t)
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	t.Cleanup(func() { _ = l.Close() })
	all.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			all.Go(func() {
				defer conn.Close()
				in := resp.NewCommandReader(conn, resp.Options{})
				for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
					if string(args[0]) == "AUTH" {
						logins.Add(1)
					}
					_, _ = conn.Write(resp.AppendStrings(resp.AppendArray(nil, 2), "role", "replica"))
				}
			})
		}
	})
	return l.Addr().String()
}

func TestAConnectionWaitsWhileRedisIsAReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var logins atomic.Int32
		source := startReplica(t, &logins)
		m := &move{rig: newRig(t, 1)}
		m.Do(0, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
		m.edit(switchover.Edit{Phase: switchover.Following, Source: source})
		m.await("the proxy uses Redis", func(s status) bool { return s.usesRedis })

		refused := m.connect()
		require.Regexp(t, `^-ERR .* \(it is a replica\).* see diskvctl migrate status`, refused.do("GET k"))
		refused.expect(1, "EOF")

		a := m.connect()
		a.send("AUTH app secret;SET k new;ACL WHOAMI")
		require.Eventually(t, func() bool { return logins.Load() > 0 }, time.Minute, time.Millisecond)
		m.Do(0, "REPLICAOF", "NO", "ONE")
		a.expect(3, "+OK +OK $3 app")
		require.Equal(t, "new", m.Do(0, "GET", "k"))
	})
}

func TestLoginsAndNamesReachRedisUnchanged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		admin := dial(t, m.redis.Addrs[0])
		admin.check("ACL SETUSER app on >secret ~* +@all -@dangerous;CONFIG SET requirepass other", "+OK +OK")
		a, b := m.connect(), m.connect()
		require.Contains(t, a.do("AUTH app wrong"), "-WRONGPASS")
		require.Contains(t, a.do("GET k"), "-NOAUTH")
		a.check("AUTH app secret;GET k", "+OK $3 old")
		require.Contains(t, b.do("HELLO 3 AUTH app secret SETNAME bull:cQ=="), "proto\r\n:3")
		b.check("GET absent;CLIENT GETNAME", "_ $9 bull:cQ==")

		id := strings.Trim(b.do("CLIENT ID"), ":\r\n")
		require.Eventually(t, func() bool { return strings.Contains(admin.do("CLIENT LIST"), " name=diskv-proxy:"+id+", ") }, time.Minute, 10*time.Millisecond)
		require.Equal(t, 1, strings.Count(admin.do("CLIENT LIST"), "name=bull:"))
		_ = b.conn.Close()
		require.Eventually(t, func() bool { return !strings.Contains(admin.do("CLIENT LIST"), "diskv-proxy:") }, time.Minute, 10*time.Millisecond)
	})
}

func TestAPipePassesLargeValuesAndTheEndOfAWorker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		value := strings.Repeat("v", 1<<20)
		m.connect().check("SET large "+value+";GET large", "+OK $1048576 "+value)
		blocked := func(n string) func() bool {
			return func() bool { return strings.Contains(m.redis.Do(0, "INFO", "clients"), "blocked_clients:"+n) }
		}
		worker := m.connect()
		worker.send("BLPOP q 0")
		require.Eventually(t, blocked("1"), time.Minute, 5*time.Millisecond)
		_ = worker.conn.Close()
		require.Eventually(t, blocked("0"), time.Minute, 5*time.Millisecond)
	})
}

func TestRedisStaysInUseWithoutTheGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		a := m.connect()
		a.check("INCR n", ":1")
		for i := range m.Addrs {
			m.Stop(i)
		}
		m.await("no member is ready", func(s status) bool { return !s.ready })
		a.check("INCR n", ":2")
		m.connect().check("INCR n", ":3")
	})
}

func TestTheProxyFollowsTheGroupToAnotherRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		successor := inproc.Start(t, 1)
		successor.Do(0, "SET", "k", "successor")
		address := newGate(t, successor.Addrs[0]).address
		m := newMove(t)
		a := m.connect()
		a.check("GET k", "$3 old")
		m.edit(switchover.Edit{Phase: switchover.Following, Source: address})
		a.expect(1, "EOF")
		m.connect().check("GET k", "$9 successor")
	})
}

func TestANewProxyAsksForTheSideFirstAndStopsInTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		late := rigFor(t, m.Group, Options{})
		a, silent := late.connect(), late.connect()
		a.check("INCR n", ":1")
		a.send("BLPOP q 0")
		late.stop()
		a.expect(1, "EOF")
		silent.expect(1, "EOF")
		require.NoError(t, <-late.ended)
		require.NotContains(t, late.log.String(), "--shutdown-timeout")
	})
}

func TestAProxyDoesNotConnectToItself(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		r.Do(0, "DISKV.MIGRATE", string((&switchover.Edit{Phase: switchover.Following, Source: r.address}).Append(nil)))
		r.await("the proxy uses Redis", func(s status) bool { return s.usesRedis })
		require.Contains(t, r.connect().do("PING"), "the proxy's own address")
	})
}

func TestAFrozenGroupClosesConnectionsInsteadOfRefusingWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.takeOver()
		m.await("the proxy uses the group", func(s status) bool { return !s.usesRedis })
		writes := []string{"SET k new", "MULTI;INCR n;EXEC", `EVAL "return redis.call('incr', 'n')" 0`, `EVAL "#!lua\nreturn 1" 0`, "LPOP q", "BRPOP q 0"}
		apps := make([]*app, len(writes))
		for i := range apps {
			apps[i] = m.connect()
			apps[i].check("GET k", "$3 old")
		}
		apps[0].check(`EVAL "return redis.error_reply('READONLY account')" 0`, "-READONLY account")
		blocked := m.connect()
		blocked.send("BRPOP q 0")
		m.awaitBlocked(1)

		m.edit(switchover.Edit{Phase: switchover.Returning})
		for i, write := range writes {
			require.Regexp(t, `^(\+(OK|QUEUED)\r\n)*EOF$`, apps[i].do(write), write)
		}
		m.edit(switchover.Edit{Phase: switchover.Restoring, At: position(m.Group, "master_replid", "master_repl_offset")})
		blocked.expect(1, "EOF")
	})
}

func TestABusyApplicationGetsItsRepliesAfterTheSwitch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMove(t)
		job := strings.Repeat("j", 12<<20)
		m.redis.Do(0, "RPUSH", "q", job)
		busy := m.connect()
		busy.send("LPOP q;INCR n")
		require.Eventually(t, func() bool { return m.redis.Do(0, "GET", "n") == "1" }, time.Minute, 5*time.Millisecond)
		m.takeOver()
		m.await("the proxy uses the group", func(s status) bool { return !s.usesRedis })
		time.Sleep(2 * (lastReplies + linger))
		require.Len(t, busy.read(1), len(job)+len("$12582912\r\n\r\n"))
		busy.expect(2, ":1 EOF")
	})
}

func TestAWorkerGetsItsLastJobOnTheWayBack(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			m := newMove(t)
			m.takeOver()
			m.await("the proxy uses the group", func(s status) bool { return !s.usesRedis })
			worker := m.connect()
			worker.send("BLPOP q 0")
			m.awaitBlocked(1)
			m.gates[0].set(func() { m.gates[0].mute = true })
			m.Do(0, "RPUSH", "q", "job")
			m.awaitBlocked(0)

			m.edit(switchover.Edit{Phase: switchover.Returning})
			m.edit(switchover.Edit{Phase: switchover.Restoring, At: position(m.Group, "master_replid", "master_repl_offset")})
			m.await("the proxy uses Redis", func(s status) bool { return s.usesRedis })
			if killed {
				m.Do(0, "CLIENT", "KILL", "TYPE", "normal")
			}
			m.gates[0].cutNow()
			worker.expect(2, "*2 $1 q $3 job EOF")
		})
	}
}
