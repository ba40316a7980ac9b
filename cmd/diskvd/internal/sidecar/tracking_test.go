package sidecar

import (
	"strings"
	"testing"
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
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		a := r.connect()
		a.do("HELLO 3")
		a.check("CLIENT TRACKING ON; INCR n", "+OK :1")
		r.loseReplies(a, "INCR n; GET k; INCR n", nothing)
		const dropKey = ">2 $10 invalidate *1 $1 k"
		a.expect(8, strings.Join([]string{dropKey, dropCache, ":2", dropCache, "_", dropCache, ":3", dropCache}, " "))
		a.expect(1, dropKey) // once more, a little later
		a.send("GET other")
		a.expect(4, strings.Join([]string{"_", ">2 $10 invalidate *1 $5 other", dropCache, ">2 $10 invalidate *1 $5 other"}, " "))
		a.check("GET k", "_")
		admin.check("SET k v", "+OK")
		a.expect(1, dropKey)
	})
}
