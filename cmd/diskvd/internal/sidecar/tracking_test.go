package sidecar

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const dropCache = ">2 $10 invalidate _"

func TestALoggedReadIsTracked(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		a := r.connect()
		a.do("HELLO 3")
		a.check("CLIENT TRACKING ON OPTIN", "+OK")
		a.check("INCR n; CLIENT CACHING YES; GET k; INCR n", ":1 +OK _ :2")
		admin.check("SET k v", "+OK")
		a.expect(1, ">2 $10 invalidate *1 $1 k")
	})
}

func TestTheWritesOfAClientWithACacheRunOnce(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		a := r.connect()
		a.do("HELLO 3")
		a.check("CLIENT TRACKING ON; INCR n", "+OK :1")
		r.loseReplies(a, "INCR n; GET k; INCR n", nothing)
		a.expect(7, strings.Join([]string{dropCache, ":2", dropCache, "_", dropCache, ":3", dropCache}, " "))
		a.send("GET k; GET k")
		require.Contains(r.t, a.read(3), "invalidate")
		admin.check("SET k v", "+OK")
		a.expect(1, ">2 $10 invalidate *1 $1 k")
	})
}
