package generic_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

func TestSortStaysInItsShard(t *testing.T) {
	m, c := kvtest.NewGroup(t, 1), kvtest.Configs(kvtest.Give(1, 0, shard.Count-1))
	m.Take(c[1], c[0])
	m.Do("RPUSH l 2 1")
	require.Contains(t, m.Do("SORT l BY w*"), "BY option of SORT denied in Cluster mode")
	require.Contains(t, m.Do("SORT_RO l GET #"), "GET option of SORT denied in Cluster mode")
	require.Contains(t, m.Do("SORT l STORE other"), "CROSSSLOT")
	require.Equal(t, ":2\r\n", m.Do("SORT l BY nosort STORE {l}2"))

	m.Store.RaiseLevel(release.Second)
	m.Expect("MSET w{l}1 9 w{l}2 8", "+OK", "SORT l BY w{l}* GET # GET w{l}*", "*4|$1|2|$1|8|$1|1|$1|9")
	for _, pattern := range []string{"w*", "w*{l}", "w{l*}", "w{other}*", "{}{l}*"} {
		m.Expect("SORT_RO l GET "+pattern, "may be in different slots")
	}
}

func TestSortWaitsForTheExpiryOfAPatternsKey(t *testing.T) {
	m := kvtest.New(t)
	m.Do("RPUSH l 1")
	m.Do("SET w1 v PX 10")
	m.Sleep(time.Second)
	before := m.Slot
	require.Equal(t, "*1\r\n_\r\n", m.Do("SORT_RO l GET w*"))
	require.Equal(t, before+1, m.Slot, "the log records the time first")
}

func TestEventsOfSortedSetsAndSort(t *testing.T) {
	do := kvtest.New(t).Listen()
	for _, step := range [][2]string{
		{"DISKV.SETTINGS notify-keyspace-events EA", ""},
		{"ZADD z 1 a 2 b", "zadd z"},
		{"ZADD z 1 a", ""},
		{"ZINCRBY z 1 a", "zincr z"},
		{"GEOADD z 1 1 c", "zadd z"},
		{"GEORADIUS z 1 1 1 km STORE y", "georadiusstore y"},
		{"SORT z ALPHA STORE y", "sortstore y"},
		{"ZUNIONSTORE y 1 z", "zunionstore y"},
		{"ZRANGESTORE y z 5 6", "del y"},
		{"ZREMRANGEBYRANK z 5 6", ""},
		{"ZREM z a", "zrem z"},
		{"ZMPOP 1 z MAX COUNT 9", "zpopmax z, del z"},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
}

func TestTiesOfASortedWindowFollowTheLevel(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Second)
	m.Do("RPUSH l a b c d e f g")
	m.Expect("SORT l BY w* ALPHA LIMIT 0 2", "*2|$1|a|$1|b")
	m.Store.RaiseLevel(release.PartialSort)
	m.Expect("SORT l BY w* ALPHA LIMIT 0 2", "*2|$1|d|$1|b", "SORT l BY w* ALPHA LIMIT 0 7", "*7|$1|a|$1|b|$1|c|$1|d|$1|e|$1|f|$1|g")
}
