package compat

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

const (
	movePassword = "a-password-of-all-servers"
	moveMaster   = "shop"
)

// configured is a Redis or a Sentinel with a config file.
type configured struct {
	*process.Child
	addr     string
	password string
	command  []string
}

func (r reference) configure(t *testing.T, password, config string, args ...string) *configured {
	t.Helper()
	free, err := process.FreePorts(1)
	require.NoError(t, err)
	dir := t.TempDir()
	_, port, _ := net.SplitHostPort(free[0])
	file := filepath.Join(dir, "server.conf")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %s\ndir %s\n%s", port, dir, config), 0o600))
	s := &configured{addr: free[0], password: password, command: append([]string{r.program("redis-server"), file}, args...)}
	s.run(t)
	t.Cleanup(func() {
		if s.Kill(); t.Failed() {
			t.Logf("%s\n%s", s.addr, s.Tail())
		}
	})
	return s
}

// run starts the process, also again after its end.
func (s *configured) run(t *testing.T) {
	t.Helper()
	var err error
	s.Child, err = process.Spawn(exec.Command(s.command[0], s.command[1:]...), s.command[1]+".log")
	require.NoError(t, err, "see make compat")
	require.Eventually(t, func() bool { return !s.Running() || hasLoaded(s.addr) }, patience, 10*time.Millisecond)
	require.NoError(t, s.Err())
}

// fields returns the reply to INFO, CONFIG GET or SENTINEL MASTER. It is empty after a failure.
func (s *configured) fields(words ...string) map[string]string {
	c := redis.NewClient(&redis.Options{Addr: s.addr, Password: s.password, Protocol: 2, DisableIdentity: true, MaxRetries: -1})
	defer c.Close()
	fields := map[string]string{}
	switch reply := c.Do(context.Background(), toAny(words)...).Val().(type) {
	case string:
		for line := range strings.Lines(reply) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
			fields[name] = value
		}
	case []any:
		for pair := range slices.Chunk(reply, 2) {
			fields[fmt.Sprint(pair[0])] = fmt.Sprint(pair[len(pair)-1])
		}
	}
	return fields
}

func toAny(words []string) (all []any) {
	for _, word := range words {
		all = append(all, word)
	}
	return all
}

// watchedSite is a primary with a replica and three Sentinels. The servers have a password, and the Sentinels none.
type watchedSite struct {
	servers, sentinels []*configured
}

func startWatchedSite(t *testing.T, r reference, downAfter time.Duration) *watchedSite {
	t.Helper()
	const settings = "requirepass " + movePassword + "\nmasterauth " + movePassword + "\nmin-replicas-max-lag 7\n" +
		"save \"\"\nappendonly yes\nappendfsync no\nrepl-diskless-sync-delay 0\n" // a killed process loses no write
	primary := r.configure(t, movePassword, settings)
	host, port, _ := net.SplitHostPort(primary.addr)
	s := &watchedSite{servers: []*configured{primary, r.configure(t, movePassword, settings+"replicaof "+host+" "+port+"\n")}}
	c := redis.NewClient(&redis.Options{Addr: primary.addr, Password: movePassword})
	defer c.Close()
	require.NoError(t, c.Eval(t.Context(), `for i = 1, 1000 do
		redis.call('SET', 'string:' .. i, i, 'EX', 36000); redis.call('HSET', 'hash:' .. i % 50, i, i); redis.call('SADD', 'set', i)
		redis.call('ZADD', 'board', i / 7, i); redis.call('XADD', 'stream', i .. '-1', 'n', i)
	end return 1`, nil).Err())
	require.Eventually(t, func() bool { return s.servers[1].fields("INFO")["master_link_status"] == "up" }, patience, 10*time.Millisecond)
	for range 3 {
		s.sentinels = append(s.sentinels, r.configure(t, "", strings.ReplaceAll(fmt.Sprintf(
			"sentinel monitor NAME %s %s 2\nsentinel auth-pass NAME %s\nsentinel down-after-milliseconds NAME %d\nsentinel failover-timeout NAME 5000\n",
			host, port, movePassword, downAfter.Milliseconds()), "NAME", moveMaster), "--sentinel"))
	}
	s.awaitWhole(t)
	return s
}

// firstKeys is the number of keys that [startWatchedSite] writes.
const firstKeys = 1000 + 50 + 3

func (s *watchedSite) sentinelAddrs() (all []string) {
	for _, sentinel := range s.sentinels {
		all = append(all, sentinel.addr)
	}
	return all
}

// named returns the server that all Sentinels name outside of a failover, or nil.
func (s *watchedSite) named() (primary *configured) {
	for i, sentinel := range s.sentinels {
		m := sentinel.fields("SENTINEL", "MASTER", moveMaster)
		at := slices.IndexFunc(s.servers, func(c *configured) bool { return c.addr == m["ip"]+":"+m["port"] })
		if at < 0 || i > 0 && primary != s.servers[at] || strings.Contains(m["flags"], "failover") || m["num-other-sentinels"] != "2" || m["num-slaves"] == "0" {
			return nil
		}
		primary = s.servers[at]
	}
	return primary
}

