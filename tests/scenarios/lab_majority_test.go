//go:build e2e

package scenarios

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

func TestReplicaWaitsForAMajorityAfterDiskLoss(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	j := newJournal(t, g)
	stale, intact, lost := g.Members[0], g.Members[1], g.Members[2]
	for range 10 {
		j.extend()
	}
	stale.Kill()
	for range 10 {
		j.extend() // the stale member misses these
	}
	intact.Kill()
	require.NoError(t, lost.LoseDisk())

	// Two of three members run. One lacks the last appends, and the other has
	// no data. They must not act as a majority.
	require.NoError(t, stale.Start())
	require.NoError(t, lost.Start())
	requireSilence(t, g)
	lost.Kill() // while it waits
	require.NoError(t, lost.Start())
	requireSilence(t, g)

	require.NoError(t, intact.Start())
	j.verify()
	j.c.mustHold(t, silenceKey, "")
	j.extend()
	require.NoError(t, lost.Ready(patiently(t)))
	intact.Kill()
	j.extend()
	j.verify()
	require.NoError(t, intact.Start())
	require.NoError(t, g.Converged(patiently(t)))
}

func TestReplicaDoesNotChangeItsMindAfterDiskLoss(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	g := process.StartGroup(t, process.Options{Size: 5})
	clerks := []*clerk{newClerk(t, g.Public), newClerk(t, g.Public)}
	m := g.Members
	for round := range 4 {
		// Some members are down, so only three know the agreements.
		away := random.Perm(5)[:2]
		for _, i := range away {
			m[i].Kill()
		}
		var here []*process.Member
		for _, x := range m {
			if x.Running() {
				here = append(here, x)
			}
		}
		// Two clients compete for each key while one of the three members loses
		// its disk.
		keys := make([]string, 10)
		firsts := make([][2]bool, len(keys))
		for i := range keys {
			keys[i] = fmt.Sprintf("agreed-%d-%d", round, i)
		}
		compete := func(w int) func() error {
			return func() error {
				for i, k := range keys {
					first, err := clerks[w].putFirst(k, fmt.Sprint("writer ", w))
					if err != nil {
						return err
					}
					firsts[i][w] = first
				}
				return nil
			}
		}
		at := below(random, 30*time.Millisecond)
		lost := here[random.IntN(3)]
		lose := func() error {
			<-time.After(at)
			if err := lost.LoseDisk(); err != nil {
				return err
			}
			// The remaining two are no majority, so the group needs the other
			// members, which have missed the agreements so far.
			for _, i := range away {
				if err := m[i].Start(); err != nil {
					return err
				}
			}
			return lost.Start()
		}
		together(t, compete(0), compete(1), lose)
		want := make([]string, len(keys))
		for i := range keys {
			require.NotEqual(t, firsts[i][0], firsts[i][1], "one of them was first with %s", keys[i])
			want[i] = "writer 1"
			if firsts[i][0] {
				want[i] = "writer 0"
			}
		}
		verify := func() {
			for i, k := range keys {
				clerks[0].mustHold(t, k, want[i])
			}
		}
		verify()
		require.NoError(t, lost.Ready(patiently(t)))
		// The other two members go down. The member that lost its disk is now
		// part of the majority, and all data is unchanged.
		for _, x := range here {
			if x != lost {
				x.Kill()
			}
		}
		verify()
		require.NoError(t, g.Start())
		require.NoError(t, g.Converged(patiently(t)))
	}
}
