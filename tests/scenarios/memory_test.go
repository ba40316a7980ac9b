//go:build e2e

package scenarios

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

var (
	memoryMiB = flag.Int("scenarios.memory", 0, "run the tests of the memory limit and of values on disk with this --max-memory, in MiB")
	cgroup    = flag.String("scenarios.cgroup", "", "a cgroup below which these tests give each member one of this size")
)

// Members that are full of data stay within --max-memory while all keys are overwritten, whatever else they do.
func TestMemoryLimitIsTrue(t *testing.T) {
	if *memoryMiB == 0 {
		t.Skip("needs -scenarios.memory")
	}
	t.Run("snapshot and readers", func(t *testing.T) {
		m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
		w := fillUp(t, m)
		do(t, m, "BGSAVE")
		w.overwrite()
		for _, readers := range [][]string{slices.Repeat([]string{"PSYNC ? -1"}, 2), slices.Repeat([]string{"DISKV.BACKUP BEGIN"}, 4)} {
			for _, command := range readers {
				require.NoError(t, dial(t, m).Send(strings.Fields(command)...))
				w.overwriteSome(w.groups / 20)
			}
			w.overwrite()
		}
		require.Contains(t, m.Output(), "a replica was disconnected")
		require.Contains(t, m.Output(), "a backup was ended")
	})
	t.Run("tools", testToolsBesideAFullMember)
	t.Run("largest replies", testLargestReplies)
	t.Run("recovery", func(t *testing.T) {
		g := startLimited(t, process.Options{Size: 3}).Groups[0]
		leader := leaderOf(t, g)
		w, late := fillUp(t, leader), g.Members[(leader.Index+1)%3]
		requireWithinLimit(t, late)
		late.Kill()
		w.overwrite()
		do(t, leader, "SAVE")
		require.NoError(t, late.Start())
		w.overwriteUntil(func() bool { return strings.Contains(late.Output(), "snapshot installed") })
		w.overwrite()
		require.NoError(t, g.Converged(patiently(t)))
	})
	t.Run("migration", func(t *testing.T) {
		c := startLimited(t, process.Options{Size: 1, Shardmasters: 1, Groups: 2})
		config, err := c.Masters.Join(patiently(t), 1, c.Group(1).Public)
		require.NoError(t, err)
		require.NoError(t, c.Settled(patiently(t), config))
		w := fillUp(t, c.Group(1).Members[0])
		_, err = c.Masters.Join(patiently(t), 2, c.Group(2).Public)
		require.NoError(t, err)
		_, err = c.Masters.Leave(patiently(t), 1)
		require.NoError(t, err)
		w.member = c.Group(2).Members[0]
		w.overwriteUntil(func() bool { return keysAt(w.member) == w.groups*groupKeys })
	})
	t.Run("full copy", func(t *testing.T) {
		source, m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0], startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
		fillUp(t, m)
		w := fillUp(t, source)
		host, port, _ := strings.Cut(source.Addr, ":")
		do(t, m, "REPLICAOF", host, port)
		w.overwriteSome(w.groups / 10) // more would cost the source its replica
		require.NoError(t, process.Await(patiently(t), "the copy", func() error {
			if info, _ := m.Info(); info["master_link_status"] != "up" {
				return errors.New("the link is down")
			}
			return nil
		}))
		require.Contains(t, m.Output(), "waits on disk")
		require.Equal(t, w.groups*groupKeys, keysAt(m))
	})
	t.Run("address space", func(t *testing.T) {
		g := process.StartGroup(t, process.Options{Size: 3, Prepare: func(m *process.Member) error {
			m.Wrap = []string{"sh", "-c", `ulimit -v 3145728 && exec "$@"`, "sh"}
			return nil
		}})
		leader := leaderOf(t, g)
		do(t, leader, "SET", "k", strings.Repeat("v", 4<<20))
		c := dial(t, leader)
		session, err := c.Do("DISKV.SESSION")
		require.NoError(t, err)
		for seq := range 3 {
			_, err = c.Do(append([]string{"DISKV.ONCE", "k", string(session.Str), fmt.Sprint(seq + 1), "MGET"}, slices.Repeat([]string{"k"}, 2000)...)...)
			require.ErrorContains(t, err, "working memory")
		}
		require.NoError(t, g.Converged(patiently(t)))
	})
}

func do(t *testing.T, m *process.Member, command ...string) {
	t.Helper()
	_, err := dial(t, m).Do(command...)
	require.NoError(t, err)
}

