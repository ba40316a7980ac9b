package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/top"
)

// filledBy returns the finding about a group of 1000 bytes whose largest list is known.
func filledBy(l top.List, info string) *Finding {
	g := serving("feature_level:0.8 memory_full:1 used_memory:1000 maxmemory:1000 " + info)
	g.Leader.Address = "db0:7379"
	g.LargestList = &l
	for _, f := range judged(g) {
		if f.Check == CheckMemory {
			return f
		}
	}
	return nil
}

func TestAListThatFillsAGroupGetsOneCommand(t *testing.T) {
	for key, want := range map[string]string{
		"queue:default":   `queue:default`,
		"{a} $(b)'c":      `'{a} $(b)'\''c'`,
		"celery\x06\x163": `--escaped 'celery\x06\x163'`,
		"-\x00\xff\"\\":   `--escaped -- '-\x00\xff\"\\'`,
		"":                `''`,
	} {
		require.Equal(t, "diskvctl --addr db0:7379 spill "+want, filledBy(top.List{Key: []byte(key), Bytes: 900}, "").Command)
	}
	f := filledBy(top.List{DB: 2, Key: []byte("q"), Bytes: 900}, "memory_full:0 maxmemory_policy:noeviction")
	require.Equal(t, memoryNearlyFull, f.Kind)
	require.Regexp(t, `"q" in database 2 takes 900 B.*`+LostCommands+`, and BullMQ needs.*max-list-bytes.* spill --db 2 q$`, f.Remedy())
}

func TestAListThatCannotMoveGetsTheReasonInstead(t *testing.T) {
	long := top.List{Length: 9, Bytes: 900}
	for _, c := range []struct {
		list       top.List
		info, want string
	}{
		{long, "feature_level:0.7", "diskvctl upgrade finish"},
		{long, "disk_low:1", "low on disk space"},
		{long, "disk_free_bytes:1000 disk_min_free_bytes:500", "free at least 400 B"},
		{long, "data_cap:1000", "CONFIG SET maxmemory 0"},
		{long, "source_state:streaming master_host:redis master_port:6379", "follows redis:6379"},
		{top.List{Length: 1, Bytes: 2 << 20}, "", "always stay in memory"},
		{top.List{Bytes: 900, BullMQ: true}, "", "It belongs to BullMQ"},
		{top.List{Bytes: 200}, "", "diskvctl top shows what fills the memory"},
		{top.List{Bytes: 9000, Sealed: 8900}, "", "diskvctl top shows what fills the memory"},
	} {
		f := filledBy(c.list, c.info)
		require.Contains(t, f.Next, c.want)
		require.Empty(t, f.Command, c.want)
	}
}

func TestObserversWithoutKeysPointToSpill(t *testing.T) {
	require.Contains(t, judged(serving("memory_full:1 feature_level:0.8"))[0].Next, "diskvctl spill --help")
	require.NotContains(t, judged(serving("memory_full:1 feature_level:0.7"))[0].Next, "spill")
}

func TestOnlyAVerySmallGroupSpillsBelowTheUsualSize(t *testing.T) {
	for room, want := range map[string]int64{"0": 8 << 20, "64000000": 8 << 20, "1000": 200} {
		require.Equal(t, want, ReadInfo(fieldsOf("data_room:"+room)).SpillBytes())
	}
}
