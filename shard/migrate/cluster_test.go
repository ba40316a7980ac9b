package migrate_test

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// newCluster returns a world with a real shardmaster.
func newCluster(t *testing.T, seed uint64, groups int) *world {
	t.Helper()
	w := newWorld(t, seed, groups)
	w.faults = false
	w.masters, w.census = master.New(), migrate.NewCensus()
	return w
}

// ask executes a command on the shardmaster.
func (w *world) ask(words ...string) resp.Value {
	w.t.Helper()
	args := [][]byte{[]byte(master.Name)}
	for _, word := range words {
		args = append(args, []byte(word))
	}
	p, refusal := master.Prepare(args)
	require.Nil(w.t, refusal)
	if !p.Write {
		reply, _ := w.masters.Query(nil, 0, p.Encoded)
		return read(w.t, reply)
	}
	w.masters.Begin(w.masters.Slot()+1, 0)
	return read(w.t, w.masters.Apply(nil, p.Encoded))
}

// join adds a group to the cluster.
func (w *world) join(id shard.GroupID) {
	w.t.Helper()
	require.NoError(w.t, w.ask("JOIN", fmt.Sprint(id), addr(id)).Err())
}

// count runs the census: the shardmaster asks the groups for their progress.
func (w *world) count() {
	if w.masters == nil {
		return
	}
	out := w.census.Step(w.now, true, w.masters.Newest().Num, w.masters.Groups())
	w.carry(out.Requests, w.census.Answered)
	for _, cmd := range out.Propose {
		w.later(func() {
			w.masters.Begin(w.masters.Slot()+1, 0)
			require.NoError(w.t, read(w.t, w.masters.Apply(nil, cmd)).Err())
		})
	}
}

// until advances the time until a condition holds. Throughout, it checks that
// no two groups serve the same shard.
func (w *world) until(what string, done func() bool) {
	w.t.Helper()
	for i := 0; !done(); i++ {
		if i >= 120_000 {
			w.t.Fatalf("two minutes: %s", what)
		}
		w.step()
		if i%10 == 0 {
			for key := range keys {
				w.serving(strconv.Itoa(key))
			}
		}
	}
}

// keys is the number of keys in the groups.
const keys = 100

// atRest reports whether the shardmaster knows that every group is settled and
// drained.
func (w *world) atRest() bool {
	for _, g := range w.masters.Groups() {
		if g.Leaving || g.Settled != w.masters.Newest().Num || !g.Drained {
			return false
		}
	}
	return true
}

// fill sets every key at its current group.
func (w *world) fill(value string) {
	w.t.Helper()
	for i := range keys {
		key := strconv.Itoa(i)
		require.Equal(w.t, "+OK\r\n", w.serving(key).command("SET", key, value))
	}
}

// values counts the keys by their value.
func (w *world) values() map[string]int {
	w.t.Helper()
	count := make(map[string]int)
	for i := range keys {
		g := w.serving(strconv.Itoa(i))
		require.NotNil(w.t, g, "key %d", i)
		count[strings.Fields(g.command("GET", strconv.Itoa(i)) + " none")[1]]++
	}
	return count
}

type image interface {
	Records(add func([]byte) error) error
}

func recordsOf(t *testing.T, of image) (next func() ([]byte, error)) {
	t.Helper()
	var records [][]byte
	require.NoError(t, of.Records(func(b []byte) error {
		records = append(records, append([]byte(nil), b...))
		return nil
	}))
	return func() ([]byte, error) {
		if len(records) == 0 {
			return nil, io.EOF
		}
		first := records[0]
		records = records[1:]
		return first, nil
	}
}

func copyOf(t *testing.T, s *kv.Store) *kv.Store {
	t.Helper()
	back, err := kv.Restore(recordsOf(t, s.Image()))
	require.NoError(t, err)
	return back
}

