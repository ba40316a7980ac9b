package kv_test

import (
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/exec"
)

// tryRead gives a read no allowance. long is nil if the read stays on the store.
func (m *machine) tryRead(a [][]byte) (reply string, long *kv.LongRead, ok bool) {
	m.t.Helper()
	p, refusal := kv.Prepare(a)
	require.Empty(m.t, string(refusal))
	p.Command.MaxValue, p.Command.User = m.maxValue, m.user
	out, long, ok := m.store.QueryOn(kv.QueryTerms{Long: true, Allowance: 1}, nil, m.now, p.Command.Append(nil))
	return string(out), long, ok
}

func (m *machine) beginRead(a [][]byte) *kv.LongRead {
	m.t.Helper()
	_, long, _ := m.tryRead(a)
	require.NotNil(m.t, long, "%.80q", a)
	return long
}

// finishRead returns the reply, and the size of its largest part.
func (m *machine) finishRead(long *kv.LongRead) (reply string, largest int) {
	defer long.Close()
	var all []byte
	for part := range long.Parts {
		all, largest = append(all, part...), max(largest, len(part))
	}
	if notes := long.TakeNotes(); notes != nil {
		m.store.Settle(notes)
	}
	require.Empty(m.t, long.Refusal())
	return string(all), largest
}

func words(line string) [][]byte {
	var a [][]byte
	for word := range strings.FieldsSeq(line) {
		a = append(a, []byte(word))
	}
	return a
}

// machineForLongReads has values of every type, each with more than two parts of a reply.
func machineForLongReads(t *testing.T, level release.Level) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(level)
	var pairs, names, scored strings.Builder
	for i := range 500 {
		name := fmt.Sprintf("%0300d", i)
		pairs.WriteString(" " + name + " v")
		names.WriteString(" " + name)
		fmt.Fprintf(&scored, " %d.5 %s", i, name)
	}
	m.mustDo("SETRANGE big 300000 x", "SET a abc EX 1000", "GEOADD g 13 38 p 15 37 q", "PFADD p a", "XGROUP CREATE x g 0 MKSTREAM")
	for _, line := range []string{
		"HSET h" + pairs.String(), "SADD s" + names.String(), "RPUSH l" + names.String(), "ZADD z" + scored.String(),
		"MSET" + pairs.String(), "HSET wide f " + strings.Repeat("v", 200_000),
	} {
		require.NotEqual(t, byte('-'), m.doArgs(words(line))[0])
	}
	for i := range 6 {
		m.mustDo("XADD x * f "+strings.Repeat("v", 30000), fmt.Sprintf("XREADGROUP GROUP g %030000d STREAMS x >", i))
	}
	return m
}

var longReads = []string{
	"HGETALL h", "HKEYS h", "HGET wide f", "HSCAN h 0 COUNT 5000", "SMEMBERS s", "SUNION s none", "SINTER s s", "SDIFF s none",
	"SINTERCARD 2 s s", "LRANGE l 0 -1", "LPOS l x COUNT 0", "SORT_RO l ALPHA DESC GET * GET none*", "ZRANGE z 0 -1 WITHSCORES",
	"ZUNION 2 z s WITHSCORES", "ZINTER 2 z s", "ZDIFF 2 z none", "ZMSCORE z a b", "KEYS *", "KEYS *99", "MGET a big none big", "GET big",
	"GETRANGE big 5 200000", "BITCOUNT big", "LCS a a IDX", "XRANGE x - +", "XREAD STREAMS x 0", "XREAD STREAMS x a 0 0",
	"XREAD STREAMS x none x 0 0 0", "XREAD STREAMS none 0", "XPENDING x g", "XPENDING x g - + 10", "XPENDING x g - + 1", "XINFO STREAM x FULL",
	"XINFO CONSUMERS x g", "GEOPOS g p none", "GEOSEARCH g FROMMEMBER p BYRADIUS 500 km ASC WITHCOORD", "PFCOUNT p none", "MEMORY USAGE h",
	"EXPIRETIME a", "HGETALL a", "SUNION s a", "ZUNION 2 z a", "DBSIZE", "CLUSTER COUNTKEYSINSLOT 15495", "CLUSTER GETKEYSINSLOT 15495 5",
	"DISKV.RANGE {a}a {a}b", "DISKV.SLOT a", "DUMP big", "DUMP z", "DUMP x",
}

