package migrate_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard/migrate"
)

func TestForfeitedGroupReturns(t *testing.T) {
	for seed := range seeds(6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newCluster(t, seed, 3)
			two := w.groups[1]
			two.gone = true
			w.join(1)
			w.join(3)
			w.until("the beginning", w.atRest)
			w.fill("first")
			two.gone = false
			w.join(2)
			w.until("2 awaits", func() bool { return len(two.store.Migration().Incoming) > 0 })
			w.until("2 has nearly everything", func() bool {
				in := two.store.Migration().Incoming
				return len(in) == 1 && in[0].Shards < 700
			})
			two.gone = true
			for range 50 {
				w.step()
			}
			left := two.store.Migration().Incoming
			require.NotEmpty(t, left)
			require.NoError(t, w.ask("FORFEIT", "2").Err())
			for range 5 {
				w.step()
			}
			two.gone = false
			two.mover = migrate.New(migrate.Options{Group: 2})
			two.store = copyOf(t, two.store)
			for range 6000 { // six seconds
				w.step()
			}
			w.until("the others have its shards", w.atRest)
			require.Equal(t, map[string]int{"first": keys}, w.values())
		})
	}
}
