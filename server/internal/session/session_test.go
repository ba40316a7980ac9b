package session

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/sys/loglimit"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/config"
	"diskv/server/internal/auth"
	"diskv/server/internal/clientlist"
	"diskv/server/internal/command"
	"diskv/server/internal/limits"
	"diskv/server/internal/mempool"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/node"
	"diskv/server/route"
)

// world is the member and the connection of a session. Its other methods must not be called.
type world struct {
	Conn
	Users
	Node
	roster *auth.Roster
	spool  spool
	hungUp bool
	log    strings.Builder
}

func (w *world) Roster() *auth.Roster                   { return w.roster }
func (w *world) ForClient(<-chan struct{}) *auth.Roster { return w.roster }
func (w *world) Confirm(<-chan struct{}) bool           { return true }
func (w *world) Sync()                                  {}
func (w *world) Uptime() time.Duration                  { return time.Second }
func (w *world) Shared() *node.Shared                   { return &node.Shared{Databases: 16} }
func (w *world) View() *route.View {
	return &route.View{Members: &paxos.Membership{Voters: paxos.Only(0)}, Level: release.Current, Service: paxos.ServiceSharded}
}
func (w *world) Number() uint64                { return 1 }
func (w *world) Addr() string                  { return "socket:0" }
func (w *world) RemoteAddr() net.Addr          { return &net.UnixAddr{} }
func (w *world) Describe(*clientlist.Info)     {}
func (w *world) LeaveLobby()                   {}
func (w *world) SetLoggedIn(bool)              {}
func (w *world) BeforeWait() <-chan struct{}   { return nil }
func (w *world) OpenSpool() io.ReadWriteCloser { return &w.spool }
func (w *world) HangUp()                       { w.hungUp = true }

var testTable = command.NewTable(kv.Commands(), command.Exec)

func (w *world) setUser(t *testing.T, name, rules string) {
	t.Helper()
	users, refusal := w.roster.Set(name, strings.Fields(rules), testTable.Catalog)
	require.Empty(t, refusal)
	w.roster = &auth.Roster{Users: users, Loaded: true}
}

// open returns a session at a member that needs a login. The user ada may read the keys that begin with a.
func open(t *testing.T) (*Session, *world) {
	t.Helper()
	o := &config.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0", Group: 1, MaxMemoryBytes: 1 << 30}
	require.NoError(t, o.Complete())
	w, values := &world{roster: &auth.Roster{Users: acl.New()}}, settings.New()
	w.setUser(t, acl.Default, "off")
	w.setUser(t, "ada", "on >sesame ~a* +get")
	realm := NewRealm(Env{
		Options: o, Settings: values, Users: w, Node: w, Router: w, Denials: auth.NewLog(&values.Denials, &new(stats.Traffic).Denied),
		Limits: limits.New(o, 32<<20), // two queued commands
		Memory: mempool.New(128<<20, 0),
		Warn:   loglimit.New(slog.New(slog.NewTextHandler(&w.log, nil))).Warn,
	})
	return realm.Open(w, Port{Table: testTable}, false), w
}

func parse(line string) *command.Command {
	cmd := new(command.Command)
	cmd.Resolved, cmd.Refusal = testTable.Resolve(bytes.Fields([]byte(line)))
	cmd.Request.Prepared, _ = kv.Prepare(cmd.Args)
	return cmd
}

// refusalOf also checks that the quick check never admits more than the full one.
func refusalOf(t *testing.T, s *Session, line string) string {
	t.Helper()
	cmd := parse(line)
	quick := s.Permits(cmd)
	s.Authorize(cmd)
	require.False(t, quick && cmd.Refusal != "", line)
	return cmd.Refusal
}

func TestRightsFollowTheLoginAndTheRoster(t *testing.T) {
	s, w := open(t)
	require.Equal(t, errNoAuth, refusalOf(t, s, "GET a"))
	require.Equal(t, errWrongUser, s.LogIn(nil, command.Args("ada", "guess")))
	require.Empty(t, s.LogIn(nil, command.Args("ada", "sesame")))
	require.True(t, s.Permits(parse("GET a")))
	require.Contains(t, refusalOf(t, s, "GET b"), "NOPERM")

	w.setUser(t, "ada", "resetkeys ~b*")
	require.Contains(t, refusalOf(t, s, "GET a"), "NOPERM")
	require.Empty(t, refusalOf(t, s, "GET b"))
	s.Reset()
	require.Equal(t, errNoAuth, refusalOf(t, s, "GET b"))
}

func TestDeletedUserIsExpelled(t *testing.T) {
	s, w := open(t)
	require.Empty(t, s.LogIn(nil, command.Args("ada", "sesame")))
	s.CloseIfRevoked()
	require.False(t, w.hungUp)
	w.roster = &auth.Roster{Users: acl.New(), Loaded: true}
	require.Equal(t, errNoAuth, refusalOf(t, s, "GET a"))
	require.True(t, s.Expelled())
	s.CloseIfRevoked()
	require.True(t, w.hungUp)
}

func TestTransactionKeepsToOneShardAndToItsLimit(t *testing.T) {
	s, _ := open(t)
	require.Empty(t, s.Watch(command.Args("{a}1"), []byte("token")))
	keys, _ := s.Unwatched(command.Args("{a}1", "{a}2", "{a}2"))
	require.Equal(t, command.Args("{a}2"), keys)
	_, refusal := s.Unwatched(command.Args("b"))
	require.Equal(t, command.ErrCrossSlot, refusal)

	s.BeginTransaction()
	require.False(t, s.Queues(parse("EXEC")))
	require.Empty(t, s.Enqueue(parse("GET a"), 0))
	require.Empty(t, s.Enqueue(parse("GET a"), 0))
	require.Contains(t, s.Enqueue(parse("GET a"), 0), "2 commands at most")
	require.Equal(t, 2, s.Info().Queued)
	require.Contains(t, s.Abort(parse("EXEC now")), verdict.Discarded)
	require.Zero(t, s.Tx.Memory())
}

func TestFailedLoginsReachTheLogAtABoundedRate(t *testing.T) {
	s, w := open(t)
	require.Equal(t, errWrongUser, s.LogIn(nil, command.Args("sesame", "ada")))
	for range 1000 {
		require.Equal(t, errWrongUser, s.LogIn(nil, command.Args("ada", "guess")))
	}
	require.Contains(t, w.log.String(), "user=ada client=socket:0")
	require.NotRegexp(t, "sesame|guess", w.log.String())
	require.Less(t, strings.Count(w.log.String(), "a login has failed"), 20)
}
