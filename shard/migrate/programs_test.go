package migrate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// newSharingWorld returns a world whose groups share their programs. The first group has
// all shards.
func newSharingWorld(t *testing.T, seed uint64, groups int) *world {
	t.Helper()
	w := newWorld(t, seed, groups)
	for _, g := range w.groups {
		g.store.RaiseLevel(release.Second)
	}
	w.give(1)
	w.until("the first config", w.settled)
	return w
}

func libraryOf(name, function string, result int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s',function() return %d end)", name, function, result)
}

// spread does what a member does before it answers a change. It asks the leaders of all
// peers, and of their peers, to catch up. Unlike a member it never gives up.
func (w *world) spread(topic *migrate.Topic, from *group) {
	w.t.Helper()
	told, open := map[shard.GroupID]bool{from.id: true}, 0
	var tell func(of *group)
	var urge func(g *group)
	tell = func(of *group) {
		for _, peer := range migrate.Peers(new(of.store.Migration())) {
			if !told[peer.ID] {
				told[peer.ID] = true
				open++
				urge(w.groups[peer.ID-1])
			}
		}
	}
	urge = func(g *group) {
		w.arrive(1, func() {
			g.mover.CatchUpOn([]*migrate.Topic{topic}, []shard.Group{{ID: from.id, Servers: []string{addr(from.id)}}}, func(complete bool) {
				if !complete {
					urge(g)
					return
				}
				tell(g)
				open--
			})
		})
	}
	tell(from)
	w.until("all groups confirm the change", func() bool { return open == 0 })
}

// While shards move, messages are lost and leaders change, each answered change holds at
// every group.
func TestAnsweredChangesOfProgramsHoldEverywhere(t *testing.T) {
	for seed := range seeds(3) {
		w := newSharingWorld(t, seed, 3)
		results, scripts := map[string]int{}, map[string]bool{}
		for n := range 16 {
			g, name := w.groups[w.rand.IntN(len(w.groups))], fmt.Sprint("l", w.rand.IntN(3))
			switch source := fmt.Sprint("return ", w.rand.IntN(3)); w.rand.IntN(10) {
			case 0:
				g.command("FUNCTION", "FLUSH")
				clear(results)
			case 1:
				g.command("SCRIPT", "FLUSH")
				clear(scripts)
			case 2, 3:
				g.command("FUNCTION", "DELETE", name)
				delete(results, name)
			case 4, 5:
				g.command("SCRIPT", "LOAD", source)
				scripts[source] = true
			default:
				g.command("FUNCTION", "LOAD", "REPLACE", libraryOf(name, name, n))
				results[name] = n
			}
			if n%8 == 0 {
				w.reconfigure()
			}
			w.spread(migrate.Programs, g)
			for _, g := range w.groups {
				require.Equal(t, len(results), g.store.Programs().Libraries, "seed %d", seed)
				require.Equal(t, len(scripts), g.store.Programs().Scripts, "seed %d", seed)
				for name, result := range results {
					require.Equal(t, fmt.Sprintf(":%d\r\n", result), g.command("FCALL", name, "0"), "seed %d", seed)
				}
				for source := range scripts {
					require.Contains(t, g.command("EVALSHA", script.SHA([]byte(source)), "0"), ":", "seed %d", seed)
				}
			}
		}
	}
}

