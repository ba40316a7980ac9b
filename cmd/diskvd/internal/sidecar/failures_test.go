package sidecar

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/sys/certs"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// scenario runs a test with a group of some size behind a proxy, and a direct connection to its first member.
func scenario(t *testing.T, size int, body func(r *rig, admin *app), changes ...func(*server.Options)) {
	t.Helper()
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, size, changes...)
		body(r, dial(t, r.Addrs[0]))
	})
}

// virtual skips a test that waits too long for real time.
func virtual(t *testing.T) {
	t.Helper()
	if bubble.Real {
		t.Skip("it needs virtual time")
	}
}

// loseReplies sends a pipeline whose replies vanish. It then runs meanwhile, and cuts the link.
func (r *rig) loseReplies(a *app, pipeline string, meanwhile func()) {
	g := r.gates[0]
	g.set(func() { g.mute = true })
	a.send(pipeline)
	time.Sleep(300 * time.Millisecond)
	meanwhile()
	g.cutNow()
}

func nothing() {}

func (a *app) number(command, field string) int {
	a.t.Helper()
	n, err := strconv.Atoi(regexp.MustCompile(field + `[:=](\d+)`).FindStringSubmatch(a.do(command))[1])
	require.NoError(a.t, err)
	return n
}

func TestAPipelineSharesOneSlot(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a := r.connect()
		a.check("SET n 0", "+OK")
		slots := func(pipeline string) int {
			before := admin.number("INFO diskv", "slot_commit")
			require.NotContains(r.t, a.do(pipeline), "-")
			return admin.number("INFO diskv", "slot_commit") - before
		}
		require.Equal(r.t, 1, slots(strings.Repeat("GET n; INCR n; MULTI; INCR n; GET n; EXEC; EVAL \"return redis.call('INCR','n')\" 0; PING;", 20)+"GET n"))
		require.Equal(r.t, 1, slots(strings.Repeat("INCR n; PUBLISH c m;", 20)+"PING"))
		require.Zero(r.t, slots("GET n; MULTI; GET n; EXEC; DBSIZE"))
		const poll = "EVAL \"return redis.call('GET','n')\" 0"
		for range 20 {
			a.do(poll)
		}
		require.Zero(r.t, slots(poll), "a script that writes nothing keeps its trial")
	})
}

func TestAReadKeepsItsPlaceBetweenWrites(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a := r.connect()
		a.check("SET data mine", "+OK")
		r.loseReplies(a, "SET lock 1; GET data; DEL lock; GET data", func() { admin.check("SET data theirs", "+OK") })
		a.expect(4, "+OK $4 mine :1 $6 theirs")

		admin.check(`EVAL "for i = 1, 50000 do redis.call('RPUSH', 'long', i) end" 0`, "$-1")
		want := admin.do("LRANGE long 0 -1")
		require.Equal(r.t, ":1\r\n"+want+":2\r\n", a.do("INCR n; LRANGE long 0 -1; INCR n"))
		r.loseReplies(a, "INCR n; LRANGE long 0 -1; INCR n", nothing)
		require.Equal(r.t, ":3\r\n"+want+":4\r\n", a.read(3))
	})
}

func TestReadsAndRefundsMeetValuesOnDisk(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		worker, job := r.connect(), inproc.ColdValue("job")
		worker.check("INCR n; RPUSH q first "+job, ":1 :2")
		g := r.gates[0]
		g.set(func() { g.mute = true })
		worker.send("BLPOP q 0")
		require.Eventually(r.t, func() bool { return admin.do("LLEN q") == ":1\r\n" }, time.Minute, time.Millisecond)
		r.FillCold()
		g.set(func() { g.mute = false })
		require.NoError(r.t, worker.conn.Close())
		r.await("the refund", func(s status) bool { return s.Refunds == 1 })

		r.RotValue(0, "k2")
		a := r.connect()
		a.check("LPOP q", "$5 first")
		r.loseReplies(a, "INCR n; GET k1; GET k2; INCR n", nothing)
		a.expect(4, ":2 $1004 "+inproc.ColdValue("k1")+" $1004 "+inproc.ColdValue("k2")+" :3")
	}, inproc.Spilling)
}

