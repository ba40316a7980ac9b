package server_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/top"
	"diskv/tests/support/bubble"
)

// top returns a report whose scan is newer than the client's writes.
func (c *conn) top() (r top.Report) {
	c.t.Helper()
	begun := time.Now()
	require.Eventually(c.t, func() bool {
		r = top.Report{}
		require.NoError(c.t, json.Unmarshal([]byte(c.text("DISKV.TOP KEYS")), &r))
		return r.Scan == nil || r.Scan.Age != nil && *r.Scan.Age+1 < time.Since(begun).Seconds()
	}, patience, 100*time.Millisecond)
	return r
}

func queueLengths(r top.Report) map[string]int64 {
	lengths := map[string]int64{}
	for _, q := range r.Queues {
		lengths[q.Name] = -1
		if q.Length != nil {
			lengths[q.Name] = *q.Length
		}
	}
	return lengths
}

func TestTopFindsPrefixesAndQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dial(0)
		c.args("EVAL", `for i = 1, 2000 do
			redis.call('set', 'user:'..i..':cart', string.rep('v', 4000))
			redis.call('zadd', 'board', i, string.rep('m', 600)..i)
		end`, "0")
		large := strings.Repeat("v", 1100<<10) // only a queue in memory has a length, and one of this size never moves to the disk
		c.args("RPUSH", "jobs", "a", "b", large)
		c.args("XADD", "log", "1", "f", large)
		c.args("XADD", "events", "1", "f", large)
		c.pipeline("XADD log 2 f v", "XADD events 2 f v", "XADD events 3 f v", "XADD events 4 f v",
			"XGROUP CREATE events fast $", "XGROUP CREATE events slow 1")
		r := c.top()
		require.Equal(t, "user:<id>:cart", r.Prefixes[0].Name)
		require.EqualValues(t, 2000, r.Prefixes[0].Lasting)
		require.Equal(t, map[string]int64{"board": 2000, "jobs": 3, "log": 2, "events": 3}, queueLengths(r))
		c.do("DEL jobs")
		require.Contains(t, queueLengths(c.top()), "jobs")
		require.Zero(t, queueLengths(c.top())["jobs"])

		require.Equal(t, "OK", c.do("CONFIG SET metrics-keys events,db1=absent"))
		require.Contains(t, c.do("CONFIG SET metrics-keys queue:*"), "list each key by its name")
		text := awaitPage(t, nil, "http://"+g.nodes[0].HTTPAddr()+"/metrics", `diskv_longest_queue_length{type="zset"} 2000`,
			`diskv_key_length{db="0",key="events"} 4`, `diskv_key_backlog{db="0",key="events"} 3`, `diskv_key_length{db="1",key="absent"} 0`)
		require.NotContains(t, text, "board")
		require.NotContains(t, text, "cart")
		require.Contains(t, c.do("DISKV.TOP nonsense"), "syntax error")
	})
}

func TestTopReadsNoValueFromTheDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 1)
		c := g.dial(0)
		c.args("RPUSH", "jobs", strings.Repeat("j", 900))
		g.Save(0)
		g.stop(0)
		g.start(0)
		g.awaitReady()
		c = g.dial(0)
		r := c.top()
		require.Greater(t, r.Prefixes[0].Disk, r.Prefixes[0].Memory)
		require.Equal(t, map[string]int64{"jobs": -1}, queueLengths(r))
		require.Greater(t, r.Queues[0].Bytes, int64(900))
		awaitPage(t, nil, "http://"+g.nodes[0].HTTPAddr()+"/metrics", "\ndiskv_value_cold_reads_total 0\n")
	})
}

func TestTopShowsHowMuchOfAListIsOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 1)
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET list-spill-bytes 16kb"))
		c.pipeline(slices.Repeat([]string{"RPUSH jobs " + strings.Repeat("j", 500)}, 200)...)
		g.Save(0)
		g.stop(0)
		g.start(0)
		g.awaitReady()
		c = g.dial(0)
		c.do("CONFIG SET metrics-keys jobs")
		r := c.top()
		jobs := r.Queues[0]
		require.EqualValues(t, 200, *jobs.Length)
		require.NotNil(t, jobs.Growth)
		require.Greater(t, jobs.Disk, jobs.Bytes/2)
		var l top.List
		require.NoError(t, json.Unmarshal([]byte(c.text("DISKV.TOP LIST 0 jobs")), &l))
		require.Equal(t, top.List{Key: []byte("jobs"), Length: 200, Bytes: jobs.Bytes, Sealed: jobs.Disk}, l)
		require.Equal(t, &l, r.LargestList)
		site := "http://" + g.nodes[0].HTTPAddr()
		awaitPage(t, nil, site+"/metrics", fmt.Sprint(`diskv_queue_disk_bytes{type="list"} `, jobs.Disk), fmt.Sprint(`diskv_key_disk_bytes{db="0",key="jobs"} `, jobs.Disk))

		require.Contains(t, c.do("DISKV.TOP LIST -1 jobs"), "out of range")
		c.pipeline("RPUSH other x", "MOVE jobs 3", "ACL SETUSER first on >p +info +scan +select db=0")
		require.Equal(t, 3, c.top().LargestList.DB)
		require.Contains(t, awaitPage(t, nil, "http://first:p@"+g.nodes[0].HTTPAddr()+"/cluster.json", `"needs"`), `"disk_bytes"`)
		c.do("AUTH first p")
		require.Nil(t, c.top().LargestList)
		require.Contains(t, c.do("DISKV.TOP LIST 3 jobs"), "NOPERM")
	})
}

func TestTopCountsEachCommandAtOneMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c, there, leader := g.dial(g.follower()), g.dial(g.follower()), g.dial(g.leader())
		there.top()
		leader.top()
		c.do("CLIENT SETNAME runaway")
		for range 5 {
			c.pipeline("INCR plain", "MULTI", "INCR queued", "SELECT 2", "GET selected", "SELECT 0", "EXEC", "MGET first second")
			c.args("EVAL", "return redis.call('incr', KEYS[1])", "1", "declared")
		}
		c.Close()
		r := there.top()
		var hot []string
		for _, k := range r.HotKeys {
			hot = append(hot, fmt.Sprint(k.DB, k.Name))
			require.InEpsilon(t, r.HotKeys[0].Commands, k.Commands, 0.001, k.Name)
		}
		require.ElementsMatch(t, []string{"0plain", "0queued", "2selected", "0first", "0second", "0declared"}, hot)
		require.Equal(t, "runaway", r.Programs[0].Name)
		r = leader.top()
		require.Empty(t, r.HotKeys)
		require.False(t, slices.ContainsFunc(r.Programs, func(p top.Program) bool { return p.Commands > 1 }), r.Programs)
	})
}

func TestTopNamesOnlyWhatItsReaderMayList(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, host := g.dial(0), g.nodes[0].HTTPAddr()
		c.top()
		c.pipeline("CLIENT SETNAME private-program", "CONFIG SET slowlog-log-slower-than -1", "ACL SETUSER admin on >p +@all", "ACL SETUSER none on >p +scan",
			"ACL SETUSER watcher on >p +info", "ACL SETUSER first on >p +info +scan +select db=0", "ACL SETUSER lister on >p +info +client|list")
		busy := g.dial(0)
		busy.do("CLIENT SETNAME private-program")
		for _, db := range []string{"0", "3"} {
			busy.pipeline(append([]string{"SELECT " + db}, slices.Repeat([]string{"RPUSH private-" + db + ":jobs j"}, 200)...)...)
		}
		c.top()
		for user, visible := range map[string]string{"admin": "0 3 program", "watcher": "", "first": "0", "lister": "program"} {
			reader := g.dial(0)
			reader.do("AUTH " + user + " p")
			_, page := g.get(0, "/cluster.json")
			require.NotContains(t, page, "private-", "the default user has no password")
			for _, text := range []string{reader.text("DISKV.TOP KEYS"), awaitPage(t, nil, "http://"+user+":p@"+host+"/cluster.json", `"needs"`)} {
				for _, name := range []string{"0", "3", "program"} {
					require.Equal(t, strings.Contains(visible, name), strings.Contains(text, "private-"+name), "%s sees %s", user, name)
				}
			}
		}
		c.do("AUTH none p")
		require.Contains(t, c.do("DISKV.TOP"), "NOPERM")
	})
}
