//go:build e2e

package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// notLeft is the message of a member when no Rejoin can be chosen any more.
const notLeft = "The group needs 2 members that have their data, and so many are not left"

func TestTwoOfThreeLoseTheirDisks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		once bool // start again without --bootstrap
		up   bool // whether the survivor runs when the others start
	}{
		{name: "without --bootstrap, the survivor up", once: true, up: true},
		{name: "without --bootstrap, the survivor down", once: true, up: false},
		{name: "with --bootstrap, the survivor up", once: false, up: true},
		{name: "with --bootstrap, the survivor down", once: false, up: false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := process.StartGroup(t, process.Options{Args: refuseAtOnce, BootstrapOnce: c.once})
			k := newClerk(t, g.Public)
			require.NoError(t, k.put("key", "value"))
			survivor, lost := g.Members[2], g.Members[:2]
			require.NoError(t, g.Converged(patiently(t)))
			loseAll(t, lost...)
			if !c.up {
				survivor.Kill()
			} else {
				awaitReason(t, survivor, "no leader", "members 0 and 1 are not heard")
			}
			startAll(t, lost...)
			if !c.up {
				for _, m := range lost {
					awaitReason(t, m, "a group forms with all its members, and member 2 is not heard")
				}
				requireSilence(t, g)
				require.NoError(t, survivor.Start())
			}

			awaitReason(t, survivor, "member 2 has its data; members 0 and 1 lost their disks", notLeft)
			for _, m := range lost {
				awaitReason(t, m, "member 2 has its data; members 0 and 1 lost their disks", notLeft)
			}
			requireSilence(t, g)
			for _, m := range lost {
				require.NotEqual(t, "member", phaseOf(t, m), "no group has formed")
			}
			require.Equal(t, "member", phaseOf(t, survivor))
		})
	}
}

func TestAllLoseTheirDisks(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{Args: refuseAtOnce, BootstrapOnce: true})
	loseAll(t, g.Members...)
	startAll(t, g.Members...)
	for _, m := range g.Members {
		awaitReason(t, m, "the group has not formed, and all its members are empty", "diskvctl init ADDRESS", "mount them")
	}
	requireSilence(t, g)
	for _, m := range g.Members {
		require.Equal(t, "forming", phaseOf(t, m))
	}
}
