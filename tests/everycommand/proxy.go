package everycommand

import (
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/respconn"
)

// A proxy decides by itself which commands share a round, and which may wait. A wrong guess about one command shows only in its reply,
// or in an fsync. So each command of the table runs at a member and through a proxy, on a connection of its own.

// halfClosed is like betweenWrites, but the client closes its sending side behind the commands.
const halfClosed way = "from a client that closes its sending side"

// notCompared are the commands that stop or reconfigure a server, or that only servers and tools send.
var notCompared = slices.Concat(protocols, []string{
	"shutdown", "failover", "sentinel", "debug", "client kill", "client pause", "acl setuser", "acl deluser", "monitor", "pfselftest",
})

// ofTheServer are the commands that describe their server or their connection. Only the kind of their replies must be equal.
var ofTheServer = []string{
	"info", "role", "hello", "time", "lastsave", "lolwut", "latency", "slowlog", "commandlog", "memory stats", "memory doctor", "memory malloc-stats",
	"client id", "client info", "client list", "acl genpass", "acl log", "function stats", "ft.info", "ft.profile", "ft.cursor",
}

// splitPipeline are the commands that cost a further slot between two writes, because they name no key, and so cannot be logged.
// docs/connecting.md lists the exceptions.
var splitPipeline = []string{"dbsize", "keys", "json.debug help", "xgroup help", "xinfo help"}

// ProxyRig compares a member that has default settings with a proxy.
type ProxyRig struct {
	Rig
	direct, proxy string
}

// NewProxyRig takes the addresses of such a member, of a proxy, of that proxy's member, and of a target for MIGRATE.
func NewProxyRig(tb testing.TB, direct, proxy, behind, target string) *ProxyRig {
	tb.Helper()
	r := &ProxyRig{direct: direct, proxy: proxy}
	r.Rig = Rig{t: tb, reference: connect(tb, []string{direct}), subject: connect(tb, []string{behind}), target: dial(tb, target)}
	r.prepareValues(target)
	r.commands = slices.DeleteFunc(readTable(r.reference.members[0]), func(c *command) bool {
		return listed(notCompared, c) || strings.HasPrefix(c.name, "diskv.")
	})
	return r
}

// Compare runs the plain call of each command, and each call that may wait, in all ways.
func (r *ProxyRig) Compare() {
	for _, c := range r.commands {
		for i, words := range callsOf(c) {
			if i > 0 && !slices.ContainsFunc(words, isTimeout) {
				continue
			}
			keys := r.suitingKeys(c, words)
			for _, w := range []way{alone, betweenWrites, inTransaction, halfClosed} {
				r.compareCase(&testCase{command: c, call: words, keys: keys, way: w, place: atLeader})
			}
		}
	}
}

// suitingKeys returns keys of the first kind on which a call finds something, or else missing ones.
func (r *ProxyRig) suitingKeys(c *command, words call) []key {
	if len(words.keys()) == 0 {
		return nil
	}
	for _, k := range kinds {
		if k == missing || k.variant && !k.inMemory {
			continue
		}
		trial := &testCase{command: c, call: words, keys: new(keyMaker).keysFor(uniform(words, k))}
		r.build(r.reference, newScene(trial))
		member := r.reference.members[0]
		if reply := member.pipeline(r.fill(member, trial.words()))[0]; reply.Err() == nil && reply.Kind != resp.KindNull {
			return trial.keys
		}
	}
	return new(keyMaker).keysFor(uniform(words, missing))
}

func (r *ProxyRig) compareCase(c *testCase) {
	const tries = 3 // a receipt of the proxy may take a slot at any time
	r.Cases++
	for try := 1; ; try++ {
		begun := time.Now()
		want, wantSlots := r.playAt(r.reference, r.direct, c)
		got, slots := r.playAt(r.subject, r.proxy, c)
		same := comparison{command: c.command, elapsed: time.Since(begun)}.allEqual(want, got)
		if listed(ofTheServer, c.command) {
			same = slices.EqualFunc(want, got, func(a, b resp.Value) bool { return a.Kind == b.Kind })
		}
		if listed(splitPipeline, c.command) {
			wantSlots++
		}
		switch {
		case !same:
			r.t.Errorf("%v:\nmember %.500s\nproxy  %.500s", c, show(want...), show(got...))
		case slots > wantSlots && try < tries:
			continue
		case slots > wantSlots:
			r.t.Errorf("%v takes %d slots through the proxy, and at most %d are right", c, slots, wantSlots)
		}
		return
	}
}

// playAt builds the scene of a case, and runs the case at an address. It returns all replies until the end of the connection.
func (r *ProxyRig) playAt(at *side, address string, c *testCase) (replies []resp.Value, slots int) {
	member := at.members[0]
	r.build(at, r.sceneOf(c))
	r.target.must("FLUSHALL")
	words := r.fill(member, c.words())
	calls := []call{{"SET", "before", "1"}, words, {"SET", "after", "1"}}
	if c.way == alone || c.way == inTransaction {
		calls = c.wrap(words)
	}
	if c.way != halfClosed {
		calls = append(calls, call{"QUIT"})
	}
	conn, err := respconn.Dial(r.t.Context(), address, patience, nil)
	require.NoError(r.t, err)
	defer conn.Close()
	require.NoError(r.t, conn.SetDeadline(time.Now().Add(patience)))
	before := member.lastSlot()
	var lines [][]string
	for _, words := range calls {
		lines = append(lines, words)
	}
	require.NoError(r.t, respconn.Send(conn, lines...))
	if c.way == halfClosed {
		require.NoError(r.t, conn.(interface{ CloseWrite() error }).CloseWrite())
	}
	for in := resp.NewReplyReader(conn, resp.ReplyOptions{}); ; {
		reply, err := in.ReadReply()
		if errors.Is(err, io.EOF) {
			return replies, member.lastSlot() - before
		}
		require.NoError(r.t, err, "%v at %s, after %s", c, address, show(replies...))
		replies = append(replies, reply)
	}
}

// sceneOf gives a command that opens no key a small scene.
func (*ProxyRig) sceneOf(c *testCase) *scene {
	if exempt(c.command) {
		return &scene{command: c.command}
	}
	return newScene(c)
}

func (c *client) lastSlot() int {
	slot, err := strconv.Atoi(resp.InfoFields(c.must("INFO", "replication").Str)["master_repl_offset"])
	require.NoError(c.t, err)
	return slot
}
