package pipeline

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/dispatch"
	"diskv/server/internal/auth"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/limits"
	"diskv/server/internal/movewait"
	"diskv/server/internal/oncall"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/reserve"
	"diskv/server/internal/session"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/internal/tracer"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
	"diskv/tests/support/bubble"
)

// world is the member around one pipeline. It forwards, and the other member answers each command with its
// last argument. Methods that the world does not define must not be called.
type world struct {
	Node
	Router
	session.Users
	*Pipeline

	view    route.View
	roster  auth.Roster
	shared  node.Shared
	lowDisk bool
	batches []int // sizes of the forwarded ones
}

func (w *world) View() *route.View                      { return &w.view }
func (w *world) Await(p *kv.Prepared) route.Destination { return w.view.Locate(p) }
func (w *world) Roster() *auth.Roster                   { return &w.roster }
func (w *world) Shared() *node.Shared                   { return &w.shared }
func (w *world) Members() *paxos.Membership             { return nil }
func (w *world) Uptime() time.Duration                  { return time.Second }
func (w *world) TimeOf(time.Duration) time.Time         { return time.Now() }
func (w *world) LowDisk() (int, bool)                   { return 0, w.lowDisk }
func (w *world) MinFreeDisk() int64                     { return 0 }
func (w *world) FullMemory() bool                       { return false }
func (w *world) Clustered() bool                        { return false }
func (w *world) HidesCluster() bool                     { return false }
func (w *world) Databases() int                         { return 16 }
func (w *world) EndPushes()                             {}

func (w *world) AwaitFor(p *kv.Prepared, _ time.Duration) route.Destination { return w.view.Locate(p) }

func (w *world) AwaitElection() *route.View {
	w.view.Why = "after the election"
	return &w.view
}

func (w *world) ForwardPipelined(commands []*kv.Prepared, _ bool, _ *movewait.Budget, _ func(int, *route.LongReply), yield func(int, resp.Value)) {
	w.batches = append(w.batches, len(commands))
	for i, p := range commands {
		last := p.Command.Args[len(p.Command.Args)-1]
		if command.IsError(last) {
			yield(i, command.ErrorValue(string(last[1:])+" x"))
		} else {
			yield(i, resp.Value{Kind: resp.KindSimple, Str: last})
		}
	}
}

var testTable = command.NewTable(kv.Commands(), command.Exec, &kv.Spec{Name: "multi", Arity: 1}, &kv.Spec{Name: "ping", Arity: 1})

func (w *world) Run(spec *kv.Spec, _ [][]byte) {
	switch spec.Name {
	case "multi":
		w.session.BeginTransaction()
	case "exec":
		w.Exec(nil)
	default:
		w.replies.Raw([]byte("+PONG\r\n"))
	}
}

type stoppedClock struct{ conn.Loop }

func (stoppedClock) Uptime() time.Duration { return time.Second }

// noPeers is the link of a member without others.
type noPeers struct{}

func (noPeers) SendNote(uint8, []byte) {}
func (noPeers) Uptime() time.Duration  { return 0 }

func newWorld(t *testing.T) *world {
	t.Helper()
	o := &config.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0", Group: 1, MaxMemoryBytes: 1 << 30}
	require.NoError(t, o.Complete())
	w := &world{
		view:   route.View{Members: &paxos.Membership{Voters: paxos.Only(0)}, Forwards: true, Service: paxos.ServicePlain, Level: release.Floor},
		roster: auth.Roster{Users: acl.New(), Loaded: true}, shared: node.Shared{Databases: 16},
	}
	env := Env{
		HotKeys: new(oncall.HotKeys), Replicas: noReplicas{},
		Node: worldNode{w}, Router: w, Cluster: w, Options: o, Settings: settings.New(), Limits: limits.New(o, 1),
		Monitors: new(tracer.Monitors), Metrics: monitor.NewMetrics(testTable.Table, 0), Traffic: new(stats.Traffic), Latency: new(stats.Latency),
	}
	memory := reserve.New(o.MaxMemoryBytes, nil)
	pool, err := conn.NewPool(conn.Env{Memory: memory.Pool(), Loop: stoppedClock{}, Options: o, Settings: env.Settings, Traffic: env.Traffic, Unsent: new(atomic.Int64), Sockets: new(atomic.Int64)})
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	env.Pool = pool
	env.Subscribers = &pubsub.Counts{Directory: pubsub.NewDirectory(pubsub.NewBroker(o.MaxMemoryBytes, memory.Pool()), noPeers{})}
	env.Subscribers.Directory.Renew(0, 0)
	env.Dispatcher = dispatch.New(0)

	_, far := bubble.Connect(t)
	c := pool.NewConn(far, nil)
	t.Cleanup(c.Release)
	realm := session.NewRealm(session.Env{Options: o, Settings: env.Settings, Limits: env.Limits, Memory: memory.Pool(), Users: w, Node: w, Router: w})
	w.Pipeline = NewMember(env, memory).Open(c, realm.Open(c, session.Port{Table: testTable}, false))
	w.Attach(w)
	return w
}

// noReplicas is the replication stream of a group that has none.
type noReplicas struct{}

func (noReplicas) Add(kv.Publication) {}
func (noReplicas) Wanted() bool       { return false }

// worldNode tells the methods of the node from those of the pipeline.
type worldNode struct{ *world }

func (worldNode) Do(func(*replica.Replica)) error { return node.ErrStopped }
func (worldNode) Run(...node.Input) bool          { return false }

// send handles commands, and leaves the last batch open.
func (w *world) send(lines ...string) {
	for _, line := range lines {
		w.Take(bytes.Fields([]byte(line)), nil)
		w.Pipeline.Do()
	}
}

