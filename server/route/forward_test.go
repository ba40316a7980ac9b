package route

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// fakeLeader returns the address of a member that passes the name of each forwarded
// command to execute. It holds replies back while more commands have arrived. An empty
// reply breaks the connection.
func fakeLeader(t *testing.T, execute func(name string) (reply string)) string {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	var mu sync.Mutex
	answer := func(args [][]byte) string {
		mu.Lock()
		defer mu.Unlock()
		if mark := string(args[0]); mark == Fresh || mark == First {
			args = args[1:]
		}
		switch name := strings.ToUpper(string(args[0])); name {
		case "HELLO", "DISKV.FORWARDED", "DISKV.SESSION":
			return fmt.Sprintf("+%s\r\n", kv.NewSessionID(0, 1))
		case "DISKV.ONCE":
			return execute(strings.ToUpper(string(args[4])))
		default:
			return execute(name)
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer func() { _ = conn.Close() }()
				held := &heldReplies{conn: conn}
				in := resp.NewCommandReader(held, resp.Options{})
				for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
					reply := answer(args)
					if reply == "" {
						return
					}
					held.replies.WriteString(reply)
				}
			}()
		}
	}()
	return l.Addr().String()
}

// heldReplies sends its replies before it waits for more commands.
type heldReplies struct {
	conn    net.Conn
	replies bytes.Buffer
}

func (h *heldReplies) Read(b []byte) (int, error) {
	if _, err := h.replies.WriteTo(h.conn); err != nil {
		return 0, err
	}
	return h.conn.Read(b)
}

// forwardTo forwards a pipeline as a follower of leader, and returns the replies.
func forwardTo(t *testing.T, leader string, lines ...string) (replies []string) {
	t.Helper()
	rt := &Router{
		node: &node.Node{}, opts: &config.Options{Replica: replica.Options{RequestTimeout: time.Minute}},
		sessions: newOnceSessions(), forwardLinks: newForwardLinks(LinkPrefix),
	}
	defer rt.forwardLinks.close()
	rt.view.Store(&View{following: true, LeaderAddr: leader})
	commands := make([]*kv.Prepared, len(lines))
	for i, line := range lines {
		p, refusal := kv.Prepare(bytes.Fields([]byte(line)))
		require.Empty(t, refusal)
		commands[i] = &p
	}
	rt.Forward(commands, func(_ int, v resp.Value) { replies = append(replies, string(v.Str)) })
	return replies
}

func TestRepeatedReadSeesNoLaterWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		value := "+old\r\n"
		leader := fakeLeader(t, func(name string) string {
			switch {
			case name == "GET":
				return value
			case value == "+old\r\n":
				value = "+new\r\n"
				return ""
			default:
				return "+OK\r\n"
			}
		})
		require.Equal(t, []string{"old", "OK"}, forwardTo(t, leader, "GET k", "SET k new"))
	})
}

// The follower does not know yet that the shard has left its group.
func TestCommandWithoutKeysStaysInItsGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		other := fakeLeader(t, func(string) string { return "+other\r\n" })
		own := fakeLeader(t, func(name string) string {
			if name == "SET" {
				return "-MOVED 0 " + other + "\r\n"
			}
			return "+own\r\n"
		})
		require.Equal(t, []string{"other", "own"}, forwardTo(t, own, "SET k v", "FLUSHALL"))
	})
}

func TestRefusedWriteDoesNotFollowALaterOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const ok, expired, limit, lost = "+OK\r\n", "-SESSIONEXPIRED x\r\n", "-SESSIONLIMIT x\r\n", ""
		for first, script := range map[string]map[string][]string{
			"ERR this command was not executed": {"SET": {expired, ok}, "DEL": {ok}},
			"UNKNOWNRESULT":                     {"SET": {lost, limit, ok}, "DEL": {ok}},
			"OK":                                {"SET": {expired, ok}, "DEL": {expired, expired, ok}},
		} {
			leader := fakeLeader(t, func(name string) string {
				replies := script[name]
				script[name] = replies[min(1, len(replies)-1):]
				return replies[0]
			})
			replies := forwardTo(t, leader, "SET k v", "DEL k")
			require.Regexp(t, "^"+first, replies[0])
			require.Equal(t, "OK", replies[1])
		}
	})
}

func TestARefusalBeforeTheLogHidesNoEarlierCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lost, refused = "", "-NOREPLICAS x\r\n"
		for want, script := range map[string][]string{"NOREPLICAS": {refused}, "UNKNOWNRESULT": {lost, refused}} {
			leader := fakeLeader(t, func(string) string {
				reply := script[0]
				script = script[1:]
				return reply
			})
			require.Regexp(t, "^"+want, forwardTo(t, leader, "INCR n")[0])
		}
	})
}

func TestLinkThatIsOutOfStepIsDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, stray := range []string{">2\r\n+invalidate\r\n_\r\n", "+stray\r\n"} {
			leader := fakeLeader(t, func(name string) string {
				reply := stray + "+" + name + "\r\n"
				stray = ""
				return reply
			})
			require.Equal(t, []string{"GET", "TTL"}, forwardTo(t, leader, "GET k", "TTL k"))
		}
	})
}

func TestOnlyTheOnlyCopyOfAWriteIsMarked(t *testing.T) {
	command := func(line string, session *onceSession, unsure bool) forwardedCommand {
		p, refusal := kv.Prepare(bytes.Fields([]byte(line)))
		require.Nil(t, refusal)
		return forwardedCommand{Prepared: &p, session: session, unsure: unsure}
	}
	marks := func(cmds ...forwardedCommand) (all []string) {
		last := lastFresh(cmds)
		for i := range cmds {
			all = append(all, cmds[i].markAt(i, last))
		}
		return all
	}
	own := new(onceSession)
	script, write, read := command("EVAL return 0", own, false), command("SET k v", own, false), command("GET k", nil, false)
	repeated, ofClient := command("SET k v", own, true), command("EVAL return 0", nil, false)
	require.Equal(t, []string{Fresh}, marks(script))
	require.Equal(t, []string{Fresh}, marks(write))
	require.Equal(t, []string{First, "", "", Fresh, ""}, marks(script, repeated, ofClient, write, read))
	for _, last := range []forwardedCommand{repeated, ofClient} {
		require.Equal(t, []string{""}, marks(last))
		require.Equal(t, []string{"", ""}, marks(write, last))
	}
}