func TestNoRefusalDeniesAnExecutedWrite(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*", "+OK")
		a := r.connect()
		a.check("AUTH app secret; SETRANGE large 1000000 x", "+OK :1000001")
		r.loseReplies(a, "INCR n; MULTI; INCR n; EXEC", func() { admin.check("CONFIG SET maxmemory 1000; ACL SETUSER app -incr", "+OK +OK") })
		a.expect(4, ":1 +OK +QUEUED *1 :2")

		r.loseReplies(a, "SET refused 1; INCR refused; DEL large", func() { admin.check("CONFIG SET maxmemory 0; ACL SETUSER app +incr", "+OK +OK") })
		require.Regexp(r.t, "^-OOM .*\r\n-ERR this command was not executed.*\r\n:1\r\n$", a.read(3), "neither may run behind the later write")
		a.check("EXISTS refused", ":0")
	})
}

func TestTheDropOfAnIndexGetsItsFinalReply(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check(`FT.CREATE i SCHEMA f TAG; EVAL "for i = 1, 20000 do redis.call('HSET', i, 'f', i) end" 0`, "+OK $-1")
		a := r.connect()
		a.check("INCR n", ":1")
		r.loseReplies(a, "FT.DROPINDEX i DD; DBSIZE", nothing)
		a.expect(2, "+OK :1")
	})
}

func TestARefusedMultiLetsNothingRunTwice(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all -multi ~*", "+OK")
		a := r.connect()
		a.check("AUTH app secret; INCR n", "+OK :1")
		r.loseReplies(a, "MULTI; INCR n; EXEC", nothing)
		require.Regexp(r.t, "^-NOPERM .*\r\n:2\r\n-ERR EXEC without MULTI\r\n$", a.read(3))
	})
}

func TestAWatchedTransactionAbortsUnlessItHasRun(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a := r.connect()
		a.check("WATCH n; MULTI; INCR n", "+OK +OK +QUEUED")
		r.gates[0].cutNow()
		admin.check("SET n 10", "+OK")
		a.check("EXEC; MULTI; INCR n; EXEC", "*-1 +OK +QUEUED *1 :11")

		a.check("WATCH n", "+OK")
		r.loseReplies(a, "MULTI; INCR n; EXEC", nothing)
		a.expect(3, "+OK +QUEUED *1 :12")

		a.check("WATCH n", "+OK")
		r.gates[0].cutNow()
		a.check("UNWATCH; WATCH n; MULTI; INCR n; EXEC", "+OK +OK +OK +QUEUED *1 :13")
	})
}

func TestAWorkerKeepsItsPlaceAndItsJob(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		first, second, reader := r.connect(), dial(r.t, r.Addrs[0]), r.connect()
		first.send("BRPOP q 0")
		r.awaitBlocked(1)
		second.send("BRPOP q 0")
		reader.send("XREAD BLOCK 0 STREAMS s $")
		r.awaitBlocked(3)
		time.Sleep(100 * time.Millisecond)
		g := r.gates[0]
		g.set(func() { g.frozen = true })
		g.cutNow() // the old waits go on at the member
		admin.check("XADD s 1 f v", "$3 1-0")
		g.set(func() { g.frozen = false })
		reader.expect(1, "*1 *2 $1 s *1 *2 $3 1-0 *2 $1 f $1 v")
		r.awaitBlocked(3)
		admin.check("LPUSH q a", ":1")
		first.expect(1, "*2 $1 q $1 a")
		admin.check("LPUSH q b", ":1")
		second.expect(1, "*2 $1 q $1 b")

		r.loseReplies(first, "BRPOP q 0", func() { admin.check("LPUSH q c", ":1") })
		first.expect(1, "*2 $1 q $1 c")
		g.deliverLate()
		admin.check("LLEN q", ":0")
	})
}

func TestAWaitKeepsItsDeadline(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		a, start := r.connect(), time.Now()
		a.send("BLPOP q 3")
		time.Sleep(2 * time.Second)
		r.gates[0].cutNow()
		a.expect(1, "*-1")
		require.InDelta(r.t, 3, time.Since(start).Seconds(), 0.3)

		id := strings.Trim(a.do("CLIENT ID"), ":\r\n")
		r.gates[0].deliverLate()
		a.send("BLPOP q 0")
		r.awaitBlocked(1)
		admin.check("CLIENT UNBLOCK "+id, ":1")
		a.expect(1, "*-1")
	})
}

