package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server/node"
	"diskv/shard"
)

const masterInfo = "# Diskv\r\ncluster_id:00000000000000a1\r\nservice:shardmaster\r\nmembership:3\r\nready:1\r\n" +
	"place1:address=b:1,state=voter,priority=0\r\nplace2:address=c:1,state=joining,priority=0\r\nplace4:address=d:1,state=voter,priority=0\r\n"

func TestOnlyVotersOfTheShardmastersAreLearned(t *testing.T) {
	require.Equal(t, node.Shardmasters{Cluster: 0xa1, Number: 3, Addresses: []string{"b:1", "d:1"}}, readMasterInfo("b:1", masterInfo).Shardmasters)
	require.Nil(t, readMasterInfo("a:1", "# Diskv\r\ncluster_id:00000000000000a2\r\nservice:sharded\r\n"), "a group has taken an old address")
}

func TestKnownShardmastersHavePrecedence(t *testing.T) {
	known := &node.Shardmasters{Cluster: 1, Number: 2}
	own, newer := &masterAnswer{Shardmasters: *known}, &masterAnswer{Cluster: 1, Number: 3}
	other := &masterAnswer{Cluster: 2, Number: 9, ready: true}
	require.Same(t, newer, bestAnswer([]*masterAnswer{other, nil, own, newer}, known))
	require.Same(t, other, bestAnswer([]*masterAnswer{nil, other}, known), "they have started anew")
	other.ready = false
	require.Nil(t, bestAnswer([]*masterAnswer{other}, known))
}

func FuzzReadMasterInfo(f *testing.F) {
	f.Add(masterInfo)
	f.Fuzz(func(t *testing.T, info string) {
		if a := readMasterInfo("a:1", info); a != nil && a.Addresses != nil {
			require.NoError(t, shard.CheckServers(a.Addresses))
		}
	})
}