// keysAt returns the number of keys that a member holds.
func keysAt(m *process.Member) (keys int) {
	info, _ := m.Info()
	_, _ = fmt.Sscanf(info["db0"], "keys=%d", &keys)
	return keys
}

// cgroups has the cgroups that a test has created.
type cgroups []string

// newCgroups returns an empty list, whose cgroups are removed at the end of the test.
func newCgroups(t *testing.T) *cgroups {
	t.Helper()
	c := new(cgroups)
	t.Cleanup(func() {
		for _, dir := range *c {
			assert.NoError(t, os.Remove(dir))
		}
	})
	return c
}

// add creates a cgroup if the flags ask for that, and returns the words that run a command in it.
func (c *cgroups) add() (wrap []string, _ error) {
	if *cgroup == "" || *memoryMiB == 0 {
		return nil, nil
	}
	dir, err := os.MkdirTemp(*cgroup, "diskv-")
	if err != nil {
		return nil, err
	}
	*c = append(*c, dir)
	file := filepath.Join(dir, "memory.max")
	if _, err := os.Stat(file); err != nil {
		file = filepath.Join(dir, "memory.limit_in_bytes") // of version 1
	}
	wrap = []string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, dir}
	return wrap, os.WriteFile(file, fmt.Append(nil, *memoryMiB<<20), 0o600)
}

// startLimited starts members that must keep their limit until the end of the test.
func startLimited(t *testing.T, o process.Options) *process.Cluster {
	t.Helper()
	o.StoreArgs = []string{"--forward"}
	if *memoryMiB != 0 {
		o.Args = append(o.Args, "--max-memory", fmt.Sprint(*memoryMiB, "MiB"))
	}
	limits := newCgroups(t)
	o.Prepare = func(m *process.Member) (err error) {
		m.Wrap, err = limits.add()
		return err
	}
	c := process.StartCluster(t, o)
	t.Cleanup(func() {
		for _, m := range c.Members() {
			requireWithinLimit(t, m)
		}
	})
	return c
}

func requireWithinLimit(t *testing.T, m *process.Member) {
	t.Helper()
	require.True(t, m.Running(), "%s has ended: %s", m.Name, m.Tail())
	if *memoryMiB == 0 {
		return
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.PID()))
	require.NoError(t, err)
	kib, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	require.NoError(t, err)
	t.Logf("%s took at most %d MiB", m.Name, kib>>10)
	require.LessOrEqual(t, kib>>10, *memoryMiB*105/100, m.Name)
}

// A write has groupKeys values of one shard.
const groupKeys, valueBytes = 100, 4000

// overwriter writes values that do not compress.
type overwriter struct {
	t      *testing.T
	member *process.Member
	random *rand.ChaCha8
	groups int // of keys
	next   int
}

// fillUp writes until the member refuses, and then makes a little room.
func fillUp(t *testing.T, m *process.Member) *overwriter {
	t.Helper()
	w := &overwriter{t: t, member: m, random: rand.NewChaCha8([32]byte{})}
	for w.send("MSET", w.groups) {
		w.groups++
	}
	for range w.groups / 30 {
		w.groups--
		require.True(t, w.send("DEL", w.groups))
	}
	t.Logf("%s holds %d MiB", m.Name, w.groups*groupKeys*valueBytes>>20)
	return w
}

// send applies MSET or DEL to a group of keys. It returns false for OOM.
func (w *overwriter) send(name string, group int) (ok bool) {
	command, value := []string{name}, make([]byte, valueBytes)
	for i := range groupKeys {
		if command = append(command, fmt.Sprintf("{%d}%d", group, i)); name == "MSET" {
			_, _ = w.random.Read(value)
			command = append(command, string(value))
		}
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	require.NoError(w.t, process.Await(ctx, name, func() error {
		_, err := w.member.Do(command...)
		if ok = err == nil; !ok && strings.Contains(err.Error(), "OOM") {
			return nil
		}
		return err
	}))
	return ok
}

func (w *overwriter) overwriteSome(groups int) {
	for range groups {
		w.next = (w.next + 1) % w.groups
		require.True(w.t, w.send("MSET", w.next), "an overwrite was refused")
	}
}

func (w *overwriter) overwrite() { w.overwriteSome(w.groups) }

func (w *overwriter) overwriteUntil(done func() bool) {
	for ctx := patiently(w.t); !done(); w.overwriteSome(5) {
		require.NoError(w.t, ctx.Err())
	}
}
