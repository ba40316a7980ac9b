//go:build !e2e

package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/replica"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const keptUnread = "-" + verdict.Unread

func TestAnArchiveGetsEachDocumentThatItDeletes(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.Floor, release.Current} {
		bubble.Run(t, level.String(), func(t *testing.T) {
			const documents, size = 44, 2_000_000 // their views exceed the memory of the readers
			g := startGroup(t, 1, inproc.Supporting(level), func(o *server.Options) { o.MaxMemoryBytes = 256 << 20 })
			other, lines := g.dial(0), ""
			for i := range documents {
				other.do(fmt.Sprintf("SETRANGE %d %d x", i, size-1))
				lines += fmt.Sprintf("GET %d\r\nDEL %d\r\n", i, i)
			}
			replies := sendAllFirst(t, g, lines)
			time.Sleep(3 * time.Second) // virtual: the job does not read yet
			for range documents {
				require.Len(t, nextReply(t, replies).Str, size)
				require.EqualValues(t, 1, nextReply(t, replies).Int)
			}
		})
	}
}

func TestALongReadNeedsNoSpoolIfItsKeyIsDeletedNext(t *testing.T) {
	t.Parallel()
	for _, write := range []string{"DEL huge", "MULTI\r\nUNLINK huge\r\nEXEC", "EVAL return(redis.call(unpack(ARGV))) 0 DEL huge", "FLUSHDB", "RENAME n huge"} {
		bubble.Run(t, write[:4], func(t *testing.T) {
			g, c := startSmall(t)
			c.do("SETRANGE huge 3999999 x")
			replies := sendAllFirst(t, g, "INCR n\r\nGET huge\r\nINCR n\r\n"+write+"\r\n")
			time.Sleep(time.Second)
			require.EqualValues(t, 1, nextReply(t, replies).Int)
			require.Len(t, nextReply(t, replies).Str, 4_000_000)
			require.EqualValues(t, 2, nextReply(t, replies).Int)
			require.Eventually(t, func() bool { return c.do("STRLEN huge") != "4000000" }, patience, time.Millisecond)
		})
	}
}

func TestALongReadBeforeADeletionHasNoTimeLimit(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.Floor, release.Current} {
		bubble.Run(t, level.String(), func(t *testing.T) {
			c := startGroup(t, 1, inproc.Supporting(level)).dial(0)
			c.args("EVAL", "for i = 1, 30000 do redis.call('SADD', 'visitors', 'v' .. i) end", "0")
			require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 100ms"))
			read := "ZINTERCARD 200" + strings.Repeat(" visitors", 200)
			require.Contains(t, c.do("EVAL return(redis.call(unpack(ARGV))) 0 "+read), "exceeds command-time-limit")
			require.Equal(t, []string{"1", "30000", "2", "1"}, c.pipeline("INCR n", read, "INCR n", "DEL visitors"))
		})
	}
}

func TestAnOutageDoesNotEndALongPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 700 // the pipeline has several batches, and fills several buffers
		g := startGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = replica.DefaultRequestTimeout })
		leader := g.leader()
		c := g.dial(leader)
		var sets, reads, deletions []string
		for i := range keys {
			key := fmt.Sprintf("document:%020d", i)
			sets = append(sets, "SET "+key+" v")
			reads = append(reads, "INCR seen", "GET "+key)
			deletions = append(deletions, "DEL "+key)
		}
		c.pipeline(sets...)
		g.stop((leader + 1) % 3)
		g.stop((leader + 2) % 3)

		replies := make(chan []string)
		go func() { replies <- c.pipeline(slices.Concat(reads, deletions)...) }()
		time.Sleep(2*replica.DefaultRequestTimeout + 2*time.Second) // the first batch fails, and the second one waits
		g.start((leader + 1) % 3)
		got, failed := <-replies, 0
		for i := range keys {
			if got[2*i+1] != `"v"` {
				failed++
				require.NotEqual(t, "1", got[2*keys+i], "the GET of key %d has got %s", i, got[2*i+1])
			}
		}
		require.Positive(t, failed)
	})
}

