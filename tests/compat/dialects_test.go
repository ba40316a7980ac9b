package compat

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// A Redis 6.2 refuses no command of the feed, and keeps its data when the group gets a library.
func TestRedis6FollowsTheFeed(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	w := &wayBack{t: t, group: process.StartGroup(t, process.Options{Size: 1}), replica: redis6.start(t)}
	member := w.group.Members[0]
	w.do("CONFIG", "SET", "rdb-dialect", "redis-6.2")
	finish := w.begin()
	w.do("FUNCTION", "FLUSH")
	w.attach(member)
	w.awaitWrites()
	finish()
	w.awaitReplica(member)
	require.NotContains(t, w.replica.Output(), "CRITICAL", "the replica has refused a command")
	out, err := programs.Run(patiently(t), "diskvctl compare", member.Addr, w.replica.Addr)
	require.NoError(t, err, out)

	w.do("FUNCTION", "LOAD", "#!lua name=late\nredis.register_function('g', function() return 2 end)")
	require.NoError(t, process.Await(patiently(t), "the refusal", func() error {
		if !strings.Contains(w.replica.Output(), `library "late" cannot go`) {
			return errors.New(w.replica.Tail())
		}
		return nil
	}))
	require.Len(t, w.ask("GET", "ballast"), 100001)
}

// A producer's repetition is found on both sides of a move, whether its message came in a copy or in the stream.
func TestProducersMoveInAndBack(t *testing.T) {
	t.Parallel()
	w := &wayBack{t: t, group: process.StartGroup(t, process.Options{Size: 1}), replica: redis8.start(t)}
	member := w.group.Members[0]
	redis, diskv := connectTo(t, w.replica.Addr), connectTo(t, member.Addr)
	ids := map[string]string{}
	produce := func(c *process.Conn, message string) {
		for _, option := range []string{"IDMP p " + message, "IDMPAUTO p"} {
			line := "XADD s MAXLEN 3 " + option + " * m " + message
			ids[line] = string(mustDo(t, c, strings.Fields(line)...).Str)
		}
	}
	repeat := func(c *process.Conn) {
		for line, id := range ids {
			require.Equal(t, id, string(mustDo(t, c, strings.Fields(line)...).Str), line)
		}
	}
	doLines(t, redis, "XGROUP CREATE s g 0 MKSTREAM", "XCFGSET s IDMP-DURATION 5000")
	produce(redis, "copied")
	host, port, _ := net.SplitHostPort(w.replica.Addr)
	w.do("REPLICAOF", host, port)
	require.NoError(t, w.group.AwaitField(patiently(t), "master_link_status", "up"))
	produce(redis, "streamed")
	repeat(redis)
	require.EqualValues(t, 1, mustDo(t, redis, "WAIT", "1", "0").Int)
	doLines(t, diskv, "REPLICAOF NO ONE", "CONFIG SET rdb-dialect redis-8.6")
	repeat(diskv)

	produce(diskv, "copied-back")
	w.attach(member)
	produce(diskv, "fed")
	w.awaitReplica(member)
	require.NotContains(t, w.replica.Output(), "CRITICAL")
	w.ask("REPLICAOF", "NO", "ONE")
	repeat(connectTo(t, w.replica.Addr))
}
