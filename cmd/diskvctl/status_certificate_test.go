package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMemberWithAWrongCertificateIsNotCalledDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		right, wrong := filepath.Join(t.TempDir(), "tls"), filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(right))
		require.NoError(t, certs.Generate(wrong))
		files := certs.In(right, "member")
		g := inproc.Start(t, 3, withSecret, func(o *server.Options) { o.TLS = files })
		for _, i := range []int{2, 1} { // first the group serves, and then it does not
			g.Stop(i)
			g.Options[i].TLS = certs.In(wrong, "member")
			g.Options[i].TLS.CA = files.CA
			g.Run(i)
			want := map[int]string{2: "member 2 .* answers with a wrong certificate", 1: "members 1 and 2 .* answer with wrong certificates"}[i]
			got := retried(t, "next: "+want+".*No restart is needed", loggedIn(t, g.Addrs[0]), "status", "--tls-ca-file", files.CA)
			require.Equal(t, exitUnhealthy, got.status)
			require.NotRegexp(t, "is down|are down|Start diskvd|member replace", got.stdout)
		}
	})
}
