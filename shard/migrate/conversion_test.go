package migrate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// prepare runs at most steps questions of a new conversion of group 1.
func (w *world) prepare(steps int, servers ...string) (*shard.Config, error) {
	c := migrate.Conversion{Group: shard.Group{ID: 1, Servers: servers}, Incarnation: incarnationOf(1)}
	for ; steps > 0 && c.First() == nil; steps-- {
		if err := c.Answered(w.answer(migrate.Request{Args: c.Question()})); err != nil {
			return nil, err
		}
	}
	return c.First(), nil
}

func TestConversionContinuesAfterEveryStep(t *testing.T) {
	for steps := range 6 {
		w := newCluster(t, uint64(steps), 2)
		plain, heir := w.groups[0], w.groups[1]
		plain.store, plain.gone = kv.New(), true // a plain group runs no mover, and answers no other group
		plain.store.RaiseLevel(release.Second)
		heir.store.RaiseLevel(release.Second)
		plain.command("SET", "foo", "v")
		plain.command("DISKV.ACL", "SETUSER", "app", "on")

		_, err := w.prepare(steps, addr(1))
		require.NoError(t, err)
		if w.masters.Newest().Num > 0 {
			w.join(2) // an operator need not wait
		}
		first, err := w.prepare(10, addr(1), "added:1")
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n", plain.apply(kv.MigrationFormat.AppendConvert(nil, first, []string{"m:1"})))
		plain.gone = false
		w.join(1)
		w.join(2)
		w.until("the shard moves", func() bool { return w.serving("foo") == heir })
		require.NotNil(t, heir.store.Users().Named("app"), "users precede the first shard")
		require.Equal(t, "$1\r\nv\r\n", heir.command("GET", "foo"))
		require.True(t, migrate.Knows(w.answer(migrate.Request{Args: migrate.AskStanding(1, incarnationOf(1))})))
	}
}

func TestConversionRefusesShardmastersInUse(t *testing.T) {
	for want, use := range map[string]func(w *world){
		"have other groups already":   func(w *world) { w.join(2) },
		"another group 1, at other:1": func(w *world) { w.ask("JOIN", "1", "other:1") },
		"has been part": func(w *world) {
			w.join(1)
			w.until("an empty group at the same address serves", w.atRest)
		},
		"of the shardmasters' cluster before": func(w *world) {
			w.join(2)
			w.join(1)
		},
	} {
		w := newCluster(t, 1, 1)
		use(w)
		before := w.masters.Newest()
		_, err := w.prepare(10, addr(1))
		require.ErrorIs(t, err, migrate.ErrTaken)
		require.ErrorContains(t, err, want)
		require.Same(t, before, w.masters.Newest())
	}
}
