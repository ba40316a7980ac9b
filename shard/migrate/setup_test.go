package migrate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard/migrate"
)

// newSetupWorld returns a world whose groups share users and settings. The first group has all shards.
func newSetupWorld(t *testing.T, seed uint64, groups int) *world {
	t.Helper()
	w := newWorld(t, seed, groups)
	for _, g := range w.groups {
		g.store.RaiseLevel(release.SharedSetup)
	}
	w.give(1)
	w.until("the first config", w.settled)
	return w
}

// setup describes the users and shared settings of a group.
func (g *group) setup() string {
	lines := []string{fmt.Sprint(g.store.Users().AllChannels)}
	for _, u := range g.store.Users().All() {
		lines = append(lines, u.Line())
	}
	for _, s := range kv.GroupSettings {
		if s.Shared() {
			lines = append(lines, s.Name+" "+s.Format(g.store.Setting(s)))
		}
	}
	return strings.Join(lines, "\n")
}

// randomEdit returns a command that changes a user or a setting.
func (w *world) randomEdit(n int) []string {
	name := fmt.Sprint("u", w.rand.IntN(3))
	edits := [][]string{
		{"DISKV.ACL", "DELUSER", name},
		{"DISKV.ACL", "SETUSER", name, "on", "+get", fmt.Sprint("~", n)},
		{"DISKV.ACL", "SETUSER", name, "off"},
		{"DISKV.ACL", "SETUSER", name, "resetpass", "#" + acl.Hash(fmt.Sprint(n))},
		{"DISKV.ACL", "SETUSER", acl.Default, "resetpass", "#" + acl.Hash(fmt.Sprint(n))},
		{"DISKV.ACL", "LOAD", name + " on nopass +set"},
		{"DISKV.ACL", "CHANNELS", []string{"allchannels", "resetchannels"}[n%2]},
		{"DISKV.SETTINGS", "lfu-log-factor", fmt.Sprint(9 + n%3)},
		{"DISKV.SETTINGS", "maxmemory", fmt.Sprint(1<<40 + n), "lfu-decay-time", fmt.Sprint(n)},
	}
	return edits[w.rand.IntN(len(edits))]
}

// While shards move, messages are lost and leaders change, the cluster behaves like one store that gets
// all answered edits.
func TestAnsweredEditsOfTheSetupHoldEverywhere(t *testing.T) {
	for seed := range seeds(3) {
		w := newSetupWorld(t, seed, 3)
		model := &group{store: kv.New()}
		model.store.RaiseLevel(release.SharedSetup)
		for n := range 16 {
			g, edit := w.groups[w.rand.IntN(len(w.groups))], w.randomEdit(n)
			caps := w.memoryCaps()
			require.NotContains(t, g.command(edit...)+model.command(edit...), "ERR")
			caps[g.id-1] = g.store.MemoryCap()
			if n == 8 {
				w.reconfigure()
			}
			w.spread(migrate.Setup, g)
			for _, g := range w.groups {
				require.Equal(t, model.setup(), g.setup(), "seed %d, %v", seed, edit)
			}
			if n < 8 { // a group takes the limit of others only with its first shards
				require.Equal(t, caps, w.memoryCaps(), "seed %d", seed)
			}
		}
	}
}

func (w *world) memoryCaps() (caps []int64) {
	for _, g := range w.groups {
		caps = append(caps, g.store.MemoryCap())
	}
	return caps
}

// Nobody waits for an edit here. Groups are cut off, restart from images, and start anew from old ones.
func TestConcurrentEditsOfTheSetupConverge(t *testing.T) {
	for seed := range seeds(8) {
		w := newSetupWorld(t, seed, 3)
		backups := make([]*kv.Store, len(w.groups))
		for n := range 50 {
			i := w.rand.IntN(len(w.groups))
			switch g := w.groups[i]; w.rand.IntN(10) {
			case 0, 1:
				g.gone = !g.gone
			case 2:
				g.store, backups[i] = copyOf(t, g.store), copyOf(t, g.store)
				g.mover.Step(w.now, false, 0, kv.Migration{})
			case 3:
				if backups[i] != nil {
					g.store, g.incarnation = copyOf(t, backups[i]), g.incarnation+100
					g.mover.Step(w.now, false, 0, kv.Migration{})
				}
			default:
				g.command(w.randomEdit(n)...)
			}
			for range w.rand.IntN(300) {
				w.step()
			}
		}
		w.faults = false
		for _, g := range w.groups {
			g.gone, g.up = false, true
		}
		w.groups[seed%3].command("DISKV.ACL", "DELUSER", "fired")
		w.groups[(seed+1)%3].command("DISKV.ACL", "SETUSER", "fired", "on", "nopass") // it has missed the deletion
		for range 6000 {
			w.step()
		}
		var versions []uint64
		for _, g := range w.groups {
			require.Equal(t, w.groups[0].setup(), g.setup(), "seed %d", seed)
			require.Nil(t, g.store.Users().Named("fired"), "seed %d", seed)
			versions = append(versions, g.store.SetupVersion())
		}
		for range 2500 {
			w.step()
		}
		require.True(t, slices.EqualFunc(w.groups, versions, func(g *group, v uint64) bool { return g.store.SetupVersion() == v }), "the groups come to rest")
	}
}

func TestARevocationArrivesBeforeTheShards(t *testing.T) {
	for seed := range seeds(8) {
		w := newSetupWorld(t, seed, 2)
		w.faults = false
		from, to := w.groups[0], w.groups[1]
		from.up, to.up = true, true
		from.command("SET", "key", "v")
		w.give(2)
		w.until("the shard moves", func() bool {
			if w.serving("key") == from {
				from.command("DISKV.ACL", "SETUSER", "app", "resetpass", "#"+acl.Hash(w.now.String()))
			}
			return w.serving("key") == to
		})
		require.Equal(t, from.setup(), to.setup(), "seed %d", seed)
	}
}

func TestAGroupOfALowerLevelGetsTheEditsAfterItsRise(t *testing.T) {
	w := newSharingWorld(t, 1, 2)
	ahead, behind := w.groups[0], w.groups[1]
	ahead.store.RaiseLevel(release.SharedSetup)
	ahead.command("DISKV.ACL", "SETUSER", "app", "on")
	ahead.command("FUNCTION", "LOAD", libraryOf("l", "f", 1))
	w.spread(migrate.Programs, ahead)
	require.Nil(t, behind.store.Users().Named("app"))
	behind.store.RaiseLevel(release.SharedSetup)
	w.until("the edit arrives", func() bool { return behind.setup() == ahead.setup() })
}
