package migrate_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
	"diskv/shard/mark"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// marked is a cluster under load that keeps its state at every reported position.
type marked struct {
	*world
	images map[[2]uint64]image // by group and slot
	counts [keys]int           // acknowledged increments
	skew   int                 // most steps between the answers of two groups
}

func newMarked(t *testing.T, seed uint64) *marked {
	t.Helper()
	m := &marked{world: newCluster(t, seed, 3), images: make(map[[2]uint64]image), skew: 60}
	m.join(1)
	m.until("the beginning", m.atRest)
	m.fill("0")
	return m
}

func (m *marked) load(steps int) {
	for range steps {
		m.step()
		key := m.rand.IntN(keys)
		if g := m.serving(strconv.Itoa(key)); g != nil {
			g.command("INCR", strconv.Itoa(key))
			m.counts[key]++
		}
	}
}

// cluster answers in a random order, while the migrations continue.
func (m *marked) cluster() mark.Cluster {
	return mark.Cluster{Ask: func(groups []shard.Group, command ...string) []mark.Answer {
		answers := make([]mark.Answer, len(groups))
		for _, i := range m.rand.Perm(len(groups)) {
			m.load(m.rand.IntN(m.skew))
			answers[i] = m.position(groups[i].ID, command[1:])
		}
		return answers
	}}
}

func (m *marked) position(id shard.GroupID, order []string) mark.Answer {
	p, state := mark.OfMasters(m.masters, 1), image(m.masters.Image())
	if id != 0 {
		g := m.groups[id-1]
		if g.gone {
			return mark.Answer{Err: errors.New("silence")}
		}
		if len(order) > 0 {
			g.mover.Hold(order[0] == string(mark.Hold))
		}
		p, state = mark.OfStore(g.store, g.incarnation), g.store.Image()
	}
	m.images[[2]uint64{uint64(id), p.Slot}] = state
	return mark.Answer{Reply: read(m.t, p.Append(nil))}
}

func (m *marked) take() []mark.Position {
	m.t.Helper()
	positions, err := m.cluster().Take(nil)
	require.NoError(m.t, err)
	return positions
}

// restore returns a copy of the cluster. A request to another network fails the test.
func (m *marked) restore(positions []mark.Position, network string) *world {
	m.t.Helper()
	w := newCluster(m.t, m.rand.Uint64(), len(m.groups))
	w.network = network
	incarnation := func(id shard.GroupID) uint64 { return 2000 + uint64(id) }
	r := shard.Relocation{Lineage: 7, Servers: make(map[shard.GroupID][]string)}
	for _, g := range w.groups {
		r.Servers[g.id], g.gone = []string{network + addr(g.id)}, true
	}
	for _, p := range positions {
		records := recordsOf(m.t, m.images[[2]uint64{uint64(p.ID), p.Slot}])
		if p.ID == 0 {
			masters, err := master.Restore(records)
			require.NoError(m.t, err)
			masters.Relocate(r, incarnation)
			w.masters = masters
			continue
		}
		store, err := kv.Restore(records)
		require.NoError(m.t, err)
		store.Shards().Relocate(r)
		g := w.groups[p.ID-1]
		g.store, g.slot, g.incarnation, g.gone = copyOf(m.t, store), p.Slot, incarnation(p.ID), false
		g.mover = migrate.New(migrate.Options{Group: p.ID})
	}
	return w
}

// requireCounts waits for the migrations of a restored cluster, and checks every key.
func (w *world) requireCounts(least, most [keys]int) {
	w.t.Helper()
	w.until("the restored migrations end", w.atRest)
	for i := range keys {
		key := strconv.Itoa(i)
		n, err := strconv.Atoi(strings.Fields(w.serving(key).command("GET", key) + " lost")[1])
		require.NoError(w.t, err, "key %d", i)
		require.True(w.t, least[i] <= n && n <= most[i], "key %d: %d is not from %d to %d", i, n, least[i], most[i])
	}
}

func awaiting(p mark.Position) bool { return p.Awaiting }

func TestMarksDuringMigrationsHoldEachShardOnce(t *testing.T) {
	for seed := range seeds(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			m := newMarked(t, seed)
			moving := 0
			for _, change := range []string{"JOIN 2 group:2", "JOIN 3 group:3", "LEAVE 1", "MOVE 0-9000 3", "JOIN 1 group:1"} {
				require.NoError(t, m.ask(strings.Fields(change)...).Err())
				for range 2 {
					m.load(m.rand.IntN(400))
					before := m.counts
					positions := m.take()
					m.restore(positions, "new-").requireCounts(before, m.counts)
					if slices.ContainsFunc(positions, awaiting) {
						moving++
					}
				}
			}
			require.Greater(t, moving, 4)
			m.requireCounts(m.counts, m.counts)
		})
	}
}

func TestMarksAdvanceWhileAGroupIsDown(t *testing.T) {
	m := newMarked(t, 1)
	m.join(2)
	m.join(3)
	m.until("three groups", m.atRest)
	before := m.counts
	earlier := m.take()
	first := m.masters.Newest().Ranges(1)[0]
	require.NoError(t, m.ask("MOVE", first.String(), "2").Err())
	m.until("a migration", func() bool { return len(m.groups[1].store.Migration().Incoming) > 0 })
	m.load(300)
	during := m.take()
	m.load(300)
	m.groups[0].gone = true
	_, err := m.cluster().Take(nil)
	require.EqualError(t, err, "group 1 at [group:1]: silence")

	require.Equal(t, earlier, m.cluster().Advance(earlier), "all have another config")
	for key := range keys {
		if m.serving(strconv.Itoa(key)) == m.groups[2] {
			before[key] = m.counts[key]
		}
	}
	positions := m.cluster().Advance(during)
	require.Equal(t, during[1:3], positions[1:3], "source and target keep their slots")
	m.restore(positions, "new-").requireCounts(before, m.counts)

	require.NoError(t, m.ask("FORFEIT", "1").Err())
	positions = m.take()
	require.Len(t, positions, 3)
	w := m.restore(positions, "new-")
	w.until("the copy gives the group up too", w.atRest)
}

// An operator restores a cluster in place, and one original still runs. As a source it
// has released the shards, and as a target it has received them.
func TestRestoredGroupsIgnoreAnOriginal(t *testing.T) {
	m := newMarked(t, 1)
	m.groups[0].mover = migrate.New(migrate.Options{Group: 1}) // one batch
	m.groups[1].mover = migrate.New(migrate.Options{Group: 2, ChunkBytes: 600})
	m.skew = 1
	m.join(2)
	m.until("some shards are there", func() bool { return m.groups[1].store.Keys() > 0 })
	positions := m.take()
	require.True(t, slices.ContainsFunc(positions, awaiting))
	m.until("the original migration ends", m.atRest)
	for i, original := range m.groups[:2] {
		w := m.restore(positions, "")
		restored := w.groups[i]
		original.mover = migrate.New(migrate.Options{Group: original.id})
		w.groups[i] = original
		for range 3000 {
			w.step()
		}
		require.True(t, original.store.Migration().Detached)
		w.groups[i] = restored
		w.requireCounts(m.counts, m.counts)
	}
}
