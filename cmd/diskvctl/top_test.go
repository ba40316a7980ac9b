package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/top"
)

func TestTopComputesRates(t *testing.T) {
	const first = "cmdstat_info:calls=1 cmdstat_set:calls=100,usec=1000 "
	const second = "server_time_usec:102000000 cmdstat_info:calls=9 cmdstat_set:calls=300,usec=401000 db0:keys=5 db3:keys=2 " +
		"wal_syncs:10 wal_sync_usec:15000 used_cpu_user:0.5 total_error_replies:9 errorstat_NOTYET:count=8 "
	const follower = "consensus_role:follower "
	r := topReading{
		status: groupWith(second+"cmdstat_get:calls=20,usec=2000", second+follower, second+follower+"boot:2"),
		slow:   []slowCommand{{Address: "db0", Seconds: 0.25, Stage: "disk", Args: []string{"SET", "k", "\x1b[2J\n"}}},
	}
	r.status.assess()
	f := r.since(groupWith(first, first, first).reachable())
	f.Time = time.Time{}.Add(3 * time.Second)
	require.Equal(t, `00:00:03  next: nothing to do

GROUP  ADDRESS  ROLE      CMD/S  ERR/S  FSYNC   CPU  LAG  CONNS  KEYS  MEMORY
1      db0      leader    110    0.5    1.50ms  25%  0    1      7     100 B
1      db1      follower  100    0.5    1.50ms  25%  0    1      7     100 B
1      db2      follower  -      -      -       -    0    1      7     100 B

COMMAND  CMD/S  MEAN
set      200    2.00ms
get      10     0.10ms

AGO  ADDRESS  TOOK   STAGE  SLOW COMMAND
3s   db0      250ms  disk   SET k \x1b[2J\n`, strings.Join(f.lines(24), "\n"))
	for height := 6; height < 14; height++ {
		require.LessOrEqual(t, len(f.lines(height)), height)
	}
}

func TestTopCountsEachCommandOnce(t *testing.T) {
	const first = "cmdstat_info:calls=1 "
	const second = "server_time_usec:102000000 cmdstat_info:calls=2 "
	const follower = second + "consensus_role:follower "
	r := topReading{status: groupWith(
		second+"total_commands_forwarded:0 cmdstat_set:calls=100,usec=0",
		follower+"total_commands_forwarded:20 cmdstat_set:calls=60,usec=0,forwarded_calls=20",
	)}
	r.status.assess()
	require.Equal(t, []commandLoad{{Name: "set", PerSecond: 70}}, r.since(groupWith(first, first).reachable()).Commands)
}

func TestTopPrintsKeysAndPrograms(t *testing.T) {
	f := topFrame{Next: "nothing to do",
		Scan:     &top.Scan{Age: new(200.0)},
		Prefixes: []top.Prefix{{Name: "user:<id>:cart", Keys: 9, Lasting: 8, Memory: 900, Disk: 50 << 20, Largest: "user:1:cart"}},
		Queues: []top.Queue{
			{Name: "jobs", Type: "list", Bytes: 100, Disk: 80, Length: new(int64(70)), Growth: new(5.0)},
			{Name: "mail", Type: "stream", Bytes: 100, Length: new(int64(600)), Growth: new(-2.0), EmptyIn: new(300.0)},
			{Name: "old", DB: 2, Type: "zset", Bytes: 100, Disk: 90},
		},
		Programs: []top.Program{{Host: "app1", User: "shop", Name: "web", Library: "redis-py", Connections: 4, Commands: 80, BytesIn: 800}},
		HotKeys:  []top.HotKey{{Name: "flags", Commands: 75}},
		Needs:    []string{"+select"}}
	require.Equal(t, `00:00:00  next: nothing to do
some keys or programs are hidden: they need +select

MEMORY  DISK    KEYS  NO TTL  PREFIX (3m ago)  LARGEST KEY
900 B   50 MiB  9     8       user:<id>:cart   user:1:cart

LENGTH   GROWTH/S  EMPTY IN  SIZE   DISK  TYPE    QUEUE
70       +5        never     100 B  80 B  list    jobs
600      -2        5m        100 B  -     stream  mail
on disk  -         -         100 B  90 B  zset    old (db 2)

CMD/S  IN/S   OUT/S  CONNS  HOST  USER  PROGRAM
80     800 B  0 B    4      app1  shop  web (redis-py)

CMD/S  HOT KEY
75     flags`, strings.Join(f.lines(24), "\n"))
	require.Contains(t, f.lines(14), "75     flags", "each table gets a row before any gets two")
}
