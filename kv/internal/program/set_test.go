package program

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

func edit(p *Set, group shard.GroupID, date int64) *Edit {
	e := p.Edit(release.Current, new(work.Of(math.MaxInt/2)))
	e.Share(group, date)
	return e
}

func compiled(t *testing.T, source string) *script.Script {
	t.Helper()
	s, err := script.Compile(source, new(script.Allowance(Heaviest)), Rules(release.Current))
	require.NoError(t, err)
	return s
}

func libraryWith(t *testing.T, engine *Engine, name, function string) *script.Library {
	t.Helper()
	source := fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() end)", name, function)
	l, err := engine.loadAs(name, []byte(source), new(script.Allowance(Heaviest)))
	require.NoError(t, err)
	return l
}

func names(p *Set) (all []string) {
	for l := range p.Libraries {
		all = append(all, l.Name)
	}
	return all
}

func TestTheOldestScriptOfAKindMakesRoom(t *testing.T) {
	pinned, first, second := compiled(t, "return 0"), compiled(t, "return 1"), compiled(t, "return 2")
	before := NewSet()
	e := edit(before, 0, 0)
	e.AddScript(pinned, Loaded, Room{weight: Heaviest, memory: Heaviest})
	e.AddScript(first, Evaluated, Room{weight: int64(first.Weight), memory: Heaviest})
	e.AddScript(second, Evaluated, Room{weight: int64(second.Weight), memory: Heaviest})
	p := e.Result()
	require.Equal(t, []*script.Script{pinned.SourceOnly(), nil, second.SourceOnly()}, []*script.Script{p.Script(pinned.SHA), p.Script(first.SHA), p.Script(second.SHA)})
	require.EqualValues(t, pinned.Weight+second.Weight, p.Memory(release.Fifth))
	require.Equal(t, memoryOf(pinned), p.Memory(release.LightScripts))
	require.Equal(t, Counts{}, before.Counts(), "images share the old set")
}

func TestGroupsAgreeOnRivalLibrariesAndRestoreTheDormantOne(t *testing.T) {
	engine := new(Engine)
	a, b := edit(NewSet(), 1, 100), edit(NewSet(), 2, 200)
	require.NoError(t, a.Load(libraryWith(t, engine, "early", "f"), false))
	require.NoError(t, b.Load(libraryWith(t, engine, "late", "f"), false))
	for own, other := range map[*Set]*Set{a.Result(): b.Result(), b.Result(): a.Result()} {
		changes, _, _ := other.After(0)
		merged, _, err := own.Merged(changes, engine, release.Current, 0)
		require.NoError(t, err)
		require.Equal(t, []string{"late"}, names(merged))
		lacking, err := merged.Lacking(changes)
		require.NoError(t, err)
		require.Empty(t, lacking)

		back := NewSet()
		w := image.NewWriter(func(b []byte) error {
			in := wire.NewReader(b)
			kind, count := record.ReadHead(in)
			back.ReadRecord(in, kind, count, engine, release.Current)
			return in.Close()
		}, false)
		merged.Write(w)
		require.NoError(t, w.Err())
		e := edit(back, 1, 300)
		require.NoError(t, e.Delete("late"))
		require.Equal(t, []string{"early"}, names(e.Result()))
	}
}

func TestAFlushEmptiesTheCache(t *testing.T) {
	var cache Cache
	p, s := NewSet(), compiled(t, "return 1")
	cache.Add(p, s)
	require.Equal(t, s.SourceOnly(), cache.Get(p, s.SHA))
	e := edit(p, 0, 0)
	e.FlushScripts()
	require.Nil(t, cache.Get(e.Result(), s.SHA))
}

func TestAPenaltyCoversTheCallAndThenTheScriptForAMinute(t *testing.T) {
	var p Penalties
	// overrun spends a whole budget, and reports whether that was the tiny one.
	overrun := func(name, argument string, now int64) bool {
		c := &command.Call{
			Args: [][]byte{nil, nil, []byte(argument)}, DB: new(keyspace.Database), Now: now, Level: release.Current,
			Settings: &command.Settings{TimeLimit: 100}, Budget: new(work.Of(math.MaxInt / 2)),
		}
		var overran string
		limited := p.Limit(c, name, &overran)
		for c.Spend(work.PerMilli) {
		}
		limited.End()
		require.Equal(t, name, overran)
		return c.Budget.Refusal == ErrOwnPenalty
	}
	require.False(t, overrun("loop", "a", 0))
	require.True(t, overrun("loop", "a", 0))
	require.False(t, overrun("loop", "b", 0))
	require.False(t, overrun("loop", "c", 0))
	require.True(t, overrun("loop", "d", 0), "after three strikes")
	require.False(t, overrun("other", "a", 0))
	require.False(t, overrun("loop", "a", 100+penaltyMillis))
}
