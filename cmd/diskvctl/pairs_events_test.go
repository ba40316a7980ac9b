package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/sys/sockets"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

// events is the other side of [TestPairs]. Each one starts its servers. Members 0 and 1 have the clients.
var events = []struct {
	name string
	run  func(*trial)
}{
	{"snapshot", restartFromSnapshots},
	{"lost disk", loseDisk},
	{"damaged files", damageFiles},
	{"restore", restoreToAMoment},
	{"import", importFromAGroup},
	{"standby", promoteStandby},
	{"change of members", changeMembers},
	{"shard move", moveShard},
	{"rise of the level", raiseLevel},
	{"full memory", fillMemory},
	{"full disk", fillDisks},
}

func saveAll(s *trial, g *inproc.Group) {
	for _, addr := range g.Addrs {
		repeatable(s.t, addr, "SAVE")
	}
}

func stopAll(g *inproc.Group) {
	for i := range g.Nodes {
		g.Stop(i)
	}
}

func runAll(g *inproc.Group) {
	for i := range g.Nodes {
		g.Run(i)
	}
	g.AwaitReady()
}

func restartFromSnapshots(s *trial) {
	s.begin(s.newGroup())
	s.during(func() { saveAll(s, s.group) })
	stopAll(s.group)
	runAll(s.group)
}

func loseDisk(s *trial) {
	g := s.newGroup()
	s.begin(g)
	s.during(func() {
		saveAll(s, g)
		g.Stop(2)
		require.NoError(s.t, os.RemoveAll(g.Options[2].Dir))
		g.Run(2)
		g.AwaitReady()
	})
}

// loseManifests deletes a file of the log at all members, and waits until they have repaired it.
func loseManifests(s *trial, g *inproc.Group) {
	for _, o := range g.Options {
		require.NoError(s.t, os.Remove(o.Dir+"/wal/MANIFEST"))
	}
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		for _, o := range g.Options {
			assert.FileExists(t, o.Dir+"/wal/MANIFEST")
		}
	}, patience, 50*time.Millisecond)
}

func damageFiles(s *trial) {
	s.begin(s.newGroup())
	s.during(func() { loseManifests(s, s.group) })
	stopAll(s.group)
	runAll(s.group)
}

func restoreToAMoment(s *trial) {
	location := s.t.TempDir()
	g := s.newGroup(func(o *server.Options) { o.Archive = location })
	s.begin(g)
	s.during(func() { s.ctl("backup", "--to", location) })
	g.AwaitEven()
	moment, err := g.Nodes[0].Status()
	require.NoError(s.t, err)
	var kept [len(s.writers)]int
	for i, w := range s.writers {
		kept[i] = len(w.items)
	}
	s.during(func() {})
	s.awaitStates(func(t *assert.CollectT, st, _ *server.Status) { assert.Zero(t, st.Archive.Lag) })
	stopAll(g)
	for i := range g.Nodes {
		succeeds(s.t, restoreInto(s.t, g, i, location, "--at", fmt.Sprint(moment.Applied)))
	}
	runAll(g)
	for i := range s.writers {
		w := &s.writers[i]
		w.lists = [2][]string{w.lists[0][:kept[i]], w.lists[1][:kept[i]]}
		for item := range w.items {
			w.items[item] = item/len(s.writers) < kept[i]
		}
	}
}

// tcpAddress returns a host and a port of the trial's group, which listens on Unix sockets.
func tcpAddress(s *trial) string {
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(s.t, err)
	serveProxy(s.t, l, strings.TrimPrefix(s.group.Addrs[0], "unix:"), 0, strings.NewReplacer())
	return l.Addr().String()
}

func importFromAGroup(s *trial) {
	s.begin(s.newGroup())
	source := tcpAddress(s)
	s.use(s.newGroup())
	s.ctl("import", "redis://"+source)
}

func promoteStandby(s *trial) {
	s.begin(s.newGroup())
	standby := s.newGroup()
	s.during(func() {
		repeatable(s.t, standby.Addrs[0], "REPLICAOF "+strings.Replace(tcpAddress(s), ":", " ", 1))
		require.Eventually(s.t, func() bool { return s.info(standby.Addrs[0], "master_link_status") == "up" }, patience, 50*time.Millisecond)
		loseManifests(s, standby)
	})
	s.do("SET last write")
	require.Eventually(s.t, func() bool { return repeatable(s.t, standby.Addrs[0], "EXISTS last").Int == 1 }, patience, 50*time.Millisecond)
	repeatable(s.t, standby.Addrs[0], "REPLICAOF NO ONE")
	s.use(standby)
}

