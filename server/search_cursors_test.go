package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// numbered creates the index i with n hashes, whose field n counts from 0.
func numbered(t *testing.T, c *conn, n int) {
	t.Helper()
	require.Equal(t, "OK", c.do("FT.CREATE i SCHEMA n NUMERIC"))
	v, err := c.Do("EVAL", "for i = 0, ARGV[1] - 1 do redis.call('HSET', 100000 + i, 'n', i) end", "0", strconv.Itoa(n))
	require.NoError(t, err)
	require.NoError(t, v.Err())
}

// page returns the last value of each row, and the id of the cursor.
func (c *conn) page(t *testing.T, line string) (values []string, id string) {
	t.Helper()
	v, err := c.Do(strings.Fields(line)...)
	require.NoError(t, err)
	require.Len(t, v.Elems, 2, "%s", v.Str)
	for _, row := range v.Elems[0].Elems[1:] {
		values = append(values, string(row.Elems[len(row.Elems)-1].Str))
	}
	return values, fmt.Sprint(v.Elems[1].Int)
}

const openCursor, noCursor = "FT.AGGREGATE i * LOAD 1 n WITHCURSOR", "-Cursor not found"

func TestACursorKeepsItsViewAtEveryMember(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.dial(g.leader())
		numbered(t, c, 5000)
		all, id := g.served(g.follower()).page(t, openCursor)
		first := id
		require.Len(t, all, 1000)
		require.Equal(t, []string{"1", "0"}, c.pipeline("DEL 104000", "HSET 104001 n 7"))
		for i := 0; id != "0"; i++ {
			var values []string
			values, id = g.dial(i%3).page(t, "FT.CURSOR READ i "+id+" COUNT 800")
			require.Len(t, values, 800)
			all = append(all, values...)
		}
		require.Len(t, all, 5000)
		for i, value := range all {
			require.Equal(t, strconv.Itoa(i), value)
		}
		require.Contains(t, c.do("FT.CURSOR READ i "+first), noCursor)
		g.awaitNoReaders(g.follower())

		_, id = c.page(t, "FT.AGGREGATE i * APPLY @n%3 AS r GROUPBY 1 @r WITHCURSOR COUNT 1")
		require.Equal(t, []string{`[[3 ["r" "1"]] ` + id + "]", `[[3 ["r" "2"]] 0]`}, c.pipeline("FT.CURSOR READ i "+id, "FT.CURSOR READ i "+id))
		require.Equal(t, "[[[2 [] []] 0]]", c.pipeline("MULTI", "FT.AGGREGATE i @n:[0,1] WITHCURSOR COUNT 1", "EXEC")[2])
		_, id = c.page(t, openCursor+" COUNT 1")
		c.do("HELLO 3")
		require.Contains(t, c.do("FT.CURSOR READ i "+id), "extra_attributes")
	})
}

func TestTheEndsOfACursor(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c, owner := g.dial(g.leader()), g.served(g.follower())
		numbered(t, c, 20)

		_, id := owner.page(t, openCursor+" COUNT 1")
		require.Equal(t, []string{"OK", "-Cursor does not exist"}, c.pipeline("FT.CURSOR DEL i "+id, "FT.CURSOR DEL i "+id))

		_, id = owner.page(t, openCursor+" MAXIDLE 1000 COUNT 1")
		for range 3 {
			time.Sleep(700 * time.Millisecond)
			c.page(t, "FT.CURSOR READ i "+id)
		}
		time.Sleep(1100 * time.Millisecond)
		require.Contains(t, c.do("FT.CURSOR READ i "+id), noCursor)

		_, id = owner.page(t, "FT.AGGREGATE i * APPLY case(@n<5,1,'x'*2) AS x WITHCURSOR COUNT 3")
		require.Contains(t, c.do("FT.CURSOR READ i "+id), "-ERR Error converting")
		require.Contains(t, c.do("FT.CURSOR READ i "+id), noCursor)
		g.awaitNoReaders(g.follower())

		_, id = owner.page(t, openCursor+" COUNT 1")
		require.Contains(t, c.do("FT.CURSOR READ j "+id), "no such index")
		g.stop(g.follower())
		for _, lost := range []string{id, "0", "1030", "1279"} {
			require.Contains(t, c.do("FT.CURSOR READ i "+lost), noCursor)
		}
	})
}

func TestACursorBelongsToItsUser(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		admin := g.dial(0)
		numbered(t, admin, 20)
		require.Equal(t, "OK", admin.do("ACL SETUSER u on >pw ~10001* +@read"))
		u := g.dial(0)
		require.Equal(t, "OK", u.do("AUTH u pw"))
		_, id := admin.page(t, openCursor+" COUNT 1")
		require.Contains(t, u.do("FT.CURSOR READ i "+id), noCursor)
		_, id = u.page(t, openCursor+" COUNT 1")
		values, _ := u.page(t, "FT.CURSOR READ i "+id)
		require.Equal(t, []string{"11"}, values)
		require.Equal(t, "OK", admin.do("ACL SETUSER u resetkeys ~10000*"))
		require.Contains(t, u.do("FT.CURSOR READ i "+id), noCursor)
	})
}
