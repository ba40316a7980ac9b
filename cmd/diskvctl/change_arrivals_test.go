package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// sized returns a group with some spare bytes of memory, and shards of some bytes.
func sized(spare int64, shards map[shard.ID]int64) *groupSizes {
	free := kv.ShardSize{Whole: spare, Resident: spare}
	g := &groupSizes{intake: kv.ShardIntake{Batch: free, Spare: free}, shards: map[shard.ID]contents{}}
	for id, bytes := range shards {
		g.shards[id] = contents{Whole: bytes, Resident: bytes}
	}
	return g
}

// owned returns a config of three groups with the owners of the first shards.
func owned(owners ...shard.GroupID) *shard.Config {
	c := &shard.Config{Groups: []shard.Group{{ID: 1}, {ID: 2}, {ID: 3}}}
	copy(c.Owner[:], owners)
	return c
}

// answered returns a member whose INFO has some fields, which are separated by spaces.
func answered(address, fields string) member {
	return member{address: address, info: resp.InfoFields([]byte(strings.ReplaceAll(fields, " ", "\r\n")))}
}

func TestAPlanCountsTheShardsOnTheirWay(t *testing.T) {
	sizes := map[shard.GroupID]*groupSizes{1: sized(0, map[shard.ID]int64{0: 600, 1: 500}), 2: sized(1000, nil), 3: sized(550, nil)}
	short := func(before, after *shard.Config) []shortage {
		_, all := weigh(sizes, before, after)
		return all
	}
	both := []shortage{{Group: 2, Bytes: 1100, Earlier: 600, Lacking: kv.LimitForShards(100)}}
	require.Empty(t, short(owned(1, 1), owned(1, 2)))
	require.Equal(t, both, short(owned(2, 1), owned(2, 2)))
	require.Empty(t, short(owned(2, 2, 1), owned(2, 2, 3)), "a change does not answer for other receivers")
	require.Empty(t, short(owned(2, 2), owned(1, 1)), "the holder needs no memory to get its shards back")
	require.Equal(t, []shortage{{Group: 3, Bytes: 600, Lacking: kv.LimitForShards(50)}}, short(owned(2, 1), owned(3, 1)), "a shard that is sent on has its size")

	sizes[2].disk = migrate.Disk{Known: true, Spare: 2000}
	require.Equal(t, []shortage{{Group: 2, Bytes: 1100, Earlier: 600, Lacking: 200}}, weighDisks(sizes, owned(2, 1), owned(2, 2)))

	sizes[2] = sized(500, map[shard.ID]int64{0: 600})
	require.Empty(t, short(owned(2, 1), owned(2, 2)), "a shard has arrived since its source has answered")
}

func TestAPlanCountsTheRestOfAFrozenShard(t *testing.T) {
	sizes := map[shard.GroupID]*groupSizes{1: sized(0, map[shard.ID]int64{1: 500}), 2: sized(800, nil)}
	sizes[1].frozen = sized(0, map[shard.ID]int64{0: 600, 2: 9000}).shards // shard 2 has arrived, and is empty now
	sizes[2].awaited = map[shard.ID]awaitedShard{0: {from: 1, received: kv.ShardSize{Whole: 200, Resident: 200}}}
	sizes[3] = sized(550, nil)
	countFrozen(sizes)
	_, short := weigh(sizes, owned(2, 1, 2), owned(2, 2, 2))
	require.Equal(t, []shortage{{Group: 2, Bytes: 900, Earlier: 400, Lacking: kv.LimitForShards(100)}}, short)

	_, short = weigh(sizes, owned(2, 1, 2), owned(3, 1, 3))
	require.Equal(t, []shortage{{Group: 3, Bytes: 600, Lacking: kv.LimitForShards(50)}}, short, "the next group needs memory for all of it")

	sizes[3].awaited = sizes[2].awaited
	sizes[2].awaited = nil
	_, short = weigh(sizes, owned(3, 1), owned(3, 2))
	require.Empty(t, short, "it goes to another group")
}