func (s *watchedSite) other(server *configured) *configured {
	return s.servers[1-slices.Index(s.servers, server)]
}

// awaitWhole waits until the Sentinels agree on a primary whose replica has a link, and returns that primary.
func (s *watchedSite) awaitWhole(t *testing.T) (primary *configured) {
	t.Helper()
	require.Eventually(t, func() bool {
		primary = s.named()
		if primary == nil {
			return false
		}
		replica := s.other(primary).fields("INFO")
		return primary.fields("INFO")["role"] == "master" && replica["master_link_status"] == "up" && strings.HasSuffix(primary.addr, ":"+replica["master_port"]) &&
			replica["aof_rewrite_in_progress"] == "0" && replica["aof_rewrite_scheduled"] == "0"
	}, patience, 20*time.Millisecond)
	return primary
}

// requireOwnSettings requires the settings of the start at all servers and Sentinels.
func (s *watchedSite) requireOwnSettings(t *testing.T) {
	t.Helper()
	for _, server := range s.servers {
		for name, want := range map[string]string{"masterauth": movePassword, "masteruser": "", "min-replicas-to-write": "0", "min-replicas-max-lag": "7", "replica-priority": "100"} {
			require.EventuallyWithT(t, func(t *assert.CollectT) { // a Sentinel may close the connection
				assert.Equal(t, map[string]string{name: want}, server.fields("CONFIG", "GET", name), server.addr)
			}, patience, 10*time.Millisecond)
		}
	}
	for _, sentinel := range s.sentinels {
		require.Equal(t, "2", sentinel.fields("SENTINEL", "MASTER", moveMaster)["quorum"])
	}
}

// order is a number that an application has appended to its list.
type order struct {
	number  string
	byDiskv bool // diskv has acknowledged it
}

// shop is an application that appends numbers to a list, without retries.
type shop struct {
	key  string
	stop func()

	mu           sync.Mutex
	acknowledged []order
	last         time.Time
	longestGap   time.Duration
}

func startShop(t *testing.T, key string, c *redis.Client) *shop {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	s := &shop{key: key, stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(s.stop)
	running.Go(func() {
		defer c.Close()
		for n, pace := 1, time.Tick(5*time.Millisecond); ctx.Err() == nil; n++ {
			p := c.Pipeline()
			push, probe := p.RPush(ctx, key, n), p.Do(ctx, "DISKV.SLOT", key)
			if _, _ = p.Exec(ctx); push.Err() == nil && push.Val() > 0 {
				s.record(order{strconv.Itoa(n), probe.Err() == nil})
			}
			<-pace
		}
	})
	return s
}

func (s *shop) record(o order) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.last.IsZero() {
		s.longestGap = max(s.longestGap, time.Since(s.last))
	}
	s.acknowledged, s.last = append(s.acknowledged, o), time.Now()
}

func (s *shop) orders() []order {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.acknowledged)
}

// takeGap returns the longest time without a write since the last call.
func (s *shop) takeGap() (gap time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	gap, s.longestGap = s.longestGap, 0
	return gap.Round(time.Millisecond)
}

// awaitWrites waits for further writes at one side.
func (s *shop) awaitWrites(t *testing.T, atDiskv bool) {
	t.Helper()
	before := len(s.orders())
	require.Eventually(t, func() bool {
		now := s.orders()
		return len(now) >= before+10 && now[len(now)-1].byDiskv == atDiskv
	}, patience, 10*time.Millisecond, "%s writes at diskv: %v", s.key, atDiskv)
}

// listAt returns the list at a server.
func (s *shop) listAt(t *testing.T, addr string) (list []string) {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: addr, Password: movePassword})
	defer c.Close()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var err error
		list, err = c.LRange(context.Background(), s.key, 0, -1).Result()
		assert.NoError(t, err)
		assert.GreaterOrEqual(t, c.DBSize(context.Background()).Val(), int64(firstKeys))
	}, patience, 10*time.Millisecond)
	return list
}

func setOf(list []string) map[string]bool {
	set := map[string]bool{}
	for _, number := range list {
		set[number] = true
	}
	return set
}

// forgive forgets the writes that Redis has acknowledged, and lost in its own failover to a survivor.
func (s *shop) forgive(t *testing.T, survivor string) {
	t.Helper()
	before := len(s.orders())
	held := setOf(s.listAt(t, survivor))
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(s.acknowledged[:before]), func(o order) bool { return !o.byDiskv && !held[o.number] })
	s.acknowledged = append(kept, s.acknowledged[before:]...)
}

// requireAllAt requires each acknowledged write at a server, once and in order.
func (s *shop) requireAllAt(t *testing.T, addr string) {
	t.Helper()
	var want []string
	orders := s.orders()
	list := s.listAt(t, addr)
	held := setOf(list)
	for _, o := range orders {
		require.True(t, held[o.number], "%s lacks %+v of %s", addr, o, s.key)
		want = append(want, o.number)
	}
	wanted := setOf(want)
	require.True(t, slices.Equal(want, slices.DeleteFunc(list, func(number string) bool { return !wanted[number] })), "%s has %s in another order, or twice", addr, s.key)
}
