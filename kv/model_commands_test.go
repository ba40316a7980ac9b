package kv_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
)

func (w *world) key() string { return w.keys[w.IntN(len(w.keys))] }

// neighbour returns the other key of the same shard.
func (w *world) neighbour(key string) string {
	i := slices.Index(w.keys, key)
	return w.keys[i^1]
}

// line returns a command on the keys of one shard. The values record all
// changes.
func (w *world) line() string { return w.lineOn(w.key()) }

func (w *world) lineOn(k string) string {
	other := w.neighbour(k)
	switch w.IntN(20) {
	case 0:
		return fmt.Sprintf("SET %s v%d PX %d", k, w.IntN(1000), 1+w.IntN(2000))
	case 1:
		return "DEL " + k
	case 2:
		return fmt.Sprintf("PEXPIRE %s %d", k, w.IntN(3000))
	case 3, 14, 15:
		return fmt.Sprintf("SET %s %s", k, strings.Repeat("x", 1+w.IntN(2000)))
	case 4:
		return fmt.Sprintf("SET %s v%d GET", k, w.IntN(1000))
	case 5:
		return "RENAME " + k + " " + other
	case 6:
		return "RENAMENX " + k + " " + other
	case 7:
		return fmt.Sprintf("COPY %s %s REPLACE", k, other)
	case 8:
		return fmt.Sprintf("SETRANGE %s %d abc", k, w.IntN(30))
	case 9:
		return fmt.Sprintf("GETEX %s PX %d", k, 1+w.IntN(3000))
	case 10:
		return fmt.Sprintf("MSETNX %s %d %s %d", k, w.IntN(1000), other, w.IntN(1000))
	case 11:
		return fmt.Sprintf("INCRBYFLOAT %s %d.25", k, w.IntN(1000))
	case 12:
		return []string{"GETDEL ", "UNLINK ", "PERSIST "}[w.IntN(3)] + k
	case 13:
		return fmt.Sprintf("SETNX %s %d", k, w.IntN(1000))
	default:
		return fmt.Sprintf("APPEND %s .%d", k, w.IntN(1000))
	}
}

func (w *world) prepare(line string) (kv.Command, shard.ID) {
	p, refusal := kv.Prepare(args(w.t, line))
	require.Nil(w.t, refusal, line)
	return p.Command, p.Shard
}

// serving returns a group to ask. In most cases that is the group that serves
// the shard.
func (w *world) serving(id shard.ID) *worldGroup {
	for _, g := range w.groups {
		if g.store().Shards().ShardState(id).Serves() && w.IntN(10) > 0 {
			return g
		}
	}
	return w.group()
}

// refused reports whether a reply refuses a command because the group does not
// serve the shard. It checks that the refusal is right.
func (w *world) refused(g *worldGroup, id shard.ID, reply string) bool {
	h := g.store().Migration()
	num := uint64(0)
	if h.Config != nil {
		num = h.Config.Num
	}
	want := !g.store().Shards().ShardState(id).Serves()
	require.Equal(w.t, want, reply == fmt.Sprintf("-%s %d %d\r\n", kv.CodeWrongShard, id, num))
	return want
}

// execute executes a command in the expected state, at the time of the group
// that executed it.
func (w *world) execute(g *worldGroup, id shard.ID, c kv.Command) string {
	tr := w.truth[id]
	if tr == nil {
		tr = &truth{store: kv.New()}
		w.truth[id] = tr
	}
	tr.by, tr.at = g, w.now
	tr.slot++
	tr.store.Begin(tr.slot, g.store().LogTime())
	before := w.state(tr, id)
	reply := string(tr.store.Apply(nil, c.Append(nil)))
	for key, after := range w.state(tr, id) {
		if after != before[key] {
			w.touched[key]++
		}
	}
	return reply
}