func TestLongReadsAnswerLikeQueries(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.First, release.Second} {
		m := machineForLongReads(t, level)
		all := [][][]byte{execArgs(t, nil, "ZRANGE z 0 -1 WITHSCORES", "XREAD STREAMS none 0", "GET h", "GET big", "SELECT 1", "GET a")}
		for _, line := range longReads {
			all = append(all, args(t, line))
		}
		for _, a := range all {
			want := m.doArgs(a)
			got, largest := m.finishRead(m.beginRead(a))
			require.Equal(t, want, got, "%.80q", a)
			require.Less(t, largest, 70<<10, "%q", a)

			p, _ := kv.Prepare(a)
			long := m.beginRead(a)
			long.UseRESP2()
			got, _ = m.finishRead(long)
			require.Equal(t, string(resp.AppendRESP2(nil, p.Reshape([]byte(want)))), got, "%.80q in RESP2", a)

			long = m.beginRead(a)
			for range long.Parts {
				break // a further part would panic
			}
			long.Close()
		}
		for _, line := range []string{"RANDOMKEY", "SRANDMEMBER s 400", "HRANDFIELD h -600 WITHVALUES", "ZRANDMEMBER z 5 WITHSCORES"} {
			got, _ := m.finishRead(m.beginRead(args(t, line)))
			require.NotEqual(t, resp.KindError, read(t, []byte(got)).Kind)
		}
	}
}

func TestConcurrentReadersOfViews(t *testing.T) {
	m := machineForLongReads(t, release.Second)
	m.mustDo(everyType("", 1)...)
	a := execArgs(t, nil, append([]string{"GET appended", "GET paged", "HGETALL Hash", "XRANGE stream - +"}, longReads...)...)
	want, long, got := m.doArgs(a), m.beginRead(a), make(chan string)
	go func() {
		var all []byte
		for part := range long.Parts {
			all = append(all, part...)
		}
		got <- string(all)
	}()
	m.mustDo(everyType("", 2)...)
	m.mustDo("SETRANGE big 200000 y", "GET big", "EXPIRE a 5", "HSET h new v", "LPOP l", "XADD x * f v", "DEL z", "FLUSHALL")
	require.Positive(t, m.store.Pinned(long))
	require.Equal(t, want, <-got)
}

func TestViewKeepsTheDeadlinesOfAShardThatLeaves(t *testing.T) {
	a, _, tags, _ := batchesMove(t)
	a.mustDo("PEXPIRE " + tags[0] + " 1000")
	for i := range 1500 { // the next slots remove only some of these, and leave the other shard alone
		a.mustDo(fmt.Sprint("SET {stays}", i, " v PX 500"))
	}
	a.sleep(2 * time.Second)
	a.begin()
	long := a.beginRead(words("DBSIZE"))
	a.freeze(2, 2, 0)
	reply, _ := a.finishRead(long)
	require.Equal(t, ":3\r\n", reply)
}

func TestLongReadPausesWithoutReply(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.mustDo("SET k v")
	long := m.beginRead(words("EXISTS" + strings.Repeat(" k", 40_000)))
	next, stop := iter.Pull(long.Parts)
	defer stop()
	for range 3 {
		part, more := next()
		require.True(t, more && len(part) == 0)
	}
}

func TestViewsPinOnlyTheDataThatTheyHave(t *testing.T) {
	t.Parallel()
	m := machineForLongReads(t, release.Second)
	old := m.beginRead(args(t, "GET big"))
	grows := func(least, most int64, why string, lines ...string) {
		t.Helper()
		before := m.store.Pinned(old)
		m.mustDo(lines...)
		growth := m.store.Pinned(old) - before
		require.True(t, least <= growth && growth <= most, "%s: %d bytes", why, growth)
	}
	grows(1, 2000, "the first value and its path", "SET a 1", "SET a 2", "SET a 3", "SET a 4")
	grows(0, 2000, "the value stays", "EXPIRE big 1000")
	grows(1000, 40_000, "an edit copies a page", "SETRANGE big 0 y")
	grows(150_000, 160_000, "another value of the same size", "COPY s h REPLACE")
	grows(150_000, 160_000, "a deletion", "DEL l")

	for range 5 { // values that come and go with newer views
		m.mustDo("SETRANGE later 100000 x")
		before := m.store.Pinned(old)
		first, second := m.beginRead(args(t, "GET later")), m.beginRead(args(t, "GET later"))
		grows(100_000, 110_000, "two views share it", "DEL later")
		second.Close()
		require.Greater(t, m.store.Pinned(old), before+100_000)
		first.Close()
		require.Less(t, m.store.Pinned(old), before+2000, "the old view lacks it")
	}

	newer := m.beginRead(args(t, "GET a"))
	grows(150_000, 160_000, "both views have it", "DEL s")
	before := m.store.Pinned(old)
	newer.Close()
	require.Equal(t, before, m.store.Pinned(old))

	memory := m.store.Memory()
	require.Greater(t, kv.New().Pinned(old), memory, "a snapshot has replaced the store")
	m.mustDo("FLUSHALL")
	require.Greater(t, m.store.Pinned(old), memory)
}

