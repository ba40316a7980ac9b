package migrate

import (
	"testing"
	"time"

	"diskv/internal/redis/relay"

	"github.com/stretchr/testify/require"
)

func TestOnlyApplicationsWithoutAProxyAreDirect(t *testing.T) {
	all := parseClients(`id=1 addr=10.0.0.2:1 name= flags=S user=default
id=2 addr=10.0.0.2:2 name=sentinel-1f2e3d4c-pubsub flags=P user=default
id=3 addr=10.0.0.11:3 name=`+relay.MemberName+` flags=N user=default
id=4 addr=10.0.0.7:4 name=bull:cQ== flags=b user=app lib-name=ioredis
id=5 addr=10.0.0.7:5 name=`+relay.RosterName([]int64{4, 99})+` flags=N user=app
id=6 addr=10.0.0.7:6 name=bull:cQ== flags=b user=app lib-name=ioredis
id=7 addr=[::1]:7 name= flags=N user=default
id=8 addr=10.0.0.9:8 name= flags=N user=default
`, "8")
	worker := Client{Host: "10.0.0.7", User: "app", Name: "bull:cQ==", Library: "ioredis"}
	require.Equal(t, map[string]Client{"4": worker}, all.proxied)
	require.Equal(t, map[string]Client{"6": worker, "7": {Host: "::1", User: "default"}}, all.direct)
	worker.Connections = 3
	require.Equal(t, "10.0.0.7, user app, name bull:cQ==, ioredis (3 connections)", worker.String())
}

func TestASwitchDropsNoReplies(t *testing.T) {
	w := newWorld(t)
	w.unreadUntil = w.now + time.Minute
	end, _ := w.run((*Move).Switch, -1)
	require.ErrorContains(t, end.err, "CLIENT KILL ID 7")
	require.True(t, w.redisWrites())

	w.unreadUntil = w.now + lastWrites/2
	require.Equal(t, "switched", w.must((*Move).Switch).Phase)
}
