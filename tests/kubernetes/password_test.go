//go:build packages

package kubernetes

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPassword(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "password")
	// An ACL file and a redis.conf are further places from which a start might take passwords.
	w := g.install(`--set diskvConfig='slowlog-max-len 77' --set auth.aclConfig="user shop on #$(printf secret | sha256sum | head -c 64) ~* +@all"`)
	old := w.server()
	changeSecret, rotate, _ := strings.Cut(g.block("Rotate the password", 1), "\n")

	g.step("the status reports a Secret that differs")
	g.run(changeSecret)
	changed := endpoint{host: old.host, password: g.password()}
	g.await(status, "The Secret differs")
	require.Contains(t, g.run(status), "diskvctl kubernetes rotate")

	g.step("neither an upgrade nor a rollback changes the password")
	for _, change := range []string{upgrade + "--set-string image.tag=$VERSION", "helm rollback diskv --wait"} {
		before := strings.Fields(g.run(containers))
		g.run(change)
		require.NotRegexp(t, strings.Join(before, "|"), g.run(containers), "each member restarts")
		w.checkUninterrupted()
		requireRefusal(t, changed)
	}

	g.step("a job rotates it, and both work during the grace period")
	ended := make(chan error, 1)
	rotate = g.edited(rotate, "--grace 10m", "--grace 15s")
	go func() {
		_, err := g.try(rotate)
		ended <- err
	}()
	eventually(t, 200*time.Millisecond, func() error {
		_, err := changed.do("PING")
		return err
	})
	w.ask("PING") // with the old one
	w.reconfigure(func(e *endpoint) { *e = changed })
	require.NoError(t, <-ended)
	w.check()
	requireRefusal(t, old)
	g.await(status, "nothing to do")
	w.ask("AUTH", "shop", "secret")
	require.Equal(t, "77", string(w.ask("CONFIG", "GET", "slowlog-max-len").Elems[1].Str))
}

// requireRefusal requires that the first member that answers refuses a password.
func requireRefusal(t *testing.T, e endpoint) {
	t.Helper()
	eventually(t, time.Second, func() error {
		_, err := e.do("PING")
		require.Error(t, err, "the password works")
		if strings.HasPrefix(err.Error(), "WRONGPASS") {
			return nil
		}
		return err
	})
}