func TestLongReadWaitsForTheExpiryOfItsKeys(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.mustDo("SET brief v PX 5", "SET k v")
	m.sleep(time.Second)
	for _, a := range [][][]byte{args(t, "MGET k brief"), args(t, "KEYS *"), args(t, "SORT_RO none GET *"), execArgs(t, nil, "GET brief")} {
		_, long, ok := m.tryRead(a)
		require.True(t, !ok && long == nil, "%q", a)
	}
	m.beginRead(args(t, "GET k"))
	m.begin()
	got, _ := m.finishRead(m.beginRead(args(t, "MGET k brief")))
	require.Equal(t, "*2\r\n$1\r\nv\r\n_\r\n", got)
}

// innerCommands is a tally that lists the commands.
type innerCommands struct {
	exec.Tally
	list []string
}

func (c *innerCommands) Executed(spec *kv.Spec, failed bool) {
	c.list = append(c.list, fmt.Sprint(spec.Name, " ", failed))
}

func TestSideEffectsOfALongReadCountOnce(t *testing.T) {
	t.Parallel()
	for _, allowance := range []int{1, 9000, 20_000} {
		m := newMachine(t)
		m.store.RaiseLevel(release.Second)
		m.mustDo("DISKV.SETTINGS maxmemory-policy allkeys-lfu lfu-log-factor 0 notify-keyspace-events Em", "SET k v", "SETRANGE big 99999 x")
		var misses []string
		var counted innerCommands
		m.store.Listen(func(p kv.Publication) { misses = append(misses, string(p.Payload)) })
		m.store.CountIn(&counted)
		p, _ := kv.Prepare(execArgs(t, nil, "MGET k none", "HLEN big", "GET big", "MGET k absent"))
		_, long, _ := m.store.QueryOn(kv.QueryTerms{Long: true, Allowance: allowance}, nil, m.now, p.Command.Append(nil))
		m.finishRead(long)
		require.Equal(t, []string{"none", "absent"}, misses)
		require.Equal(t, []string{"mget false", "hlen true", "get false", "mget false"}, counted.list)
		require.Equal(t, ":7\r\n", m.do("OBJECT FREQ k"))
	}
}

func TestLongReadObeysRulesAndWatches(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.mustDo("SET a 1", "SET b 2", "DISKV.ACL SETUSER u on ~a +@all")
	watched := []kv.Watched{{Token: read(t, []byte(m.do("DISKV.WATCH a"))).Str, Key: []byte("a")}}
	got, _ := m.finishRead(m.beginRead(execArgs(t, watched, "GET a")))
	require.Equal(t, "*1\r\n$1\r\n1\r\n", got)
	m.mustDo("SET a 3")
	got, _, _ = m.tryRead(execArgs(t, watched, "GET a"))
	require.Equal(t, "_\r\n", got)

	m.user = "u"
	for _, a := range [][][]byte{args(t, "MGET a b"), execArgs(t, nil, "GET a", "GET b")} {
		got, _ = m.finishRead(m.beginRead(a))
		require.Contains(t, got, "NOPERM")
		require.Equal(t, m.doArgs(a), got)
	}
}

func TestSomeReadsStayOnTheStore(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for _, line := range []string{"SCAN 0", "OBJECT IDLETIME k", "EVAL_RO 'return 1' 0"} {
		for _, a := range [][][]byte{args(t, line), execArgs(t, nil, "GET k", line)} {
			got, long, _ := m.tryRead(a)
			require.Nil(t, long, line)
			require.Equal(t, m.doArgs(a), got)
		}
	}
}

func TestLongReadWaitsForExpiredFields(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.do("HSETEX h PX 10 FIELDS 1 a 1")
	m.do("HSETEX h PX 2000 FIELDS 1 b 2")
	m.sleep(time.Second)
	_, long, ok := m.tryRead(words("HGETALL h"))
	require.False(t, ok)
	require.Nil(t, long)
	m.begin()
	long = m.beginRead(words("HGETALL h"))
	m.sleep(time.Hour)
	m.begin()
	reply, _ := m.finishRead(long)
	require.Equal(t, "%1 $1 b $1 2", strings.Join(strings.Fields(reply), " "))
	require.Zero(t, m.store.Keys())
}
