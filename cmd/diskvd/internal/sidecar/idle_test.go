package sidecar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnOperatorEndsIdleConnectionsAfterAFailover(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*; ACL SETUSER gone on >secret +@all ~*", "+OK +OK")
		idle, open, deleted := r.connect(), r.connect(), r.connect()
		idle.check("AUTH app secret", "+OK")
		open.check("AUTH app secret; MULTI; INCR n", "+OK +OK +QUEUED")
		deleted.check("AUTH gone secret", "+OK")
		r.Stop(0)
		r.await("the new links", func(s status) bool { return s.Resumed >= 3 })
		admin = r.connect()
		require.Contains(r.t, admin.do("CLIENT KILL USER app"), "-ERR CLIENT KILL has closed 2 connections, but others may stay open at "+r.Addrs[0])
		admin.check("ACL DELUSER gone", ":1")
		for _, a := range []*app{idle, open, deleted} {
			a.expect(1, "EOF")
		}
	})
}

func TestAConnectionWithoutACommandTimesOut(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("CONFIG SET timeout 2", "+OK")
		start := time.Now()
		r.connect().expect(1, "EOF")
		require.Less(r.t, time.Since(start), 10*time.Second)
	})
}
