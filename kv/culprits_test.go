package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The scripts have the steps of BullMQ's.
func TestOnlyFinishedJobsLeaveAQueueUnannounced(t *testing.T) {
	const (
		fill = `for i = 1, 500 do redis.call('HSET', 'q:' .. i, 'data', i) redis.call('ZADD', 'q:FINISHED', i, i) end
			for i = 501, 700 do redis.call('HSET', 'q:' .. i, 'data', i) redis.call('RPUSH', 'q:wait', i) end
			redis.call('RPUSH', 'q:active', 701) redis.call('ZADD', 'q:prioritized', 1, 702) `
		event      = `redis.call('XADD', 'q:events', '*', 'event', 'x') `
		finish     = `redis.call('LREM', 'q:active', -1, 701) redis.call('ZADD', 'q:FINISHED', 701, 701) `
		takeNext   = `redis.call('LPUSH', 'q:active', redis.call('ZPOPMIN', 'q:prioritized')[1]) `
		dropByName = `for i = 1, 300 do redis.call('DEL', 'q:' .. i) redis.call('ZREM', 'q:FINISHED', i) end `
		dropByRank = `for i = 1, 300 do redis.call('DEL', 'q:' .. i) end redis.call('ZREMRANGEBYRANK', 'q:FINISHED', 0, 299) `
		cleanWait  = `for i = 501, 700 do redis.call('DEL', 'q:' .. i) redis.call('LREM', 'q:wait', 0, i) end `
		drain      = `for i = 501, 700 do redis.call('DEL', 'q:' .. i) end redis.call('LTRIM', 'q:wait', 200, -1) `
		dropActive = `redis.call('LTRIM', 'q:active', 1, -1) `
	)
	for name, c := range map[string]struct {
		script    string
		announced bool
	}{
		"a worker trims by age":             {finish + dropByName + event, false},
		"a worker trims by count":           {finish + dropByRank + event, false},
		"a worker trims and takes a job":    {finish + dropByName + event + takeNext, false},
		"clean with a limit":                {dropByName + event, false},
		"clean of waiting jobs":             {cleanWait + event, true},
		"drain":                             {drain, true},
		"the removal of an unfinished flow": {dropByName + cleanWait + event, true},
		"the first batch of obliterate":     {dropActive + dropByName, true},
		"all of obliterate":                 {dropActive + dropByName + drain + `redis.call('DEL', 'q:events')`, true},
	} {
		for _, finished := range []string{"completed", "failed"} {
			t.Run(name+"/"+finished, func(t *testing.T) {
				m := newMachine(t)
				for _, script := range []string{fill + event, c.script} {
					source := strings.ReplaceAll(script, "FINISHED", finished) + "return 1"
					require.Equal(t, ":1\r\n", m.doArgs([][]byte{[]byte("EVAL"), []byte(source), []byte("0")}))
				}
				require.Equal(t, c.announced, len(m.store.Deletions().Announced()) > 0)
			})
		}
	}
}

func TestTheResultsOfAChordOrAFlowGoUnannounced(t *testing.T) {
	const fill = `for i = 1, 200 do redis.call('HSET', KEYS[1], i, string.rep('x', 2000)) end redis.call('RPUSH', 'q:active', 1, 2) return 1`
	const remove, finish = `return redis.call('DEL', KEYS[1])`, `redis.call('LREM', 'q:active', -1, 1) redis.call('DEL', 'q:1') `
	for _, c := range []struct {
		key, script string
		announced   bool
	}{
		{"celery-taskset-meta-1.j", remove, false},
		{"q:1:processed", finish + remove, false},
		{"orders:processed", remove, true},
	} {
		m := newMachine(t)
		for _, script := range []string{fill, c.script} {
			require.Equal(t, ":1\r\n", m.doArgs([][]byte{[]byte("EVAL"), []byte(script), []byte("1"), []byte(c.key)}))
		}
		require.Equal(t, c.announced, len(m.store.Deletions().Announced()) > 0, c.key)
	}
}
