package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
	"diskv/tests/inproc"
)

func TestStatusAnnouncesAMassDeletionAlsoAfterAFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		do := at(t, g.Addrs...)
		c := openClient(t, g)
		require.NoError(t, c.Put(t.Context(), "k", []byte("v")))
		repeatable(t, g.Addrs[g.Leader()], "FLUSHALL")
		const announced = `user default at \S+ deleted 1 key of group 1 with FLUSHALL on .* can be undone until .* undo --from diskv://\S+ --slot \d+\.\d+\n`
		require.Zero(t, retried(t, "next: "+announced, do, "status").status, "an upgrade may go on")

		g.AwaitEven()
		g.Stop(g.Leader())
		retried(t, "warning: "+announced, do, "status")
	})
}

func TestDoctorLeavesOutAMassDeletion(t *testing.T) {
	s := groupWith("mass_deletion0:keys=5,first=7.1,last=7.1")
	s.assess()
	require.True(t, s.Healthy)
	require.Contains(t, s.Next, "a client deleted 5 keys")
	require.Empty(t, warnings(s))
}
