package master_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/shard/master"
)

// The other groups take over the shards of a lost group, and then the
// shardmasters forget it. If it comes back, it learns of its forfeit.
func TestForfeitLostGroup(t *testing.T) {
	m := master.New()
	story(t, m, `
		JOIN 1 a:1 -> 1
		FORFEIT 1 -> ERR group 1 is the last one: no group could take its shards; JOIN another group first
		PASSED 1 1 1 11 -> 1
		JOIN 2 b:1 -> 2
		PASSED 1 2 0 11 -> 2
		PASSED 2 2 1 22 -> 2
		FORFEIT 2 IF 1 -> CONFIGCHANGED the newest config is 2, not 1: query the config and retry
		FORFEIT 2 -> 3
		FORFEIT 2 -> 3
		FORFEIT 9 -> 3
		GROUPS -> [[1 member 1 2 0 a:1] [2 forfeited 2 2 1 b:1]]
		STANDING 2 22 -> [retired 1 2 2 3 2]
		STANDING 2 -> [forfeited 0 2 2 3 2]
		PASSED 2 3 1 22 -> 3
		JOIN 2 c:1 -> ERR group 2 was forfeited, and its shards are still being reassigned: use another group number, or wait
		JOIN 3 b:1 -> 4
		PASSED 1 3 0 11 -> 4
		GROUPS -> [[1 member 1 3 0 a:1] [2 forfeited 2 3 1 b:1] [3 member 4 0 0 b:1]]
		PASSED 1 3 1 11 -> 4
		GROUPS -> [[1 member 1 3 1 a:1] [3 member 4 0 0 b:1]]
		STANDING 2 22 -> [retired -1 0 0 4 3]
		JOIN 2 c:1 -> 5
		PASSED 2 5 1 22 -> 5
		STANDING 2 23 -> [member -1 5 0 5 3]`)
	require.Equal(t, m.Digest(), restored(t, m).Digest())
	require.Equal(t, "[retired -1 5 0 5 3]", do(t, restored(t, m), "STANDING 2 22"))
}

// A group that has left can be forfeited too, even if it and another lost group
// wait for each other.
func TestForfeitDepartedGroup(t *testing.T) {
	m := master.New()
	story(t, m, `
		JOIN 1 a:1 -> 1
		JOIN 2 b:1 -> 2
		JOIN 3 c:1 -> 3
		LEAVE 2 -> 4
		FORFEIT 2 -> 4
		FORFEIT 3 -> 5
		GROUPS -> [[1 member 1 0 0 a:1] [2 forfeited 2 0 0 b:1] [3 forfeited 3 0 0 c:1]]
		PASSED 1 5 1 -> 5
		GROUPS -> [[1 member 1 5 1 a:1]]`)
	require.Equal(t, shard.Count, m.Newest().Held(1))
}

// Reports from another group at the same addresses do not count, unless it
// started anew with the data of a member. The shardmasters keep the configs
// that the new incarnation may need.
func TestAnIncarnationOfAGroupIsRecognised(t *testing.T) {
	m := master.New()
	story(t, m, `
		JOIN 1 a:1 -> 1
		STANDING 1 11 -> [member -1 1 0 1 0]
		PASSED 1 0 1 10 -> 1
		STANDING 1 10 -> [member 1 1 0 1 0]
		PASSED 1 1 1 11 -> 1
		STANDING 1 11 -> [member 1 1 1 1 1]
		JOIN 2 b:1 -> 2
		PASSED 2 2 1 22 -> 2
		PASSED 1 2 1 12 -> 2
		STANDING 1 12 -> [member 0 1 1 2 1]
		MOVE 0 2 -> 3
		PASSED 1 3 1 11 -> 3
		MOVE 1 2 -> 4
		STANDING 1 11 -> [member 1 1 3 4 2]
		PASSED 1 1 1 12 ANEW -> 4
		STANDING 1 12 -> [member 1 1 2 4 2]
		STANDING 1 11 -> [retired 0 1 2 4 2]
		PASSED 1 4 1 11 -> 4
		PASSED 1 3 1 12 ANEW -> 4
		GROUPS -> [[1 member 1 3 1 a:1] [2 member 2 2 1 b:1]]`)
	require.Equal(t, m.Digest(), restored(t, m).Digest())
}
