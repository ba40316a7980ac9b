package kv_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/mix"
	"diskv/tests/support/seed"
)

func contentOf(t *testing.T, v kv.Value) string {
	t.Helper()
	if !v.Exists() {
		return ""
	}
	it, err := v.Load()
	require.NoError(t, err)
	if it.Collection != nil {
		it.Value = it.Collection.Payload(0)
	}
	return fmt.Sprint(it.Type, it.Expiry, string(it.Value))
}

// Large collections are edited in place, and their memory is reused. A trace must prevent that, but change no result.
func TestTracedValuesFormAChainAndStayValid(t *testing.T) {
	traced, plain := kvtest.New(t), kvtest.New(t)
	last, kept := map[string]string{}, map[*kv.Value]string{}
	traced.Store.Trace(func(e *kv.Effect) {
		for c := range e.Changes() {
			name := fmt.Sprintf("%d %q", c.DB, c.Key)
			require.Equal(t, last[name], contentOf(t, c.Before), "%s in slot %d", name, e.Slot)
			last[name] = contentOf(t, c.After)
			kept[&c.After] = last[name]
		}
	})
	do := func(args [][]byte) {
		require.Equal(t, plain.DoArgs(args), traced.DoArgs(args))
		for _, m := range []*kvtest.Machine{traced, plain} {
			kvtest.EndStall(m.Store)
			m.Sleep(50 * time.Millisecond)
		}
	}
	traced.Store.RaiseLevel(release.Current)
	plain.Store.RaiseLevel(release.Current)
	source := mix.Source{Random: rand.New(rand.NewPCG(seed.Of(t), 0)), Date: kvtest.Epoch / int64(time.Second)}
	for i := range 2000 {
		if i%200 == 0 {
			do([][]byte{[]byte("EVAL"), []byte(mix.Grow), []byte("0"), []byte("150")})
		}
		do(source.Draw())
	}
	require.Equal(t, plain.Store.Digest(), traced.Store.Digest())
	require.Greater(t, len(kept), 300)
	for v, content := range kept {
		require.Equal(t, content, contentOf(t, *v))
	}
}

func TestTraceSeparatesAnExpiredKeyFromTheCommandThatMeetsIt(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	m.Expect(`EVAL "for i = 1, 600 do redis.call('SET', i, 'old', 'PX', 10) end redis.call('SET', 'k', 'old', 'PX', 20)" 0`, "")
	var got []string
	m.Store.Trace(func(e *kv.Effect) {
		for c := range e.ChangesOf([]byte("k")) {
			got = append(got, fmt.Sprint(e.N, e.Cause == kv.ByExpiry, c.Before.Exists(), c.After.Exists()))
		}
	})
	m.Sleep(time.Second) // more keys expire than one batch removes
	m.Expect("SET k new", "OK")
	require.Equal(t, []string{"1 true true false", "1 false false true"}, got)
}

func TestTraceFollowsAKeyToItsNextGroup(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 0, shard.Count-1))
	from, to := kvtest.NewGroup(t, 1), kvtest.NewGroup(t, 2)
	from.Take(c[1], c[0])
	to.Take(c[1], c[0])
	from.Expect("SET k v", "OK")
	var got []string
	for _, m := range []*kvtest.Machine{from, to} {
		m.Store.Trace(func(e *kv.Effect) {
			for change := range e.Changes() {
				got = append(got, fmt.Sprint(e.Cause == kv.ByShardMove, e.N, e.Tenure(change.Key), change.After.Exists()))
			}
		})
		m.Take(c[2], nil)
	}
	to.Pull(from, 1<<20)
	require.Equal(t, []string{"true 1 1 false", "true 1 2 true"}, got)
}

func TestNarrowKeepsOnlyTheEditsOfLargeCollections(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	m.DoArgs([][]byte{[]byte("EVAL"), []byte(mix.Grow), []byte("0"), []byte("1000")})
	var got string
	m.Store.Trace(func(e *kv.Effect) {
		for c := range e.Changes() {
			old, err := c.Before.Load()
			require.NoError(t, err)
			next, err := c.After.Load()
			require.NoError(t, err)
			before, after := old.Collection.Narrow(next.Collection)
			got = ""
			for _, side := range []*kv.Collection{before, after} {
				for element := range side.Elements() {
					if word := string(element[0]); word != "head" && word != "group" {
						got += fmt.Sprintf("%s", element)
					}
				}
				got += ";"
			}
		}
	})
	for _, tt := range []struct{ command, want string }{
		{"HSET {t}h1 m7919 new", "[m7919 1];[m7919 new];"},
		{"SADD {t}e1 new", ";[new];"},
		{"ZADD {t}z1 5 m7919", "[0.14285714285714285 m7919];[5 m7919];"},
		{"LINSERT {t}l1 AFTER m7919 new", ";[new];"},
		{"LPOP {t}l1", "[m7919];;"},
		{"XADD {t}x1 2-0 f v", ";[entry 2-0 f v];"},
	} {
		m.Do(tt.command)
		require.Equal(t, tt.want, got, tt.command)
	}
}
