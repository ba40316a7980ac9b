package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestFallbackPassword(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.Password = "sesame" })
		for _, o := range []client.Options{{Password: "old", FallbackPassword: "sesame"}, {Password: "sesame", FallbackPassword: "old"}} {
			c, err := o.Open(t.Context(), g.Addrs...)
			require.NoError(t, err)
			require.NoError(t, c.Put(t.Context(), "k", []byte("v")))
			c.Close()
		}
		_, err := client.Options{Password: "old", FallbackPassword: "older"}.Open(t.Context(), g.Addrs...)
		require.ErrorIs(t, err, client.ErrLogin)
	})
}