// received finishes the batch, and takes all replies.
func (w *world) received() string {
	w.Finish()
	defer w.out.Truncate(0)
	return strings.Join(strings.Fields(string(w.out.Since(0))), " ")
}

func TestRepliesKeepTheOrderOfTheirCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("SET k 1", "GET 2", "PING", "SET k 3", "SET k v WHAT", "GET 4")
		require.Equal(t, "+1 +2 +PONG +3 -ERR syntax error +4", w.received())
		require.Equal(t, []int{2, 1, 1}, w.batches, "a write waits for the reply to a read")
	})
}

func TestEarlyRepliesAreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("SET k 1")
		for range maxEarlyReplies + 1 {
			w.send("PING")
		}
		require.Equal(t, []int{1}, w.batches)
		require.Equal(t, "+1"+strings.Repeat(" +PONG", maxEarlyReplies+1), w.received())
	})
}

func TestNoForwardedWriteChangesTheKeyOfAFailedRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("HGET k -IOERR", "DEL other", "DEL k", "GET k", "HGET list -WRONGTYPE", "DEL list")
		require.Equal(t, "-IOERR x +other -"+verdict.Unread+" +k -WRONGTYPE x +list", w.received())
		require.False(t, w.AwaitMore(), "the client has fallen silent")
		w.send("DEL k")
		require.Equal(t, "+k", w.received())
	})
}

func TestNoWriteOvertakesARedirectOfItsSlot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("HGET k -MOVED", "DEL other", "DEL k", "GET k", "DEL {k}2")
		require.Equal(t, "-MOVED x +other -MOVED x +k -MOVED x", w.received())
		require.False(t, w.replies.stop.AwaitsSilence(), "a library that follows redirects may be back at once")
		require.False(t, w.AwaitMore())
		w.send("DEL k")
		require.Equal(t, "+k", w.received())
	})
}

func TestARedirectWaitsForAnElection(t *testing.T) {
	for _, lines := range [][]string{{"SET k v"}, {"GET k"}, {"MULTI", "SET k v"}} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.view.Forwards = false
			w.send(lines...)
			require.Contains(t, w.received(), "-CLUSTERDOWN after the election", lines)
		})
	}
}

func TestNoWriteFollowsAnInvitationToRetry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("SET k -TRYAGAIN", "PING")
		w.Finish()
		w.send("SET k 1", "GET 2")
		require.Equal(t, "-TRYAGAIN x +PONG -TRYAGAIN x +2", w.received())
		require.False(t, w.AwaitMore(), "the client has fallen silent")
		w.send("SET k 3")
		require.Equal(t, "+3", w.received())
	})
}

// endingNode takes a batch, and ends before it runs.
type endingNode struct{ worldNode }

func (endingNode) Run(...node.Input) bool { return true }

func (endingNode) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func TestABatchThatTheNodeHasMissedWasNotExecuted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.view.Leading = true
		w.member.Node = endingNode{worldNode{w}}
		w.send("SET k 1", "GET k", "SET k 2")
		refusal := " -CLUSTERDOWN the server is stopping; the command was not executed"
		require.Equal(t, strings.Repeat(refusal, 3)[1:], w.received())
	})
}

func TestPollerGivesUpAtEveryObstacle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		takes := func(line string, change func(*world)) bool {
			w := newWorld(t)
			w.view.Leading = true
			change(w)
			w.Take(bytes.Fields([]byte(line)), nil)
			taken := w.Try()
			require.Zero(t, w.out.Len())
			return taken
		}
		require.True(t, takes("SET k v", func(*world) {}))
		for _, line := range []string{"PING", "GET", "POST /", "BLPOP k 0", "PUBLISH c m", "DISKV.EVICT 1 0 k"} {
			require.False(t, takes(line, func(*world) {}), line)
		}
		for name, change := range map[string]func(*world){
			"pause":       func(w *world) { w.member.Pause(time.Hour, false, false) },
			"transaction": func(w *world) { w.session.BeginTransaction() },
			"monitor":     func(w *world) { w.member.Monitors.Set(nil, true) },
			"follower":    func(w *world) { w.view.Leading = false },
			"full disk":   func(w *world) { w.lowDisk = true },
			"stop":        func(w *world) { w.replies.stop.note([]byte("-TRYAGAIN later\r\n")) },
		} {
			require.False(t, takes("SET k v", change), name)
		}
	})
}

func TestOrdinaryCommandsAllocateNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, reply := newWorld(t), []byte("+OK\r\n")
		w.view.Leading = true
		for _, args := range [][][]byte{command.Args("GET", "k"), command.Args("SET", "k", "v")} {
			require.Zero(t, testing.AllocsPerRun(100, func() {
				w.Take(args, nil)
				w.Try()
				req := &w.executor.batch.usePart(1)[0]
				req.outcome, req.reply = replica.Done, reply
				w.TryFinish(time.Second)
				w.out.Truncate(0)
			}))
		}
	})
}

func TestNothingBeginsAfterAKill(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.send("SET k 1", "PING")
		w.conn.HangUp()
		w.send("PING", "BLPOP k 0", "SET k 2")
		require.Empty(t, w.received())
		require.Empty(t, w.batches)
	})
}

func TestOnlyALackOfMemoryDiscardsAForwardedTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for code, prefix := range map[string]string{"OOM": verdict.Discarded, "MOVED": "", "TRYAGAIN": "", "UNKNOWNRESULT": ""} {
			w := newWorld(t)
			w.send("MULTI", "SET k -"+code, "EXEC")
			require.Equal(t, "+QUEUED -"+prefix+code+" x", w.received())
		}
	})
}