// arrived continues the expected state in the log time of another group. There,
// a key has at least its time to live at the source, and at most the time to
// live when it was last seen.
func (w *world) arrived(tr *truth, g *worldGroup, id shard.ID) {
	ask := func(s *kv.Store, now int64, name, key string) string {
		c := kv.Command{Args: [][]byte{[]byte(name), []byte(key)}}
		reply, ok := s.Query(nil, now, c.Append(nil))
		require.True(w.t, ok)
		return string(reply)
	}
	left := func(s *kv.Store, key string) (ms int64) {
		_, err := fmt.Sscanf(ask(s, s.LogTime(), "PTTL", key), ":%d\r\n", &ms)
		require.NoError(w.t, err)
		return ms
	}
	now := g.store().LogTime() - g.ahead
	next := kv.New()
	next.Begin(1, g.store().LogTime())
	for _, key := range w.keys {
		if shard.Of([]byte(key)) != id {
			continue
		}
		had, has := left(tr.store, key), left(g.store(), key)
		passed := (now - tr.at) / int64(time.Millisecond)
		switch {
		case had < 0:
			require.Equal(w.t, had, has, "%s: there for ever, or not at all", key)
		case has == -2:
			require.LessOrEqual(w.t, had, passed, "%s ends early", key)
		default:
			require.GreaterOrEqual(w.t, has, had-passed-1, "%s ends early", key)
			require.LessOrEqual(w.t, has, had+1, "%s lives longer", key)
		}
		if has == -2 {
			continue
		}
		value := ask(g.store(), g.store().LogTime(), "GET", key)
		require.Equal(w.t, ask(tr.store, tr.store.LogTime(), "GET", key), value, key)
		_, value, _ = strings.Cut(strings.TrimSuffix(value, "\r\n"), "\r\n")
		set := kv.Command{Args: [][]byte{[]byte("SET"), []byte(key), []byte(value)}}
		if has >= 0 {
			set.Args = append(set.Args, []byte("PX"), strconv.AppendInt(nil, has, 10))
		}
		require.Equal(w.t, "+OK\r\n", string(next.Apply(nil, set.Append(nil))))
	}
	tr.store, tr.slot, tr.by, tr.at = next, 1, g, now
}

// state returns the values and the expiries of the keys of a shard.
func (w *world) state(tr *truth, id shard.ID) map[string]string {
	state := map[string]string{}
	for _, key := range w.keys {
		if shard.Of([]byte(key)) != id {
			continue
		}
		for _, name := range []string{"GET", "PEXPIRETIME"} {
			c := kv.Command{Args: [][]byte{[]byte(name), []byte(key)}}
			reply, ok := tr.store.Query(nil, tr.store.LogTime(), c.Append(nil))
			require.True(w.t, ok)
			state[key] += string(reply)
		}
	}
	return state
}

// worldWatch is a token of a key, with the state of the key at that time.
type worldWatch struct {
	kv.Watched
	by      *worldGroup
	touched int
	there   bool
}

// query sends a read to one replica of a group that may serve the shard.
func (w *world) query(g *worldGroup, line string) string {
	c, _ := w.prepare(line)
	s := g.replicas[w.IntN(2)]
	reply, ok := s.Query(nil, s.LogTime(), c.Append(nil))
	require.True(w.t, ok)
	return string(reply)
}

func (w *world) command(line string) {
	c, id := w.prepare(line)
	g := w.serving(id)
	if reply := w.apply(g, c.Append(nil)); !w.refused(g, id, reply) {
		require.Equal(w.t, w.execute(g, id, c), reply)
	}
}

// flush makes a group remove all keys of the shards that it serves. Other
// shards keep their keys.
func (w *world) flush(g *worldGroup) {
	p, refusal := kv.Prepare(args(w.t, "FLUSHALL"))
	require.Nil(w.t, refusal)
	require.Equal(w.t, "+OK\r\n", w.apply(g, p.Command.Append(nil)))
	require.Zero(w.t, g.store().Keys())
	for i := 0; i < len(w.keys); i += 2 {
		if id := shard.Of([]byte(w.keys[i])); g.store().Shards().ShardState(id).Serves() {
			w.execute(g, id, p.Command)
		}
	}
	w.flushed++
}
