package memguard

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/memneed"
)

const mib = 1 << 20

// system is the part of /proc and /sys that the guard reads. Its methods take MiB.
type system struct{ fstest.MapFS }

func machine(total, available int) system {
	s := system{fstest.MapFS{}}
	s.put("proc/meminfo", "MemTotal: %d kB\nMemFree: 1 kB\nMemAvailable: %d kB\n", total<<10, available<<10)
	return s
}

func (s system) put(file, format string, args ...any) {
	s.MapFS[file] = &fstest.MapFile{Data: fmt.Appendf(nil, format, args...)}
}

func (s system) process(pid, cgroup string, has int, args ...string) system {
	s.put("proc/"+pid+"/comm", "%s\n", args[0])
	s.put("proc/"+pid+"/cmdline", "%s\x00", strings.Join(args, "\x00"))
	s.put("proc/"+pid+"/cgroup", "%s\n", cgroup)
	s.put("proc/"+pid+"/status", "VmRSS:\t1 kB\nRssAnon:\t  %d kB\n", has<<10)
	return s
}

// pod adds a cgroup of version 2, of 1000 MiB, with the tool in it.
func (s system) pod(used, tool int) system {
	const limit = 1000
	s.put("sys/fs/cgroup/pod/memory.max", "%d\n", limit*mib)
	s.put("sys/fs/cgroup/pod/memory.stat", "anon %d\nfile %d\nshmem %d\nanon_thp 7\n", (used-1)*mib, (limit-used)*mib, mib)
	return s.process("self", "0::/pod/tool", tool, "diskvctl")
}

func TestBudget(t *testing.T) {
	first := machine(8000, 7000).process("self", "4:memory:/box", 10, "diskvctl").process("7", "4:memory:/box", 800, "diskvd")
	first.put("sys/fs/cgroup/memory/box/memory.limit_in_bytes", "%d\n", 1000*mib)
	first.put("sys/fs/cgroup/memory/box/memory.stat", "rss 1\nshmem 5\ntotal_cache %d\ntotal_rss %d\ntotal_rss_huge 9\n", 190*mib, 810*mib)
	for name, tt := range map[string]struct {
		system system
		want   int64
	}{
		"alone":                      {machine(8000, 7000).pod(10, 10), 1000 - 4},
		"a full member":              {machine(8000, 7000).pod(860, 10).process("7", "0::/pod/member", 850, "diskvd"), 150 - 50 - 24},
		"a high limit leaves half":   {machine(8000, 7000).pod(50, 10).process("7", "0::/pod/member", 40, "diskvd", "--max-memory=900MiB"), 960/2 - 24},
		"an idle member":             {machine(8000, 7000).pod(50, 10).process("7", "0::/pod/member", 40, "diskvd"), 960 - 64 - 24},
		"a member may double":        {machine(8000, 7000).pod(210, 10).process("7", "0::/pod/member", 200, "diskvd"), 800 - 200 - 24},
		"a member with a low limit":  {machine(8000, 7000).pod(50, 10).process("7", "0::/pod", 40, "diskvd", "--max-memory=200MiB"), 960 - 160 - 24},
		"a member in another cgroup": {machine(8000, 7000).pod(10, 10).process("7", "0::/other", 40, "diskvd"), 1000 - 4},
		"another program":            {machine(8000, 7000).pod(50, 10).process("7", "0::/pod", 40, "bash"), 960 - 24},
		"the machine is tighter":     {machine(1280, 290).pod(10, 10).process("7", "0::/other", 900, "diskvd", "--max-memory", "1000MiB"), 300 - 100 - 24},
		"cgroups of version 1":       {first, 200 - 100 - 24},
	} {
		m := newWatch(tt.system).measure()
		require.InDelta(t, tt.want, m.budget/mib, 1, name)
		require.False(t, m.short(), name)
	}
}

func TestToolGivesWayToAGrowingMember(t *testing.T) {
	s := machine(8000, 7000).pod(50, 10).process("7", "0::/pod/member", 40, "diskvd")
	w := newWatch(s)
	w.measure()
	memneed.Step(100)(50)
	s.pod(240, 200)
	require.False(t, w.measure().short())

	s.pod(800, 200).process("7", "0::/pod/member", 600, "diskvd")
	m := w.measure()
	require.True(t, m.short())
	require.EqualError(t, w.refusal(m), "not enough memory: this command needs about 488 MiB, but can have only 176 MiB in its cgroup or container "+
		"beside the member with process id 7; it has not finished, so run it again on a machine or in a container without a member, or add --ignore-memory")

	delete(s.MapFS, "proc/7/status")
	s.pod(200, 200)
	require.False(t, w.measure().short(), "the member has stopped")
}

func TestOtherLoadEndsNoTool(t *testing.T) {
	for name, s := range map[string]system{
		"on the machine":                     machine(8000, 5).pod(200, 200),
		"in the cgroup":                      machine(8000, 7000).pod(998, 200),
		"in the cgroup, a member in another": machine(8000, 7000).pod(998, 200).process("7", "0::/other", 40, "diskvd"),
	} {
		m := newWatch(s).measure()
		require.True(t, m.overBudget(), name)
		require.False(t, m.short(), name)
	}
	both := machine(8000, 100).pod(998, 200).process("7", "0::/other", 4000, "diskvd")
	require.True(t, newWatch(both).measure().short(), "the machine has a member")
	both.put("sys/fs/cgroup/pod/memory.max", "%d\n", 850*mib)
	require.True(t, newWatch(both).measure().short(), "a tighter scope must not hide it")
}

func TestToolThatFillsItsCgroupSaysSo(t *testing.T) {
	s := machine(8000, 7000).pod(997, 997)
	require.True(t, newWatch(s).measure().short())
	s.put("proc/meminfo", "MemTotal: 8000000 kB\nMemAvailable: 7000000 kB\nSwapTotal: 1000000 kB\n")
	require.False(t, newWatch(s).measure().short(), "it can swap")
}

func TestOptionalWorkEndsBeforeTheTool(t *testing.T) {
	s := machine(8000, 7000).pod(860, 10).process("7", "0::/pod/member", 850, "diskvd")
	w := newWatch(s)
	ctx, end := Optional(t.Context())
	budget := int(w.relieve().budget / mib)
	require.NoError(t, ctx.Err())

	s.pod(850+budget+2, budget+2)
	require.False(t, w.relieve().short())
	require.ErrorIs(t, context.Cause(ctx), memneed.ErrShort)
	s.pod(850+budget+20, budget+20)
	require.True(t, w.relieve().short(), "the work goes on growing")
	end()
	s.pod(850+budget+2, budget+2)
	require.True(t, w.relieve().short())
}

func TestTinyToolsAndOtherSystemsAreNeverRefused(t *testing.T) {
	full := machine(8000, 7000).pod(995, 12).process("7", "0::/pod", 980, "diskvd")
	require.False(t, newWatch(full).measure().short())
	require.False(t, newWatch(fstest.MapFS{}).measure().short())
}

func TestToolRefusesInThePodOfAMember(t *testing.T) {
	const address = "diskv-1.diskv-members.shop.svc.cluster.local:7379"
	alone := machine(8000, 7000).pod(10, 10)
	require.NoError(t, newWatch(alone).refuseInPod(address, "diskvctl undo"))
	beside := newWatch(alone.process("1", "0::/pod", 40, "diskvd"))
	require.NoError(t, beside.refuseInPod("10.0.0.1:7379", "diskvctl undo"))
	require.ErrorContains(t, beside.refuseInPod(address, "diskvctl undo"), "with diskvctl kubernetes run -n shop -- diskvctl undo ARGUMENTS")
}
