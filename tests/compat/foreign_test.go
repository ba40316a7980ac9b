package compat

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// foreign is a store for the scenarios whose client is in another language. A
// driver process (node/driver.mjs, python/driver.py) executes requests and
// answers them, one JSON object a line.
type foreign struct {
	in io.Writer

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan<- foreignReply
	ended   error // set when the process stops answering
}

type foreignRequest struct {
	ID    uint64   `json:"id"`
	Op    string   `json:"op"`
	Key   string   `json:"key,omitempty"`
	Value string   `json:"value,omitempty"`
	Keys  []string `json:"keys,omitempty"`
}

type foreignReply struct {
	ID    uint64          `json:"id"`
	Value json.RawMessage `json:"value"`
	Error string          `json:"error"`
}

// errForeign is an error message of the client library.
type errForeign string

func (e errForeign) Error() string { return string(e) }

// startForeign starts a driver and stops it at the end of the test.
func startForeign(t *testing.T, command ...string) *foreign {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	f := &foreign{in: in, waiting: make(map[uint64]chan<- foreignReply)}
	read := make(chan struct{})
	go func() {
		defer close(read)
		f.read(out)
	}()
	t.Cleanup(func() {
		_ = in.Close()
		kill := time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		<-read
		assert.NoError(t, cmd.Wait(), "it closes the client when there is nothing more to do")
	})
	return f
}

// read passes the replies to their callers until the process ends.
func (f *foreign) read(out io.Reader) {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	err := error(nil)
	for err == nil && lines.Scan() {
		var reply foreignReply
		if err = json.Unmarshal(lines.Bytes(), &reply); err == nil {
			f.mu.Lock()
			if w := f.waiting[reply.ID]; w != nil {
				w <- reply
			}
			delete(f.waiting, reply.ID)
			f.mu.Unlock()
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = errors.Join(errors.New("the driver has ended"), err, lines.Err())
	for id, w := range f.waiting {
		w <- foreignReply{ID: id, Error: f.ended.Error()}
	}
	clear(f.waiting)
}

// do sends a request to the driver and decodes the reply into value.
func (f *foreign) do(ctx context.Context, request foreignRequest, value any) error {
	done := make(chan foreignReply, 1)
	f.mu.Lock()
	if f.ended != nil {
		defer f.mu.Unlock()
		return f.ended
	}
	f.last++
	request.ID = f.last
	f.waiting[request.ID] = done
	line, err := json.Marshal(request)
	if err == nil {
		_, err = f.in.Write(append(line, '\n'))
	}
	f.mu.Unlock()
	if err != nil {
		return err
	}
	select {
	case reply := <-done:
		if reply.Error != "" {
			return errForeign(reply.Error)
		}
		return json.Unmarshal(reply.Value, value)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *foreign) Set(ctx context.Context, key, value string) error {
	var nothing any
	return f.do(ctx, foreignRequest{Op: "set", Key: key, Value: value}, &nothing)
}

func (f *foreign) Get(ctx context.Context, key string) (value string, err error) {
	err = f.do(ctx, foreignRequest{Op: "get", Key: key}, &value)
	return value, err
}

func (f *foreign) Incr(ctx context.Context, key string) (n int64, err error) {
	err = f.do(ctx, foreignRequest{Op: "incr", Key: key}, &n)
	return n, err
}

func (f *foreign) IncrAll(ctx context.Context, keys []string) (all []int64, err error) {
	err = f.do(ctx, foreignRequest{Op: "incrall", Keys: keys}, &all)
	return all, err
}

// first runs the typical first steps of a user and returns their names. A busy
// machine may have an election, which some clients do not survive. Then first
// starts over.
func (f *foreign) first(t *testing.T) []string {
	t.Helper()
	ctx := patiently(t)
	for {
		var done []string
		err := f.do(ctx, foreignRequest{Op: "first"}, &done)
		if err != nil && ctx.Err() == nil && (strings.Contains(err.Error(), "CLUSTERDOWN") || strings.Contains(err.Error(), "UNKNOWNRESULT")) {
			continue
		}
		require.NoError(t, err)
		return done
	}
}

// drivers lists the clients in other languages.
var drivers = []struct {
	name    string
	command []string
	// First steps that only one kind of client has.
	onlyPlain, onlyCluster []string
}{
	{"redis-py", []string{python, "python/driver.py"}, []string{"transaction", "watch", "lock"}, []string{"reads_of_replicas"}},
	{"ioredis", []string{"node", "node/driver.mjs", "ioredis"}, []string{"watch"}, []string{"reads of replicas"}},
	{"node-redis", []string{"node", "node/driver.mjs", "node-redis"}, []string{"watch"}, []string{"reads of replicas"}},
}

// The cluster clients of other languages run the same scenarios as the Go
// clients.
func TestOtherLanguagesCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			s := startForeign(t, append(append(d.command, "cluster"), c.Addrs()...)...)
			t.Run("first", func(t *testing.T) {
				done := s.first(t)
				require.Subset(t, done, d.onlyCluster)
				require.NotContains(t, done, "watch")
				require.GreaterOrEqual(t, len(done), 6)
			})
			t.Run("shards move", func(t *testing.T) { c.countWhileShardsMove(t, s) })
			t.Run("a leader is killed", func(t *testing.T) { c.outliveALeader(t, s, true) })
			if d.name == "redis-py" {
				// redis-py asks the first known member for the leaders. It
				// never recovers from the death of that member, and fails in
				// the same way with Redis Cluster.
				t.Run("a leader is killed and stays away", func(t *testing.T) {
					config, err := c.Masters.Newest(patiently(t))
					require.NoError(t, err)
					first := config.Owner[0] // CLUSTER SLOTS lists its leader first
					c.outliveLeaderOf(t, c.Groups[2-first], s, false)
				})
			}
		})
	}
}

// Single-server clients use a follower of a group, and any member of a cluster.
// Both forward commands.
func TestOtherLanguagesPlain(t *testing.T) {
	t.Parallel()
	_, follower := startGroup(t)
	c := startCluster(t, "--forward")
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			open := func(t *testing.T, addr string) *foreign {
				t.Helper()
				return startForeign(t, append(append(d.command, "plain"), addr)...)
			}
			t.Run("first", func(t *testing.T) {
				done := open(t, follower.Addr).first(t)
				require.Subset(t, done, d.onlyPlain)
				require.GreaterOrEqual(t, len(done), 8)
			})
			t.Run("through every member", func(t *testing.T) {
				c.useEveryMember(t, d.name, func(addr string) store { return patient{open(t, addr)} })
			})
		})
	}
}
