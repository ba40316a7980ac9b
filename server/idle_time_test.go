package server_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestIdleTimeCountsTheReadsAtAllMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const longIdle = 100_000
		g := waitingGroup(t)
		leader := g.leader()
		reader, asked := (leader+1)%3, (leader+2)%3
		app := g.dial(reader)
		app.do("SET template v")
		payload := app.text("DUMP template")
		app.do("SELECT 1")
		age := func() {
			for _, key := range []string{"used", "unused"} {
				require.Equal(t, "OK", app.args("RESTORE", key, "0", payload, "REPLACE", "IDLETIME", strconv.Itoa(longIdle)))
			}
			require.Equal(t, `"v"`, app.do("GET used"))
		}
		requireIdle := func(used, unused string) {
			t.Helper()
			seconds := func(reply string) int {
				n, err := strconv.Atoi(reply)
				require.NoError(t, err)
				return n
			}
			require.Less(t, seconds(used), longIdle)
			require.GreaterOrEqual(t, seconds(unused), longIdle)
		}
		for _, member := range []int{leader, asked} {
			job := g.dial(member)
			age()
			replies := job.pipeline("MULTI", "SELECT 1", "OBJECT IDLETIME used", "OBJECT IDLETIME unused", "EXEC")
			results := strings.Fields(strings.Trim(replies[4], "[]"))
			requireIdle(results[1], results[2])

			for range 2 {
				age()
				for range 5 { // a poller takes the client
					job.do("EXISTS used")
				}
				requireIdle(job.do("OBJECT IDLETIME used"), job.do("OBJECT IDLETIME unused"))
			}

			age()
			replies = job.pipeline("SET a 1", "OBJECT IDLETIME used", "SET b 1", "OBJECT IDLETIME unused", "OBJECT IDLETIME absent")
			requireIdle(replies[1], replies[3])
			require.Equal(t, job.do("GET absent"), replies[4])

			age()
			job.awaitExactly("0", `EVAL_RO return(redis.call('OBJECT','IDLETIME',KEYS[1])) 1 used`)
		}

		job := g.dial(leader)
		job.do("SELECT 1")
		g.stop(asked)
		age()
		requireIdle(job.do("OBJECT IDLETIME used"), job.do("OBJECT IDLETIME unused"))
		for _, rest := range []string{"0 a 0", "x a", "-1 a", "999 a"} {
			require.Contains(t, job.do("DISKV.MEMBER USES "+rest), "-ERR DISKV.MEMBER USES needs")
		}
	})
}