// Nobody waits for a change here. Groups are cut off, restart from images, and start anew from
// old ones, while their libraries claim the same functions.
func TestConcurrentChangesOfProgramsConverge(t *testing.T) {
	for seed := range seeds(12) {
		w := newSharingWorld(t, seed, 3)
		backups := make([]*kv.Store, len(w.groups))
		for n := range 60 {
			i := w.rand.IntN(len(w.groups))
			g, name := w.groups[i], fmt.Sprint("l", w.rand.IntN(4))
			switch w.rand.IntN(16) {
			case 0:
				g.command([]string{"FUNCTION", "SCRIPT"}[w.rand.IntN(2)], "FLUSH")
			case 1, 2:
				g.command("FUNCTION", "DELETE", name)
			case 3, 4:
				g.command("SCRIPT", "LOAD", fmt.Sprint("return ", n))
			case 5, 6:
				g.gone = !g.gone
			case 7:
				g.store, backups[i] = copyOf(t, g.store), copyOf(t, g.store)
				g.mover.Step(w.now, false, 0, kv.Migration{})
			case 8:
				if backups[i] != nil {
					g.store, g.incarnation = copyOf(t, backups[i]), g.incarnation+100
					g.mover.Step(w.now, false, 0, kv.Migration{})
				}
			default:
				g.command("FUNCTION", "LOAD", "REPLACE", libraryOf(name, fmt.Sprint("f", w.rand.IntN(4)), n))
			}
			for range w.rand.IntN(300) {
				w.step()
			}
		}
		w.faults = false
		for _, g := range w.groups {
			g.gone, g.up = false, true
		}
		w.groups[seed%3].command("FUNCTION", "LOAD", libraryOf("last", "last", 7))
		for range 6000 {
			w.step()
		}
		var versions []uint64
		for _, g := range w.groups {
			require.Equal(t, w.groups[0].programs(), g.programs(), "seed %d", seed)
			require.Equal(t, ":7\r\n", g.command("FCALL", "last", "0"), "seed %d", seed)
			versions = append(versions, g.store.ProgramsVersion())
		}
		for range 2500 {
			w.step()
		}
		require.True(t, slices.EqualFunc(w.groups, versions, func(g *group, v uint64) bool { return g.store.ProgramsVersion() == v }), "the groups come to rest")
	}
}

// programs describes the libraries and scripts of a group.
func (g *group) programs() string {
	exists := []string{"SCRIPT", "EXISTS"}
	for n := range 60 {
		exists = append(exists, script.SHA(fmt.Append(nil, "return ", n)))
	}
	return g.command("FUNCTION", "LIST", "WITHCODE") + g.command(exists...)
}

func TestFunctionsArriveBeforeTheShards(t *testing.T) {
	for seed := range seeds(8) {
		w := newSharingWorld(t, seed, 2)
		w.faults = false
		from, to := w.groups[0], w.groups[1]
		from.up, to.up = true, true
		from.command("SET", "key", "v")
		w.give(2)
		loads := 0
		w.until("the shard moves", func() bool {
			if w.serving("key") == from {
				loads++
				from.command("FUNCTION", "LOAD", "REPLACE", libraryOf("l", "f", loads))
			}
			return w.serving("key") == to
		})
		require.Equal(t, fmt.Sprintf(":%d\r\n", loads), to.command("FCALL", "f", "1", "key"), "seed %d", seed)
	}
}

func TestACatchUpPassesOverASilentGroup(t *testing.T) {
	w := newSharingWorld(t, 1, 3)
	w.faults = false
	for _, g := range w.groups {
		g.up = true
	}
	w.groups[1].gone = true
	w.groups[2].command("FUNCTION", "LOAD", libraryOf("l", "f", 1))
	var results []bool
	g := w.groups[0]
	g.mover.CatchUpOn([]*migrate.Topic{migrate.Programs}, migrate.Peers(new(g.store.Migration())), func(complete bool) { results = append(results, complete) })
	w.until("the catch-up ends", func() bool { return len(results) > 0 })
	require.Equal(t, []bool{false}, results)
	require.Equal(t, ":1\r\n", g.command("FCALL", "f", "0"))
}

func TestProgramsStayWithinTheirCluster(t *testing.T) {
	store := newSharingWorld(t, 1, 1).groups[0].store
	require.Empty(t, migrate.Programs.Refuse(store, 1, 0))
	for _, refusal := range []string{
		migrate.Programs.Refuse(store, 2, 0), migrate.Programs.Refuse(store, 1, 9), migrate.Programs.Refuse(kv.NewSharded(1), 1, 0),
	} {
		require.True(t, strings.HasPrefix(refusal, "ERR "), refusal)
	}
}
