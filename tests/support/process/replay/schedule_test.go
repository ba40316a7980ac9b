package replay

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPlanFollowsFromTheSeed(t *testing.T) {
	for _, s := range Scenarios {
		for _, members := range []int{3, 5} {
			plan := s.plan(members, time.Hour, 7)
			require.Equal(t, plan, s.plan(members, time.Hour, 7))
			if len(s.kinds) == 0 {
				require.Empty(t, plan)
				continue
			}
			require.NotEqual(t, plan, s.plan(members, time.Hour, 8))
			require.Equal(t, plan[:10], s.plan(members, time.Hour/2, 7)[:10], "a shorter run begins alike")
			seen := make(map[string]int)
			for i, f := range plan {
				require.Equal(t, i+1, f.N)
				require.True(t, f.fits(members), "%+v", f)
				require.Positive(t, f.After)
				require.Contains(t, Kinds, f.Kind)
				seen[f.Kind]++
			}
			for _, k := range s.kinds {
				require.Greater(t, seen[k], 100, "%s of %s", k, s.Name)
			}
		}
	}
}

// The rule must hold for every order of calls.
func TestAtMostAMinorityIsFaulty(t *testing.T) {
	for _, members := range []int{3, 4, 5, 7} {
		random := rand.New(rand.NewPCG(1, uint64(members)))
		b := &budget{size: members}
		faulty := make(map[int]bool)
		var taken [][]int
		refused, all := 0, 0
		for range 5000 {
			if len(taken) > 0 && random.IntN(2) == 0 {
				i := random.IntN(len(taken))
				b.release(taken[i])
				for _, m := range taken[i] {
					delete(faulty, m)
				}
				taken = append(taken[:i], taken[i+1:]...)
			}
			f := Fault{Count: 1 + random.IntN(minority(members)), Seed: random.Uint64(), Leader: random.IntN(2) == 0}
			if random.IntN(10) == 0 {
				f.Count = members
			}
			leader := random.IntN(members+1) - 1
			got := b.take(f, func(m int) bool { return m == leader })
			if got == nil {
				refused++
				continue
			}
			require.Len(t, got, f.Count)
			if f.Leader && leader >= 0 && !faulty[leader] {
				require.Contains(t, got, leader)
			}
			for _, m := range got {
				require.False(t, faulty[m], "member %d is faulty already", m)
				faulty[m] = true
			}
			taken = append(taken, got)
			if f.Count == members {
				require.Len(t, taken, 1, "all at once, and nothing else")
				all++
			} else {
				require.LessOrEqual(t, len(faulty), minority(members))
			}
			require.Len(t, b.healthy(), members-len(faulty))
		}
		require.Greater(t, refused, 100)
		require.Greater(t, all, 10)
	}
}

func TestReplayWaitsForTheRecordedMembers(t *testing.T) {
	b := &budget{size: 5}
	got := b.take(Fault{Count: 1, Members: []int{3}}, nil)
	require.Equal(t, []int{3}, got)
	got = b.take(Fault{Count: 1, Members: []int{3}}, nil)
	require.Nil(t, got)
	b.release([]int{3})
	got = b.take(Fault{Count: 2, Members: []int{3, 4}}, nil)
	require.Equal(t, []int{3, 4}, got)
}