func TestNoPipelineDeletesAValueThatItFindsDamaged(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.Floor, release.Current} {
		bubble.Run(t, level.String(), func(t *testing.T) {
			g := startGroup(t, 1, inproc.Spilling, inproc.Supporting(level))
			g.FillCold()
			g.RotValue(0, "k1")
			g.stop(0)
			g.start(0) // with an empty cache
			g.awaitReady()
			c := g.dial(0)
			for _, lines := range [][]string{
				{"GET k1", "DEL k1", "INCR n"},
				{"INCR n", "GET k1", "INCR n", "SET k1 new", "INCR n"},
				{"INCR n", "MGET k2 k1", "BLPOP k1 0", "INCR n"},
				{"INCR n", "GET k1", "INCR n", "CLIENT GETNAME", "FLUSHALL", "INCR n"},
				{"INCR n", "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 k1 GET k", "DEL k1", "INCR n"},
				{"INCR n", "GET k1", "MULTI", "DEL k1", "EXEC", "INCR n"},
			} {
				replies := c.pipeline(lines...)
				read := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "GET k") })
				require.Contains(t, replies[read], "-IOERR", lines)
				require.Equal(t, keptUnread, replies[len(lines)-2], lines)
				require.Regexp(t, `^\d+$`, replies[len(lines)-1], "a write to another key runs")
				require.Equal(t, "1", c.do("EXISTS k1"))
			}
			require.Equal(t, keptUnread, c.pipeline("INCR n", "GET k1", "EXPIRE k1 1")[2])
			replies := c.pipeline("INCR n", "GET k1", "EXPIRE k1 3600")
			require.Contains(t, replies[1], "-IOERR")
			require.Equal(t, "1", replies[2], "a session lives on")
			require.Equal(t, "1", c.do("DEL k1"), "the next pipeline may delete it")
		})
	}
}

func TestSlowReadsBetweenAdditionsShareASlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.args("EVAL", "for i = 1, 30000 do redis.call('SADD', 'visitors', 'v' .. i) end", "0")
		var lines, want []string
		for i := range 10 {
			lines = append(lines, fmt.Sprint("SADD visitors new", i), "SINTERCARD 2 visitors visitors")
			want = append(want, "1", fmt.Sprint(30001+i))
		}
		slots := g.slotsOf(0, func() { require.Equal(t, want, c.pipeline(lines...)) })
		require.LessOrEqual(t, slots, int64(2))
	})
}

func TestAFailedReadStopsNoOtherCallOfAGoClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, inproc.Spilling)
		g.FillCold()
		g.RotValue(0, "k1")
		g.stop(0)
		g.start(0) // with an empty cache
		g.awaitReady()
		c := g.dial(0)
		session := c.text("DISKV.SESSION")
		replies := c.pipeline("GET k1", "DISKV.ONCE k1 "+session+" 1 DEL k1")
		require.Contains(t, replies[0], "-IOERR")
		require.Equal(t, "1", replies[1])
	})
}

func TestNoPipelineDeletesWhatItsScriptHasFailedToRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.args("EVAL", "for i = 1, 30000 do redis.call('SADD', 'visitors', 'v' .. i) end", "0")
		require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 100ms"))
		read := "ZINTERCARD 200" + strings.Repeat(" visitors", 200)
		for _, lines := range [][]string{
			{"EVAL return(redis.call(unpack(ARGV))) 1 visitors " + read},
			{"INCR n", "EVAL return(redis.call(unpack(ARGV))) 1 visitors " + read},
			{"MULTI", read, "SMEMBERS visitors", "INCR m", "EXEC"},
		} {
			replies := c.pipeline(append(lines, "DEL visitors", "INCR other")...)[len(lines)-1:]
			require.Contains(t, replies[0], "command-time-limit")
			require.Equal(t, keptUnread, replies[1])
			require.Regexp(t, `^\d+$`, replies[2], "a write to another key runs")
			time.Sleep(time.Second)
		}
	})
}