// A group loses its disks while it receives shards. The previous owner still
// has the shards that the group had not fetched. The other shards restart
// empty, and nobody waits for the lost group.
func TestForfeitLostGroup(t *testing.T) {
	for seed := range seeds(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newCluster(t, seed, 3)
			one, two, three := w.groups[0], w.groups[1], w.groups[2]
			three.gone = true
			w.join(1)
			w.until("the beginning", w.atRest)
			w.fill("first")
			w.join(2)
			w.until("some shards are there", func() bool { return two.store.Keys() > int(5*seed) })
			two.gone = true
			had := two.store.Keys()

			for _, words := range [][]string{{"LEAVE", "2"}, {"MOVE", "0-5000", "1"}} {
				if seed%2 == 0 {
					require.NoError(t, w.ask(words...).Err())
				}
			}
			three.gone = false
			w.join(3)
			for range 5000 {
				w.step()
			}
			require.False(t, w.atRest(), "everybody waits for group 2")
			require.NoError(t, w.ask("FORFEIT", "2").Err())
			w.until("it is given up", w.atRest)
			require.Len(t, w.masters.Groups(), 2)
			values := w.values()
			require.Equal(t, keys, values["first"]+values["none"], "%v", values)
			require.GreaterOrEqual(t, values["first"], keys-had)
			require.Positive(t, one.store.Keys())
			require.Positive(t, three.store.Keys())
			w.fill("second")

			two.gone = false
			two.mover = migrate.New(migrate.Options{Group: 2})
			two.store = copyOf(t, two.store)
			for range 3000 {
				w.step()
			}
			require.True(t, two.store.Migration().Detached, "should it come back it serves nothing")
			require.Contains(t, two.mover.Problem(), "this group is retired")
			require.Equal(t, map[string]int{"second": keys}, w.values())
		})
	}
}

// Group 1 continues with an old state of one member. Since then, it has given
// away some shards and received others.
func TestRecoveredGroupServesItsShards(t *testing.T) {
	for seed := range seeds(6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newCluster(t, seed, 3)
			one, two := w.groups[0], w.groups[1]
			w.join(1)
			w.until("the beginning", w.atRest)
			w.fill("first")
			if seed%3 > 0 {
				w.join(2)
				w.until("some shards are there", func() bool { return two.store.Keys() > int(3*seed) })
			}
			survivor := copyOf(t, one.store)
			w.join(2)
			if seed%2 == 0 {
				w.until("group 2 has its shards", w.atRest)
				w.fill("second")
				require.NoError(t, w.ask("MOVE", "3000-9000", "1").Err())
				w.until("some come back", func() bool { return seed%4 == 0 || w.atRest() })
				w.join(3)
			}
			for range 30 * seed {
				w.step()
			}

			old := *one
			survivor.BeginAnew()
			one.store, one.incarnation, one.mover = survivor, 77, migrate.New(migrate.Options{Group: 1, ChunkBytes: 600, BatchBytes: 100})
			w.until("everything is served again", func() bool { return w.atRest() && !one.store.Migration().Detached })
			values := w.values()
			require.Equal(t, keys, values["first"]+values["second"]+values["none"], "%v", values)
			require.Positive(t, one.store.Keys())
			w.fill("third")

			// The old members still run elsewhere, and learn that they are
			// retired.
			old.mover = migrate.New(migrate.Options{Group: 1})
			for range 3000 {
				w.step()
				out := old.mover.Step(w.now, true, old.incarnation, old.store.Migration())
				for _, req := range out.Requests {
					v := w.answer(req)
					if v.Kind == 0 {
						old.mover.Answered(req.ID, v, errors.New("silence"))
						continue
					}
					old.mover.Answered(req.ID, v, nil)
				}
				for _, cmd := range out.Propose {
					old.apply(cmd)
				}
			}
			require.True(t, old.store.Migration().Detached)
			require.Equal(t, map[string]int{"third": keys}, w.values())
		})
	}
}
