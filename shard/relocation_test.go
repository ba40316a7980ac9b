package shard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

func TestRelocationLeavesNoOldAddress(t *testing.T) {
	r := shard.Relocation{Lineage: 7, Servers: map[shard.GroupID][]string{1: {"new:1"}}}
	encoded := r.Config(&shard.Config{Num: 3, Groups: []shard.Group{{ID: 1, Servers: []string{"old:1"}}, {ID: 2, Servers: []string{"old:2"}}}}).Append(nil)
	require.Equal(t, []byte{1, 1, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0}, encoded[:20])
	require.NotContains(t, string(encoded), "old:")
	c, err := shard.DecodeConfig(encoded)
	require.NoError(t, err)
	require.Equal(t, encoded, c.Append(nil))
	require.Equal(t, []string{"new:1"}, c.Groups[0].Servers)
}