func TestAPlanRefusesToSendOnAShardOfUnknownSize(t *testing.T) {
	sizes := map[shard.GroupID]*groupSizes{1: nil, 2: sized(0, nil), 3: sized(0, nil)}
	sizes[2].awaited = map[shard.ID]awaitedShard{0: {from: 1}}
	var warnings strings.Builder
	a := &app{Err: &warnings}
	require.NoError(t, a.warnOfUnknownSizes(sizes, owned(2, 2), owned(2, 3)), "another shard")
	require.ErrorContains(t, a.warnOfUnknownSizes(sizes, owned(2), owned(3)), "wait until it has arrived from group 1 (--force overrides)")
	require.Contains(t, warnings.String(), "shard 0 is still on its way from group 1")

	sizes[3].awaited = map[shard.ID]awaitedShard{0: {from: 2}}
	require.Error(t, a.warnOfUnknownSizes(sizes, owned(3), owned(2)), "by way of another group")
	sizes[1] = sized(0, nil)
	require.NoError(t, a.warnOfUnknownSizes(sizes, owned(3), owned(2)), "an empty shard")
}

func TestAPlanNamesAGroupThatItCannotCheck(t *testing.T) {
	sizes := map[shard.GroupID]*groupSizes{2: sized(0, nil), 3: sized(0, nil)}
	var groups []probedGroup
	for id := range shard.GroupID(3) {
		groups = append(groups, probedGroup{id + 1, []member{answered("a:1", "service:sharded")}})
	}
	warnings := func(from, to shard.GroupID) string {
		var text strings.Builder
		(&app{Err: &text}).warnOfUncheckedMoves(groups, sizes, []move{{From: from, To: to}})
		return text.String()
	}
	require.Contains(t, warnings(1, 2), "group 1 tells no sizes")
	require.Contains(t, warnings(2, 1), "group 1 tells no sizes")
	require.Empty(t, warnings(2, 3))
	require.Empty(t, warnings(0, 1), "the shards of the first group begin empty")
}

func TestAPlanChecksTheDiskOfEachMember(t *testing.T) {
	sizes := map[shard.GroupID]*groupSizes{1: sized(0, map[shard.ID]int64{0: 300}), 2: sized(1000, nil)}
	sizes[2].disk = migrate.Disk{Known: true, Spare: 900}
	sizes[2].disks = disksOf([]member{
		answered("large:1", "disk_free_bytes:1000 disk_min_free_bytes:100"),
		answered("small:1", "disk_free_bytes:650 disk_min_free_bytes:100"),
		answered("low:1", "disk_free_bytes:80 disk_min_free_bytes:100"),
		answered("unmeasured:1", "disk_free_bytes:0 disk_min_free_bytes:100"),
	})
	require.Empty(t, weighDisks(sizes, owned(1, 1), owned(1, 2)), "an empty shard")
	short := weighDisks(sizes, owned(1), owned(2))
	require.Equal(t, []shortage{{Group: 2, Bytes: 300, Lacking: 620, Members: []string{"small:1", "low:1"}}}, short)

	var warnings strings.Builder
	a := &app{Err: &warnings}
	require.ErrorContains(t, a.warnOfDisks(short), "the disks of group 2 at small:1, low:1: free some space")
	require.Contains(t, warnings.String(), "lacks 620 B of disk space for them at small:1, low:1")
}

func TestAPlanAllowsForHeavyData(t *testing.T) {
	// Each member has a --max-memory for 1000 bytes of plain data, or more.
	heap := func(used, room int, follower string) heapUse {
		leader := answered("", fmt.Sprintf("consensus_role:leader member_max_memory:4000 used_memory:%d data_room:%d", used, room))
		return heapUseOf([]member{answered("", follower), leader})
	}
	const small, silent = "member_max_memory:2000", ""
	for why, c := range map[string]struct {
		source, receiver heapUse
		lacking          int64
	}{
		"plain data":                    {heap(600, 1000, small), heap(0, 1000, small), 0},
		"heavy data":                    {heap(600, 625, small), heap(0, 1000, small), kv.LimitForShards(960) - 1000},
		"heavy data beside other data":  {heap(600, 800, small), heap(250, 1000, small), kv.LimitForShards(1000) - 1000},
		"heavy data that fits":          {heap(600, 800, small), heap(0, 1000, small), 0},
		"the receiver has such data":    {heap(600, 800, small), heap(130, 800, small), 0},
		"the smallest member is silent": {heap(600, 1000, silent), heap(0, 1000, small), 0},
	} {
		sizes := map[shard.GroupID]*groupSizes{1: sized(0, map[shard.ID]int64{0: 600}), 2: sized(600, nil)}
		sizes[1].heap = c.source
		sizes[2].heap = c.receiver
		var want []shortage
		if c.lacking > 0 {
			want = []shortage{{Group: 2, Bytes: 600, Lacking: c.lacking, Heavy: true}}
		}
		_, short := weigh(sizes, owned(1), owned(2))
		require.Equal(t, want, short, why)
	}
}