func changeMembers(s *trial) {
	g := s.newGroup()
	s.begin(g)
	s.during(func() {
		g.Join()
		s.ctl("member", "remove", "2")
		require.ErrorContains(s.t, g.AwaitEnd(2), "removed")
	})
}

// beginSharded begins a trial in a cluster of two groups. It returns a function that moves the shard of the feature.
func beginSharded(s *trial) (moveTo func(group int)) {
	masters := inproc.StartShardmasters(s.t, 1)
	first := inproc.StartSharded(s.t, masters, 1, 3, withForwarding)
	second := inproc.StartSharded(s.t, masters, 2, 1, withForwarding)
	s.others = append(s.others, second)
	do := at(s.t, masters.Addrs...)
	succeeds(s.t, do("shard", "join", "1", strings.Join(first.Addrs, ",")))
	succeeds(s.t, do("shard", "join", "2", second.Addrs[0]))
	succeeds(s.t, do("shard", "move", "0-16383", "1"))
	if s.feature.plainOnly {
		require.Contains(s.t, dialPlain(s.t, first.Addrs[0]).do(strings.Fields(s.feature.schema[0])...), "cluster")
		s.feature = plainWrites
	}
	s.begin(first)
	return func(group int) {
		succeeds(s.t, do("shard", "move", fmt.Sprint(shard.Of([]byte("f"))), fmt.Sprint(group)))
	}
}

func moveShard(s *trial) {
	moveTo := beginSharded(s)
	s.during(func() {
		require.NoError(s.t, os.Remove(s.others[0].Options[0].Dir+"/wal/MANIFEST"))
		moveTo(2)
	})
	s.during(func() { moveTo(1) })
}

// The only shard of a full cache is a little larger than the limit.
func TestTheShardOfAFullCacheMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cache := slices.IndexFunc(features, func(f feature) bool { return f.name == "eviction" })
		s := newTrial(t, features[cache], rand.New(rand.NewPCG(seed.Of(t), 0)))
		moveShard(s)
		s.checkData()
	})
}

// Without pauses, some pipeline is under way when the shard freezes.
func TestPipelinesKeepTheirOrderWhileAShardMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTrial(t, plainWrites, rand.New(rand.NewPCG(seed.Of(t), 0)))
		moveTo := beginSharded(s)
		s.pause = time.Microsecond
		for range size.Pick(1, 3) {
			s.during(func() { moveTo(2) })
			moveTo(1)
		}
		s.checkData()
	})
}

func raiseLevel(s *trial) {
	g := s.newGroup(inproc.Supporting(release.Floor))
	s.begin(g)
	g.Upgrade(release.Current)
	s.during(func() {
		retried(s.t, "the leader raises it", at(s.t, g.Addrs[0]), "upgrade", "status")
		s.ctl("upgrade", "finish")
	})
	require.Equal(s.t, release.Current.String(), s.info(g.Addrs[0], "feature_level"))
}

// refuse runs the clients while a shortage begins, lasts and ends. They may get errors of one code.
func refuse(s *trial, code string, begin, end func()) {
	s.refusal = code
	s.during(begin)
	require.NotZero(s.t, s.writers[0].refused)
	s.during(end)
	s.refusal = ""
}

func fillMemory(s *trial) {
	s.begin(s.newGroup())
	refuse(s, "OOM", func() {
		s.do("SETRANGE ballast 600000 x", "CONFIG SET maxmemory 512kb")
	}, func() {
		s.do("DEL ballast")
	})
}

// fillable is a disk that a test declares full.
type fillable struct {
	vfs.FS
	full atomic.Bool
}

func (f *fillable) FreeBytes(string) (int64, error) {
	if f.full.Load() {
		return 0, nil
	}
	return 1 << 40, nil
}

func fillDisks(s *trial) {
	disk := &fillable{FS: vfs.OS}
	s.begin(s.newGroup(func(o *server.Options) { o.FS, o.MinFreeBytes = disk, 256<<20 }))
	set := func(full bool) {
		disk.full.Store(full)
		for _, addr := range s.group.Addrs {
			c := dialPlain(s.t, addr)
			require.Eventually(s.t, func() bool { return (c.do("SET", "probe", "x") != "OK") == full }, patience, 50*time.Millisecond)
			// A follower may take the probe a second before it takes transactions again.
			require.Eventually(s.t, func() bool { return (s.info(addr, "disk_low") == "1") == full }, patience, 50*time.Millisecond)
		}
	}
	refuse(s, "MISCONF", func() { set(true) }, func() { set(false) })
}
