package compat

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// hangUp is the fault that closes a connection instead of a reply.
const hangUp = "a lost connection"

// spoiler stands before a server, and spoils the first increment of one key.
type spoiler struct {
	addr string

	mu         sync.Mutex
	key, fault string
	seen       map[string]int // number of increments, by key
}

// startSpoiler forwards connections to a server until the end of the test.
func startSpoiler(t *testing.T, server string) *spoiler {
	t.Helper()
	addrs, err := process.FreePorts(1)
	require.NoError(t, err)
	l, err := net.Listen("tcp", addrs[0])
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	s := &spoiler{addr: addrs[0]}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go s.forward(conn, server)
		}
	}()
	return s
}

// relayReplies puts the spoiler's port in place of the server's, so that cluster clients
// come back. All ports of tests have five digits.
func (s *spoiler) relayReplies(client, server net.Conn) {
	defer client.Close()
	_, hidden, _ := net.SplitHostPort(server.RemoteAddr().String())
	_, shown, _ := net.SplitHostPort(s.addr)
	for buffer := make([]byte, 1<<20); ; {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		_, _ = client.Write(bytes.ReplaceAll(buffer[:n], []byte(hidden), []byte(shown)))
	}
}

func (s *spoiler) forward(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer server.Close()
	var relaying sync.WaitGroup
	relaying.Go(func() { s.relayReplies(client, server) })
	for commands := resp.NewCommandReader(client, resp.Options{}); err == nil; {
		var args [][]byte
		if args, err = commands.ReadCommand(); err != nil {
			return
		}
		switch fault := s.faultOf(args); fault {
		case "":
			_, err = server.Write(resp.AppendCommand(nil, args...))
		case hangUp: // after the replies to earlier commands
			_ = server.(*net.TCPConn).CloseWrite()
			relaying.Wait()
			return
		default: // no earlier command waits for its reply
			_, err = client.Write(resp.AppendError(nil, fault+" the test spoils this command"))
		}
	}
}

func (s *spoiler) faultOf(args [][]byte) string {
	if !strings.HasPrefix(strings.ToUpper(string(args[0])), "INCR") {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := string(args[1])
	s.seen[key]++
	if key == s.key && s.seen[key] == 1 {
		return s.fault
	}
	return ""
}

// reaction spoils one INCR, alone or in a pipeline of two, and describes what the library does.
// An error takes the first reply of the pipeline, and a lost connection the last.
func (s *spoiler) reaction(ctx context.Context, db store, fault string, piped bool) string {
	keys := []string{"{k}first", "{k}second"}
	spoiled, other := keys[0], keys[1]
	if fault == hangUp {
		spoiled, other = other, spoiled
	}
	s.mu.Lock()
	s.key, s.fault, s.seen = spoiled, fault, make(map[string]int)
	s.mu.Unlock()
	_, err := increment(ctx, db, keys, piped)
	_, _ = db.Get(ctx, keys[0]) // the rest of the pipeline has arrived afterwards
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil && s.seen[spoiled] == 1:
		return "raises"
	case err == nil && s.seen[other] == 1:
		return "repeats"
	case err == nil:
		return "repeats all"
	}
	return fmt.Sprintf("sends %v, and raises %v", s.seen, err)
}

// openCluster opens the cluster client of a library.
func openCluster(t *testing.T, library, addr string) store {
	t.Helper()
	for _, d := range drivers {
		if d.name == library {
			return startForeign(t, slices.Concat(d.command, []string{"cluster", addr})...)
		}
	}
	if library == "valkey-go" {
		return valkeyGo{newValkey(t, addr)}
	}
	db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
	t.Cleanup(func() { _ = db.Close() })
	return goRedis{db}
}

// The libraries react to errors as this table says, which docs/compatibility.md summarises. Each cell has the reaction
// for one INCR, and for a pipeline whose first INCR fails.
func TestRetriesOfTheLibraries(t *testing.T) {
	t.Parallel()
	faults := []string{"CLUSTERDOWN", "TRYAGAIN", "LOADING", "UNKNOWNRESULT", hangUp}
	const raises, repeats, repeatsAll = "raises/raises", "repeats/repeats", "repeats/repeats all"
	never := slices.Repeat([]string{raises}, len(faults))
	want := map[string][]string{
		"go-redis":           {repeatsAll, repeatsAll, repeatsAll, raises, repeatsAll},
		"go-redis cluster":   {repeatsAll, repeatsAll, repeatsAll, raises, repeatsAll},
		"valkey-go":          never,
		"valkey-go cluster":  never,
		"redis-py":           {raises, raises, repeatsAll, raises, repeatsAll},
		"redis-py cluster":   {repeats, repeats, "raises/repeats all", raises, repeatsAll},
		"ioredis":            {raises, raises, raises, raises, "repeats/raises"},
		"ioredis cluster":    {repeats, repeats, raises, raises, repeats},
		"node-redis":         never,
		"node-redis cluster": never,
	}
	plain := startSpoiler(t, process.StartGroup(t, process.Options{Size: 1, Alone: true}).Members[0].Addr)
	c := process.StartCluster(t, process.Options{Shardmasters: 1, Groups: 1, Size: 1})
	require.NoError(t, c.JoinAll(patiently(t)))
	sharded := startSpoiler(t, c.Addrs()[0])
	check := func(name string, s *spoiler, db store) {
		ctx := patiently(t)
		var got []string
		for _, fault := range faults {
			got = append(got, s.reaction(ctx, db, fault, false)+"/"+s.reaction(ctx, db, fault, true))
		}
		assert.Equal(t, want[name], got, "%s after %q", name, faults)
	}
	for library, open := range plainClients() {
		check(library, plain, open(t, plain.addr))
		check(library+" cluster", sharded, openCluster(t, library, sharded.addr))
	}
}