func TestTheJobOfAWorkerThatLeavesReturns(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a, g := r.connect(), r.gates[0]
		a.check("SELECT 2", "+OK")
		a.send("BLPOP q 0")
		r.awaitBlocked(1)
		g.set(func() { g.mute = true })
		admin.check("SELECT 2; RPUSH q a b; PING", "+OK :2 +PONG")
		require.Eventually(r.t, func() bool { return admin.do("LLEN q") == ":1\r\n" }, time.Minute, time.Millisecond)
		time.Sleep(100 * time.Millisecond)
		g.set(func() { g.mute = false })
		require.NoError(r.t, a.conn.Close())
		r.await("the refund", func(s status) bool { return s.Refunds == 1 && s.Sessions == 0 })
		admin.check("LRANGE q 0 -1", "*2 $1 a $1 b")
	})
}

func TestASubscriberGoesOn(t *testing.T) {
	scenario(t, 3, func(r *rig, _ *app) {
		a := r.connect()
		a.send("SUBSCRIBE c; PSUBSCRIBE p*")
		a.expect(2, "*3 $9 subscribe $1 c :1 *3 $10 psubscribe $2 p* :2")
		r.Stop(0)
		r.await("the move", func(s status) bool { return s.Resumed == 1 })
		r.connect().check("PUBLISH c m; PUBLISH px m", ":1 :1")
		a.expect(2, "*3 $7 message $1 c $1 m *4 $8 pmessage $2 p* $2 px $1 m")
	})
}

func TestWhatCannotMoveFailsSafe(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		tracking, target, monitor := r.connect(), r.connect(), r.connect()
		tracking.do("HELLO 3")
		tracking.check("CLIENT TRACKING ON BCAST; GET k", "+OK _")
		target.check("SUBSCRIBE __redis__:invalidate", "*3 $9 subscribe $20 __redis__:invalidate :1")
		admin.check("SET k v", "+OK")
		tracking.expect(1, ">2 $10 invalidate *1 $1 k")
		monitor.check("MONITOR", "+OK")
		r.gates[0].cutNow()
		for _, a := range []*app{tracking, target, monitor} {
			require.Contains(r.t, a.read(99), "EOF")
		}

		a := r.connect()
		a.check("PING", "+PONG")
		r.loseReplies(a, "PUBLISH c m; PING", nothing)
		a.expect(2, ":0 +PONG")
		r.loseReplies(a, "CONFIG RESETSTAT; INCR n", nothing)
		require.Regexp(r.t, "^-UNKNOWNRESULT .*\r\n-ERR the command was not executed.*\r\nEOF$", a.read(3))

		web := r.connect()
		_, err := io.WriteString(web.conn, "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nINCR n\r\n")
		require.NoError(r.t, err)
		require.Regexp(r.t, "^-ERR .* not HTTP.*\r\nEOF$", web.read(2))
		admin.check("GET n", "$-1")
	})
}

func TestAnOperatorStillEndsAConnection(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*", "+OK")
		idle, blocked, deleted := r.connect(), r.connect(), r.connect()
		deleted.check("AUTH app secret", "+OK")
		admin.check("ACL DELUSER app", ":1")
		deleted.expect(1, "EOF")
		idle.check("PING", "+PONG")
		blocked.send("BLPOP q 0")
		r.awaitBlocked(1)
		admin.do("CLIENT KILL TYPE normal")
		idle.expect(1, "EOF")
		blocked.expect(1, "EOF")
		require.Zero(r.t, r.proxy.status().moves)
	})
}

func TestTheProxyHasOnlyTheRightsOfTheLogin(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +incr ~n; ACL SETUSER default resetpass >other", "+OK +OK")
		a, stranger := r.connect(), r.connect()
		require.Contains(r.t, stranger.do("INCR n"), "-NOAUTH")
		a.check("AUTH app secret; INCR n", "+OK :1")
		require.Contains(r.t, stranger.do("INCR n"), "-NOAUTH")
		require.Contains(r.t, a.do("GET n"), "-NOPERM")
		r.loseReplies(a, "INCR n", nothing)
		a.expect(1, ":2")
		r.loseReplies(a, "INCR n", func() { admin.check("ACL SETUSER app resetpass >new", "+OK") })
		require.Regexp(r.t, "^-UNKNOWNRESULT .*WRONGPASS.*\r\nEOF$", a.read(2))
	})
}

