package migrate_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

// Both groups replace all their members while shards move between them.
func TestMigrationFollowsNewAddresses(t *testing.T) {
	for seed := range seeds(3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newCluster(t, seed, 2)
			one, two := w.groups[0], w.groups[1]
			w.join(1)
			w.until("the beginning", w.atRest)
			w.fill("first")
			w.join(2)
			w.until("some shards are there", func() bool { return two.store.Keys() > int(5*seed) })
			one.moved, two.moved = "new:1", "new:2"
			w.until("the shards have moved", w.atRest)
			require.Equal(t, []shard.Group{{ID: 1, Servers: []string{"new:1"}}, {ID: 2, Servers: []string{"new:2"}}}, w.masters.Newest().Groups)
			require.Equal(t, uint64(4), w.masters.Newest().Num)
			require.Equal(t, map[string]int{"first": keys}, w.values())
		})
	}
}

func TestALeavingGroupReplacesAllItsMembers(t *testing.T) {
	for seed := range seeds(3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newCluster(t, seed, 2)
			one, two := w.groups[0], w.groups[1]
			w.join(1)
			w.join(2)
			w.until("the beginning", w.atRest)
			w.fill("first")
			before := two.store.Keys()
			require.NoError(t, w.ask("LEAVE", "1").Err())
			w.until("some shards are there", func() bool { return two.store.Keys() >= before+int(seed%3) })
			one.moved = "new:1"
			w.until("the group is drained", func() bool { return len(w.masters.Groups()) == 1 })
			require.Equal(t, keys, two.store.Keys())
			require.Equal(t, uint64(3), w.masters.Newest().Num)
		})
	}
}

func TestNewAddressesBringNoGroupBack(t *testing.T) {
	t.Parallel()
	w := newCluster(t, 1, 2)
	w.join(1)
	w.join(2)
	w.until("the beginning", w.atRest)
	w.groups[1].moved = "new:2" // its mover has not heard of the next config yet
	require.NoError(t, w.ask("LEAVE", "2").Err())
	for range 3000 {
		w.step()
	}
	require.Len(t, w.masters.Newest().Groups, 1)
}

func TestRefusedAddressesAreReported(t *testing.T) {
	t.Parallel()
	w := newCluster(t, 1, 2)
	w.join(1)
	w.join(2)
	w.until("the beginning", w.atRest)
	mover := w.groups[1].mover
	mover.SetAddresses([]string{addr(2), addr(1)})
	w.until("a refusal", func() bool { return mover.Problem() != "" })
	require.Contains(t, mover.Problem(), "address group:1 is in group 1")
	mover.SetAddresses([]string{addr(2)})
	w.until("its end", func() bool { return mover.Problem() == "" })
}
