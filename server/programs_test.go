package server_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

func libraryReturning(result int) string {
	return fmt.Sprintf("#!lua name=l\nredis.register_function('f', function() return %d end)", result)
}

// keyOf returns a key that a group of a cluster serves.
func (c *cluster) keyOf(group int) string {
	config := c.masters.dialLeader().config("QUERY")
	first := 0
	for int(config.Owner[first]) != group {
		first++
	}
	last := first
	for last+1 < len(config.Owner) && int(config.Owner[last+1]) == group {
		last++
	}
	return tagIn(first, last)
}

func TestProgramsHoldForEveryKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyCluster(t, forwarding)
		one, two, key := c.groups[0].dial(c.groups[0].follower()), c.groups[1].dial(c.groups[1].follower()), c.keyOf(2)
		sha := script.SHA([]byte("return 7"))
		call := func() []string { return one.pipeline("FCALL f 1 "+key, "EVALSHA "+sha+" 1 "+key) }
		require.Equal(t, []string{"-ERR Function not found", "-NOSCRIPT No matching script. Please use EVAL."}, call())

		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", libraryReturning(1)))
		require.Equal(t, strconv.Quote(sha), one.args("SCRIPT", "LOAD", "return 7"))
		require.Equal(t, []string{"1", "7"}, call())
		require.Equal(t, `"l"`, two.args("FUNCTION", "LOAD", libraryReturning(1)), "a cluster client loads at every group")
		require.Contains(t, two.args("FUNCTION", "LOAD", libraryReturning(1)), "already exists")

		require.Equal(t, []string{"OK", "QUEUED", "QUEUED", "[OK OK]"}, one.pipeline("MULTI", "FUNCTION DELETE l", "SCRIPT FLUSH", "EXEC"))
		require.Equal(t, []string{"-ERR Function not found", "-NOSCRIPT No matching script. Please use EVAL."}, call())
		require.Equal(t, "OK", two.do("FUNCTION DELETE l"))
	})
}

func TestALoadedScriptSpreadsWithoutATimer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyCluster(t, forwarding)
		other, key := c.groups[1].dial(c.groups[1].follower()), c.keyOf(2)
		var times []time.Duration
		for i := range 9 {
			conn, source := c.groups[0].dial(i%3), fmt.Sprint("return ", i/2) // each second one is known
			begun := time.Now()
			conn.args("SCRIPT", "LOAD", source)
			times = append(times, time.Since(begun))
			require.Equal(t, strconv.Itoa(i/2), other.args("EVALSHA", script.SHA([]byte(source)), "1", key))
		}
		slices.Sort(times)
		if !bubble.Real {
			require.Less(t, times[len(times)/2], node.TickInterval, "%v", times)
		}
	})
}

func TestAGroupLearnsTheProgramsThatItMissed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		one, key := c.groups[0].dial(0), c.keyOf(2)
		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", libraryReturning(1)))
		c.groups[1].stop(0)
		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", "REPLACE", libraryReturning(2)))
		c.groups[1].start(0)
		c.groups[1].awaitReady()
		require.Equal(t, "2", c.groups[1].dial(0).do("FCALL f 1 "+key))

		c.groups[0].stop(0)
		c.groups[1].stop(0)
		c.groups[1].start(0)
		c.groups[1].awaitReady()
		require.Equal(t, "2", c.groups[1].dial(0).do("FCALL f 1 "+key), "no other group has to be up")
	})
}

func TestOnlyPermittedChangesOfProgramsSpread(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		one, two := c.groups[0].dial(0), c.groups[1].dial(0)
		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", libraryReturning(1)))
		for _, line := range []string{"READ 1 0 0", "CATCHUP 1 0 2", "CATCHUP x 0", "READ 2 0 0 0", "READ 1 5 0 0"} {
			require.Contains(t, one.do("DISKV.PROGRAMS "+line), "-ERR", line)
		}
		require.Equal(t, []string{"OK", "OK"}, one.pipeline("ACL SETUSER ada on >a ~* +fcall", "AUTH ada a"))
		require.Contains(t, one.do("FUNCTION FLUSH"), "-NOPERM")
		require.Contains(t, one.do("DISKV.PROGRAMS READ 1 0 0 0"), "-NOPERM")
		require.Equal(t, "1", two.do("FCALL f 1 "+c.keyOf(2)))
	})
}
