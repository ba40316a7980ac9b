//go:build !e2e

// These tests need sockets of a known capacity, and wait for many seconds of virtual time.

package server_test

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func withSpool(*server.Options) {}

// sendAllFirst sends some lines as redis-py does, and returns the reader of their replies.
func sendAllFirst(t *testing.T, g *group, lines string) *resp.ReplyReader {
	t.Helper()
	socket := rawConn(t, g.nodes[0].Addr())
	require.NoError(t, socket.SetDeadline(time.Now().Add(time.Minute)))
	_, err := io.WriteString(socket, lines)
	require.NoError(t, err)
	return resp.NewReplyReader(socket, resp.ReplyOptions{})
}

func nextReply(t *testing.T, replies *resp.ReplyReader) resp.Value {
	t.Helper()
	v, err := replies.ReadReply()
	require.NoError(t, err)
	return v
}

func TestAStallInALongReadCostsNoPop(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]string{"between writes": "LPOP q", "behind a write": "LINDEX q 0"} {
		bubble.Run(t, name, func(t *testing.T) {
			const keys = 22 // their old values exceed the memory of the readers
			g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes, o.ReplyTimeout = 256<<20, time.Hour })
			other, mget := g.dial(0), "MGET"
			for i := range keys {
				other.do(fmt.Sprintf("SETRANGE %d 3999999 x", i))
				mget += fmt.Sprint(" ", i)
			}
			other.do("RPUSH q first second")
			replies := sendAllFirst(t, g, "LPOP q\r\n"+mget+"\r\n"+last+"\r\n")
			time.Sleep(2 * time.Second)
			for i := range keys {
				other.do(fmt.Sprint("SET ", i, " short"))
			}
			time.Sleep(20 * time.Second)
			require.Equal(t, "first", string(nextReply(t, replies).Str))
			values := nextReply(t, replies).Elems
			require.Len(t, values, keys)
			require.Len(t, values[keys-1].Str, 4_000_000)
			require.Equal(t, "second", string(nextReply(t, replies).Str))
		})
	}
}

func TestALongRiderWithoutASpoolGetsAnError(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		c.do("SETRANGE huge 3999999 x")
		workers := g.sendWithoutReading(4, "INCR n\r\nGET huge\r\nINCR n\r\n")
		time.Sleep(7 * time.Second)
		for _, w := range workers {
			require.Positive(t, w.message().Int)
			require.ErrorContains(t, w.message().Err(), "send the read again")
			require.Positive(t, w.message().Int)
		}
	})
}

func TestNoReadRidesOnALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g, c := startSmallWith(t, func(o *server.Options) {
			onDisks(o)
			o.MinFreeBytes = 256 << 20
		})
		disks[0].Size.Store(disks[0].Used() + 200<<20)
		require.Eventually(t, func() bool { return strings.HasPrefix(c.do("SET k v"), "-MISCONF") }, patience, 100*time.Millisecond)
		replies := sendAllFirst(t, g, "DEL q\r\nMGET"+strings.Repeat(" large", 50)+"\r\nDEL large\r\n")
		require.EqualValues(t, 1, nextReply(t, replies).Int)
		require.Len(t, nextReply(t, replies).Elems, 50)
		require.EqualValues(t, 1, nextReply(t, replies).Int)
	})
}

func TestManyStalledWorkersLoseNoPop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmallWith(t, withSpool)
		c.args("RPUSH", "huge", strings.Repeat("v", 1<<20))
		const pop = "LMOVE huge huge LEFT RIGHT"
		workers := g.sendWithoutReading(20, pop+"\r\nINCR n\r\n")
		time.Sleep(20 * time.Second)
		require.Len(t, c.text(pop), 1<<20)
		receiveAll(t, workers, 2)
	})
}

func TestAPipelineThatIsSentBeforeAnyReadEnds(t *testing.T) {
	t.Parallel()
	const pairs = 2600 // 16 MiB of them fit into the memory
	var lines []byte
	for i := range pairs {
		set := fmt.Sprintf("%010000d", i)
		lines = fmt.Appendf(lines, "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(set), set)
	}
	for name, test := range map[string]struct {
		option func(*server.Options)
		limit  string
		whole  bool
	}{
		"through the spool": {withSpool, "1gb", true},
		"beyond the limit":  {withSpool, "20mb", false},
		"without a spool":   {withoutSpool, "1gb", false},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			g, c := startSmallWith(t, test.option)
			c.do("CONFIG SET client-query-buffer-limit " + test.limit)
			c.do("SET k -1")
			replies, sets := sendAllFirst(t, g, string(lines)), 0
			var refusals []string
			for i := range 2 * pairs {
				switch v := nextReply(t, replies); {
				case v.Err() != nil || refusals != nil:
					require.ErrorContains(t, v.Err(), "this command was not executed")
					refusals = append(refusals, string(v.Str))
				case i%2 == 0:
					got, err := strconv.Atoi(string(v.Str))
					require.NoError(t, err)
					require.Equal(t, sets-1, got)
				default:
					sets++
				}
			}
			require.Equal(t, fmt.Sprintf("%010000d", sets-1), c.text("GET k"))
			require.Equal(t, test.whole, refusals == nil)
			if !test.whole {
				require.Contains(t, refusals[0], "send smaller pipelines")
				_, err := replies.ReadReply()
				require.ErrorIs(t, err, io.EOF)
			}
		})
	}
}

func TestAPipelineThatWasReadAheadSharesItsSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const pairs, size = 300, 40_000
		g := startGroup(t, 1)
		pair := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\nGET k\r\n", size, strings.Repeat("v", size))
		slots := g.slotsOf(0, func() {
			replies := sendAllFirst(t, g, strings.Repeat(pair, pairs))
			for range 2 * pairs {
				require.NoError(t, nextReply(t, replies).Err())
			}
		})
		require.Less(t, slots, int64(pairs/10))
	})
}

func TestAWatchedTransactionSendsALongReplyInParts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const gets = 300 // a whole reply would exceed the working memory
		g, _ := startSmall(t)
		replies := sendAllFirst(t, g, "WATCH large\r\nMULTI\r\n"+strings.Repeat("GET large\r\n", gets)+"EXEC\r\nPING\r\n")
		for range gets + 2 {
			nextReply(t, replies)
		}
		require.Len(t, nextReply(t, replies).Elems, gets)
		require.Equal(t, "PONG", string(nextReply(t, replies).Str))
	})
}

func TestShortCommandsCountWithTheirMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		counts := slices.Repeat([]string{"INCR n"}, 900)
		require.EqualValues(t, 1, g.slotsOf(0, func() { c.pipeline(counts...) }))
		g.sendWithoutReading(24, strings.Repeat(rotation, 500)) // their batches stay
		time.Sleep(100 * time.Millisecond)
		require.Greater(t, g.slotsOf(0, func() { c.pipeline(counts...) }), int64(1))
	})
}
