package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAdvertisedAddressOfAnotherStoreIsNotUsed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		other := inproc.Start(t, 1)
		ours := inproc.Start(t, 1, func(o *server.Options) { o.Advertise = other.Addrs[0] })
		groups, err := openClient(t, ours).Groups(t.Context())
		require.NoError(t, err)
		require.Equal(t, other.Addrs[0], groups[0].Leader, "a single node honours --advertise")
		do := at(t, ours.Addrs...)
		require.Equal(t, "OK\n", do("set", "k", "v").stdout)
		require.Equal(t, "k\n", do("scan").stdout)
		require.Equal(t, exitNotFound, at(t, other.Addrs...)("get", "k").status)
	})
}