func TestASilentMemberIsAPause(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		a, g := r.connect(), r.gates[0]
		a.check("INCR n", ":1")
		start := time.Now()
		g.set(func() { g.frozen = true })
		a.check("INCR n; GET n; INCR n", ":2 $1 2 :3")
		require.True(r.t, bubble.Real || time.Since(start) < 1500*time.Millisecond, time.Since(start))
		g.set(func() { g.frozen = false })
		time.Sleep(time.Second)
		admin.check("GET n", "$1 3")
	})
}

func TestAGroupThatStaysDownGivesErrors(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, _ *app) {
		sent, unsent, idle := r.connect(), r.connect(), r.connect()
		sent.check("INCR n", ":1")
		idle.check("SELECT 1; INCR n", "+OK :1")
		g := r.gates[0]
		g.set(func() { g.mute = true })
		sent.send("INCR n")
		time.Sleep(300 * time.Millisecond)
		for i := range 3 {
			r.Stop(2 - i)
		}
		g.cutNow()
		start := time.Now()
		unsent.send("SELECT 1; INCR n")
		require.Regexp(r.t, "^-UNKNOWNRESULT .*\r\nEOF$", sent.read(2))
		require.Regexp(r.t, "^(-CLUSTERDOWN the command was not executed: .* for 30s .*\r\n){2}EOF$", unsent.read(3))
		require.InDelta(r.t, proxy.DefaultPatience.Seconds(), time.Since(start).Seconds(), 1)
		require.Contains(r.t, r.log.String(), "no member is ready")
		require.Equal(r.t, http.StatusServiceUnavailable, get(r, "/readyz").Code)
		require.Equal(r.t, http.StatusOK, get(r, "/livez").Code)
		for i := range 3 {
			r.Run(i)
		}
		idle.check("INCR n", ":2")
		r.await("the revocation", func(s status) bool { return s.Settling == 0 && s.Sessions == 0 && s.ready })
		require.Equal(r.t, http.StatusOK, get(r, "/readyz").Code)
		require.Contains(r.t, get(r, "/metrics").Body.String(), "\ndiskv_proxy_unknown_results_total 1\n")
	})
}

func get(r *rig, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r.proxy.Handler().ServeHTTP(w, httptest.NewRequestWithContext(r.t.Context(), http.MethodGet, path, nil))
	return w
}

func TestAConnectionOutlivesAllMembers(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*", "+OK")
		a := r.connect()
		a.check("AUTH app secret; MULTI; INCR n", "+OK +OK +QUEUED")
		g := r.gates[0]
		g.set(func() { g.frozen = true }) // the proxy notices the new members late
		r.Join()
		r.Join()
		time.AfterFunc(time.Second, func() { g.set(func() { g.frozen = false }) })
		require.Eventually(r.t, func() bool { return dial(r.t, r.Addrs[1]).do("DISKV.MEMBERS REMOVE 0")[0] != '-' }, time.Minute, time.Millisecond)
		_ = r.AwaitEnd(0)
		r.AwaitMembers(func(m *paxos.Membership) bool { return !m.Voters.Has(0) })
		a.check("EXEC; ACL WHOAMI", "*1 :1 $3 app")
	}, inproc.Joinable)
}

func TestAnotherClusterEndsAllConnections(t *testing.T) {
	scenario(t, 1, func(r *rig, _ *app) {
		a := r.connect()
		a.check("INCR n", ":1")
		r.Stop(0)
		a.send("INCR n")
		r.Options[0].Dir = r.t.TempDir()
		r.Run(0)
		require.Regexp(r.t, "^-[A-Z]+ .*another cluster.*\r\nEOF$", a.read(2))
		r.connect().check("INCR n", ":1")
		r.await("the warning", func(status) bool { return strings.Contains(r.log.String(), "former_cluster_id") })
	})
}

func TestAShardedClusterIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		for _, g := range []*inproc.Group{masters, inproc.StartSharded(t, masters, 1, 1)} {
			require.ErrorIs(t, <-rigFor(t, g, Options{}).ended, proxy.ErrSharded)
		}
	})
}

func TestTheLinksHaveTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(dir))
		g := inproc.Start(t, 1, func(o *server.Options) { o.TLS, o.TLSAuthClients = certs.In(dir, "member"), true })
		source, err := certs.In(dir, "client").Follow(slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		r := rigFor(t, g, Options{TLS: source})
		a, value := r.connect(), strings.Repeat("x", 100_000)
		a.check("SET k "+value+"; GET k", "+OK $100000 "+value)
		if !bubble.Real {
			a.check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
			time.Sleep(6 * time.Second)
			require.NotContains(t, r.log.String(), "passed no bytes", "both sides count the same bytes")
		}

		plain := rigFor(t, g, Options{Patience: time.Second}).connect()
		require.Regexp(t, "^-CLUSTERDOWN .*127.0.0.1", plain.do("PING"))
	})
}

// A follower without --forward serves no client itself, so it sends the operations of a relay on to the leader.
func TestAMemberThatForwardsKeepsTheNumbers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		leader := g.Leader()
		r := rigFor(t, &inproc.Group{Addrs: []string{g.Addrs[(leader+1)%3]}}, Options{})
		a, admin := r.connect(), dial(t, g.Addrs[leader])
		a.check("INCR n", ":1")
		r.loseReplies(a, "INCR n; GET n; MULTI; INCR n; EXEC", nothing)
		a.expect(5, ":2 $1 2 +OK +QUEUED *1 :3")
		r.loseReplies(a, "BLPOP q 0", func() { admin.check("RPUSH q a b", ":2") })
		a.expect(1, "*2 $1 q $1 a")
		r.gates[0].deliverLate()
		a.check("LRANGE q 0 -1", "*1 $1 b")
	})
}

func TestAStoppingProxyFinishesItsCommands(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		writer, idle, worker, open := r.connect(), r.connect(), r.connect(), r.connect()
		idle.check("INCR n", ":1")
		open.check("MULTI", "+OK")
		worker.send("BLPOP q 0")
		r.awaitBlocked(1)
		writer.check("PING", "+PONG")
		r.loseReplies(writer, "INCR n", func() {
			r.stop()
			idle.expect(1, "EOF")
			worker.expect(1, "EOF")
		})
		writer.expect(2, ":2 EOF")
		open.check("INCR n; EXEC", "+QUEUED *1 :3")
		require.NoError(r.t, <-r.ended)
		require.NotContains(r.t, r.log.String(), "--shutdown-timeout")
		admin.check("RPUSH q a; LLEN q", ":1 :1")
	})
}

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit, value = 1 << 20, 3 << 20
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: limit, MaxClients: 3})
		a, deaf, other := r.connect(), r.connect(), r.connect()
		r.connect().expect(2, "-ERR max number of clients reached EOF")
		large := strings.Repeat("x", value)
		a.check("SET large "+large+"; SET part "+large[:100_000], "+OK +OK")
		deaf.send(strings.Repeat("GET part;", 300) + "PING")
		var most int64
		r.await("the eviction", func(s status) bool {
			most = max(most, s.Buffers)
			other.check("PING", "+PONG")
			return s.Evicted == 1
		})
		require.Less(t, most, int64(2*limit))
		require.Equal(t, fmt.Sprintf("$%d\r\n%s\r\n", value, large), a.do("GET large"), "one reply may exceed the limit")
	})
}

func TestManyWritersShareTheSessions(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		var apps []*app
		for range 5 {
			a := r.connect()
			a.send(strings.Repeat("INCR n;", 1500) + "PING")
			apps = append(apps, a)
		}
		for _, a := range apps {
			require.True(r.t, strings.HasSuffix(a.read(1501), "+PONG\r\n"))
		}
		admin.check("GET n", "$4 7500")
		require.LessOrEqual(r.t, admin.number("INFO everything", "sessions"), 1024)
	})
}

func TestAWriteThatItsClientGivesUpInAPauseNeverRuns(t *testing.T) {
	virtual(t)
	for _, mode := range []string{"WRITE", "ALL"} {
		t.Run(mode, func(t *testing.T) {
			scenario(t, 3, func(r *rig, admin *app) {
				a := r.connect()
				a.check("INCR n", ":1")
				admin.check("CLIENT PAUSE 3000 "+mode, "+OK")
				a.send("MULTI; INCR n; EXEC")
				time.Sleep(time.Second)
				require.NoError(r.t, a.conn.Close())
				r.connect().check("INCR n", ":2")
				time.Sleep(time.Second)
				admin.check("INCR n", ":3")
			})
		})
	}
}
