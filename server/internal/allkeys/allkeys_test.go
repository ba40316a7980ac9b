package allkeys

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// world has three groups without replication. Shards may move between any two commands.
type world struct {
	t      *testing.T
	rand   *rand.Rand
	config *shard.Config
	stores map[shard.GroupID]*kv.Store
	keys   []string
	moves  int           // that are left
	down   shard.GroupID // 0: none
}

func newWorld(t *testing.T, seed uint64) *world {
	t.Helper()
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 1)), config: &shard.Config{Num: 1}, stores: make(map[shard.GroupID]*kv.Store)}
	for id := shard.GroupID(1); id <= 3; id++ {
		w.config.Groups = append(w.config.Groups, shard.Group{ID: id, Servers: []string{fmt.Sprint("group:", id)}})
		w.stores[id] = kv.NewSharded(id)
		w.stores[id].RaiseLevel(release.Current)
	}
	for id := range w.config.Owner {
		w.config.Owner[id] = shard.GroupID(1 + id/2000%3)
	}
	for id := range w.stores {
		w.apply(id, kv.MigrationFormat.AppendTakeConfig(nil, w.config, nil))
	}
	for i := range 200 {
		w.keys = append(w.keys, fmt.Sprintf("{%d}%d", i%40, i))
		require.NoError(t, w.execute(words("SET "+w.keys[i]+" v")).Err())
	}
	return w
}

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func (w *world) parse(reply []byte) resp.Value {
	v, err := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply()
	require.NoError(w.t, err)
	return v
}

func (w *world) apply(id shard.GroupID, command []byte) resp.Value {
	s := w.stores[id]
	s.Begin(s.Slot()+1, 1)
	v := w.parse(s.Apply(nil, command))
	require.NoError(w.t, v.Err())
	return v
}

// move gives one group the shards that another has in a random range.
func (w *world) move() {
	next, first := *w.config, w.rand.IntN(shard.Count)
	from := next.Owner[first]
	to := 1 + (from+shard.GroupID(w.rand.IntN(2)))%3
	for id := first; id < min(first+4000, shard.Count); id++ {
		if next.Owner[id] == from {
			next.Owner[id] = to
		}
	}
	next.Num++
	w.config = &next
	for id := range w.stores {
		w.apply(id, kv.MigrationFormat.AppendTakeConfig(nil, w.config, nil))
	}
	w.apply(from, kv.MigrationFormat.AppendFreeze(nil, next.Num, to, 0, 1<<30))
	batch, _ := w.stores[from].Shards().Outgoing(next.Num, to, 0)
	chunk, err := batch.ChunkAt(release.Current, nil, kv.MaxChunk)
	require.NoError(w.t, err)
	w.apply(to, kv.MigrationFormat.AppendInstall(nil, next.Num, from, chunk))
	w.apply(from, kv.MigrationFormat.AppendRelease(nil, next.Num, to))
}

func (w *world) execute(args [][]byte) resp.Value {
	if w.moves > 0 && w.rand.IntN(2) == 0 {
		w.moves--
		w.move()
	}
	p, refusal := kv.Prepare(args)
	require.Nil(w.t, refusal)
	switch id := w.config.Owner[p.Shard]; {
	case id == w.down:
		return failure("CLUSTERDOWN")
	case p.Write:
		return w.apply(id, p.Command.Append(nil))
	default:
		reply, _ := w.stores[id].Query(nil, 1, p.Command.Append(nil))
		return w.parse(reply)
	}
}

// run executes a command while some shards move.
func (w *world) run(line string, moves int) resp.Value {
	spec, _ := kv.Find(words(line))
	w.moves = moves
	return Cluster{Execute: w.execute, MaxReply: 1 << 20}.Run(spec, words(line))
}

func names(v resp.Value) (all []string) {
	for _, key := range v.Elems {
		all = append(all, string(key.Str))
	}
	return all
}

func TestEachCommandCoversAllKeysWhileShardsMove(t *testing.T) {
	for seed := range uint64(5) {
		w := newWorld(t, seed)
		require.EqualValues(t, len(w.keys), w.run("DBSIZE", 4).Int, "seed %d", seed)
		require.ElementsMatch(t, w.keys, names(w.run("KEYS *", 4)), "seed %d", seed)
		require.Contains(t, w.keys, string(w.run("RANDOMKEY", 1).Str))
		seen := make(map[string]bool)
		for cursor, n := "0", 0; n == 0 || cursor != "0"; n++ {
			page := w.run("SCAN "+cursor+" COUNT 13", 1)
			cursor = string(page.Elems[0].Str)
			for _, key := range names(page.Elems[1]) {
				seen[key] = true
			}
		}
		require.ElementsMatch(t, w.keys, slices.Collect(maps.Keys(seen)), "seed %d", seed)
		require.Equal(t, "OK", string(w.run("FLUSHALL", 6).Str))
		for _, s := range w.stores {
			require.Zero(t, s.Keys(), "seed %d", seed)
		}
		require.True(t, w.run("RANDOMKEY", 0).IsNull())
		w.execute(words("SET last v"))
		require.Equal(t, "last", string(w.run("RANDOMKEY", 2).Str))
	}
}

func TestAMissingGroupIsAFailure(t *testing.T) {
	w := newWorld(t, 1)
	w.down = 3
	for _, line := range []string{"DBSIZE", "KEYS *", "SCAN 4000", "FLUSHALL", "FLUSHDB"} {
		require.EqualError(t, w.run(line, 0).Err(), "CLUSTERDOWN", line)
	}
	w.down = 0
	require.EqualValues(t, len(w.keys), w.run("DBSIZE", 0).Int, "no flush has begun")

	failing := Cluster{Execute: func(args [][]byte) resp.Value {
		if w.stores[1].Keys() == 0 {
			w.down = 3
		}
		return w.execute(args)
	}}
	require.ErrorContains(t, failing.flush(words("FLUSHALL")).Err(), "UNKNOWNRESULT some groups are empty now")
	w.down = 0
	require.ErrorContains(t, Cluster{Execute: w.execute, MaxReply: 1000}.keys(words("KEYS *")).Err(), "use SCAN")
}

func TestEachCommandOnAllKeysHasACombiner(t *testing.T) {
	var found []string
	for _, spec := range kv.Commands().All() {
		r, _ := kv.Commands().Resolve(words(spec.Name + strings.Repeat(" 0", max(spec.Arity, -spec.Arity)-1)))
		if r.Spec == nil {
			continue
		}
		if p, _ := kv.PrepareResolved(r, 0, nil); spec.Group == "search" {
			require.True(t, p.OnAllKeys())
			require.ErrorContains(t, Cluster{}.Run(spec, r.Args).Err(), "not supported in a sharded cluster")
		} else if p.OnAllKeys() {
			found = append(found, spec.Name)
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(combiners)), found)
}
