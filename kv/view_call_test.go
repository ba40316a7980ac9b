package kv

import (
	"bytes"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/kv/internal/work"
)

// TestViewRunsReads compares reads on a view with the earlier replies of the store, which
// meanwhile changes and removes the same keys.
func TestViewRunsReads(t *testing.T) {
	parse := func(line string) *Command { return &Command{Args: bytes.Fields([]byte(line))} }
	s := New()
	apply := func(lines string) {
		for line := range strings.SplitSeq(lines, ",") {
			s.Begin(s.Slot()+1, s.LogTime()+nanosPerMilli)
			reply := s.Apply(nil, parse(line).Append(nil))
			require.NotEqual(t, byte('-'), reply[0], "%s: %s", line, reply)
		}
	}
	const writes = `APPEND s abc, PEXPIRE s 5000, HSET h f v, RPUSH l 2 1, SADD a 1 2, SADD b 2 3, ZADD z 1 m, PFADD p x,
		GEOADD g 1 2 m, XADD x * f v, SET e v PX 100000`
	apply(writes + ", XGROUP CREATE x g 0")
	reads := strings.Split(`GET s, GET h, GET absent, PTTL s, EXPIRETIME e, BITCOUNT s, LCS s e, HGETALL h, HSCAN h 0, LRANGE l 0 -1,
		SORT_RO l, SUNION a b, ZRANGE z 0 -1 WITHSCORES, ZUNION 2 z a, PFCOUNT p, GEOPOS g m, XRANGE x - +, XINFO STREAM x FULL,
		XREAD STREAMS x 0, DUMP z, KEYS *, DBSIZE, TOUCH s, OBJECT ENCODING h, CLUSTER COUNTKEYSINSLOT 0`, ",")

	view := s.View()
	var readers sync.WaitGroup
	for _, line := range reads {
		cmd := parse(line)
		want, _ := s.Query(nil, 0, cmd.Append(nil))
		a, refusal := s.admit(cmd)
		require.Empty(t, refusal, line)
		require.True(t, runsOnView(a.spec), line)
		readers.Go(func() {
			for range 20 {
				c := view.call(cmd, a, 0, new(work.For(0)))
				c.Run(a.spec)
				assert.Equal(t, string(want), string(c.Out), line)
			}
		})
	}
	for range 20 {
		apply(writes + ", SET e v PX 1, DEL l z")
	}
	apply("FLUSHALL")
	readers.Wait()

	for _, line := range []string{"SET s v", "SCAN 0", "EVAL_RO x 0", "DISKV.WATCH s"} {
		spec, _ := Find(parse(line).Args)
		require.False(t, runsOnView(spec), line)
	}
}
