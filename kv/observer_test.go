package kv_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

type patternReads struct {
	seen
	read []string
}

func (r *patternReads) Read(key []byte) { r.read = append(r.read, string(key)) }

func TestCachesLearnOfSortPatterns(t *testing.T) {
	for line, want := range map[string]bool{"SORT_RO l BY nosort GET #": false, "SORT_RO l BY w*": true, "SORT_RO l LIMIT 0 1 GET w*": true} {
		p, _ := kv.Prepare(args(t, line))
		_, loose := p.Reads()
		require.Equal(t, want, loose, line)
	}
	m, r := newMachine(t), &patternReads{}
	m.do("RPUSH l 1")
	m.store.Observe(r)
	m.do(`EVAL_RO "return redis.call('sort_ro','l','by','w*')" 0`)
	require.Equal(t, []string{"l", "w1"}, r.read)
}

func TestWatchersAndCachesLearnOfExpiredFields(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.do("HSET h a 1 b 2")
	m.do("HEXPIRE h 1 FIELDS 1 a")
	token, changes := m.watch("h"), &seen{}
	m.store.Observe(changes)
	m.sleep(time.Second)
	m.begin()
	require.Len(t, *changes, 1)
	require.Equal(t, "_\r\n", m.do("DISKV.EXEC h 1 "+token+" h 2 HLEN h"))
}
