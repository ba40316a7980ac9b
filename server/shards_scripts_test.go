//go:build !e2e

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// scripted is a cluster of two forwarding groups, with a key in each.
type scripted struct {
	*cluster
	first, second string
}

func startScripted(t *testing.T) scripted {
	t.Helper()
	c := startCluster(t, 2, func(o *server.Options) { o.Forward = true })
	c.change("MOVE 0-8191 1")
	c.change("MOVE 8192-16383 2")
	c.settle()
	return scripted{c, tagIn(100, 199), tagIn(9000, 9999)}
}

const incrScript = "return(redis.call('INCR',KEYS[1]))"

func evalSHA(source, key string) string { return "EVALSHA " + script.SHA([]byte(source)) + " 1 " + key }

func TestAPlainClientFindsAScriptInEveryGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client := c.groups[0].dial(0)
		replies := client.pipeline("EVAL "+incrScript+" 1 "+c.first, evalSHA(incrScript, c.second), "GET "+c.second)
		require.Equal(t, []string{"1", "1", `"1"`}, replies)
		require.Equal(t, "5", client.do("EVAL return(5) 1 "+c.second))
		require.Equal(t, "[0 1]", client.do("SCRIPT EXISTS "+script.SHA(nil)+" "+script.SHA([]byte("return(5)"))))

		require.Equal(t, "OK", client.do("ACL SETUSER app on nopass ~* +@all -eval -script"))
		require.Equal(t, "7", client.do("EVAL return(7) 1 "+c.first))
		limited := c.groups[1].dial(0)
		limited.awaitReply("AUTH app x", "OK")
		require.Equal(t, "[OK 7]", limited.pipeline("MULTI", "SET "+c.second+" v", evalSHA("return(7)", c.second), "EXEC")[3])
	})
}

func TestATransactionIsRefusedWholeWhileTheGroupOfItsScriptIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		require.Equal(t, "1", c.groups[1].dial(0).do("EVAL "+incrScript+" 1 "+c.second))
		c.groups[1].Stop(0)
		client := c.groups[0].dial(0)
		transaction := []string{"MULTI", "INCR " + c.first, evalSHA(incrScript, c.first), "EXEC"}
		replies := client.pipeline(transaction...)
		require.Contains(t, replies[2], "no group that answers has this script")
		require.Contains(t, replies[3], "EXECABORT")
		c.groups[1].start(0)
		require.Equal(t, "[1 2]", client.pipeline(transaction...)[3])
	})
}

func TestAFirstCallKeepsItsPlaceThroughAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client := c.groups[0].dial(0)
		require.Equal(t, "1", client.do("EVAL "+incrScript+" 1 "+c.first))
		c.groups[1].stop(0)
		require.NoError(t, client.SendRaw(evalSHA(incrScript, c.second)+"\r\nINCR "+c.second+"\r\n", 2))
		time.Sleep(2*c.groups[0].Options[0].Replica.RequestTimeout + time.Second)
		c.groups[1].start(0)
		require.NotContains(t, show(client.message()), "NOSCRIPT")
		client.message()
		require.Regexp(t, `^\d$`, client.do(evalSHA(incrScript, c.second)))
	})
}

func TestAGroupThatHasLeftSharesAScriptAgainAfterAFlush(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		c.change("LEAVE 2")
		c.settle()
		client := c.groups[1].dial(0)
		for range 2 {
			require.Equal(t, "1", client.do("EVAL return(1) 0"))
			require.Equal(t, "1", client.do(evalSHA("return(1)", c.first)))
			require.Equal(t, "OK", c.groups[0].dial(0).do("SCRIPT FLUSH"))
		}
	})
}

func TestARefusedEvalStillGivesItsScript(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client := c.groups[0].dial(0)
		require.Regexp(t, "^-CROSSSLOT", client.do("EVAL return(1) 2 "+c.first+" "+c.second))
		require.Equal(t, "1", client.do(evalSHA("return(1)", c.second)))
		c.groups[1].stop(0)
		require.Regexp(t, "^-(CLUSTERDOWN|UNKNOWNRESULT)", client.do("EVAL return(2) 1 "+c.second))
		c.groups[1].start(0)
		require.Equal(t, "[2]", client.pipeline("MULTI", evalSHA("return(2)", c.second), "EXEC")[2])
	})
}

func TestAScriptOutlivesItsGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client, limited := c.groups[0].dial(0), c.groups[0].dial(0)
		require.Equal(t, "1", client.do("EVAL "+incrScript+" 1 "+c.second))
		require.Equal(t, "OK", client.do("ACL SETUSER app on nopass ~* +@all -eval"))
		limited.awaitReply("AUTH app x", "OK")
		require.Regexp(t, "^-NOPERM", limited.do("EVAL return(1) 1 "+c.second))
		c.change("LEAVE 2")
		c.settle()
		require.Equal(t, "[0 1]", client.pipeline("MULTI", "DECR "+c.second, evalSHA(incrScript, c.second), "EXEC")[3])
		require.Regexp(t, "^-NOSCRIPT", limited.do(evalSHA("return(1)", c.second)), "a refused EVAL stores nothing")
	})
}

func TestATransactionCarriesAScriptThatCannotBeShared(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client, source := c.groups[0].dial(0), incrScript+"--"+strings.Repeat("x", 4<<20)
		require.Equal(t, "1", client.args("EVAL", source, "1", c.first))
		call := evalSHA(source, c.second)
		require.Equal(t, "[-1 0 1]", client.pipeline("MULTI", "DECR "+c.second, call, call, "EXEC")[4])
	})
}

func TestAllMembersFollowAScriptFlush(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client, operator := c.groups[0].dial(0), c.groups[1].dial(0)
		for i, flush := range [][]string{{"SCRIPT FLUSH"}, {"MULTI", "SCRIPT FLUSH", "EXEC"}} {
			for range 2 { // the second time, the member must not think that the script is still shared
				require.Equal(t, "1", client.do("EVAL return(1) 1 "+c.first))
				require.Equal(t, "1", client.do(evalSHA("return(1)", c.second)))
				time.Sleep(time.Second)
				require.Contains(t, operator.pipeline(flush...)[len(flush)-1], "OK")
			}
			c.change(fmt.Sprint("MOVE ", i, " 2"))
			c.settle()
			require.Regexp(t, "^-NOSCRIPT", client.do(evalSHA("return(1)", c.second)), flush)
		}
	})
}

func TestAGroupThatHasLeftBringsNoFlushedScriptBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		c.change("LEAVE 2")
		c.settle()
		client, operator := c.groups[1].dial(0), c.groups[0].dial(0)
		require.Equal(t, "1", client.do("EVAL return(1) 0"), "in the state of the group that has left")
		require.Equal(t, "2", client.do("EVAL return(2) 1 "+c.first), "in the cache of its member")
		loaded := operator.text("SCRIPT LOAD return(3)")
		require.Equal(t, "[1]", client.do("SCRIPT EXISTS "+loaded))
		require.Equal(t, "OK", operator.do("SCRIPT FLUSH"))
		for _, source := range []string{"return(1)", "return(2)"} {
			require.Regexp(t, "^-NOSCRIPT", client.do(evalSHA(source, c.first)))
			require.Equal(t, "[0]", operator.do("SCRIPT EXISTS "+script.SHA([]byte(source))))
		}
		loaded = operator.text("SCRIPT LOAD return(4)")
		require.Equal(t, "[1]", client.do("SCRIPT EXISTS "+loaded))
		require.Equal(t, "OK", operator.do("SCRIPT FLUSH"))
		require.Equal(t, "[0]", client.do("SCRIPT EXISTS "+loaded))
	})
}

func TestAFlushThatAGroupHasMissedSparesALaterScript(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 2")
		c.settle()
		key := tagIn(9000, 9999)
		resume := c.groups[1].stall(0)
		client := c.groups[1].dial(0)
		require.Equal(t, "OK", c.groups[0].dial(0).do("SCRIPT FLUSH"))
		time.AfterFunc(time.Second, resume)
		require.Equal(t, []string{"1", "2"}, client.pipeline("EVAL "+incrScript+" 1 "+key, evalSHA(incrScript, key)))
	})
}

func TestAMemberThatHasMissedAFlushSharesItsScriptsAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client, operator := c.groups[0].dial(0), c.groups[1].dial(0)
		for range 2 {
			require.Equal(t, "1", client.do("EVAL return(1) 1 "+c.first))
			require.Equal(t, "1", client.do(evalSHA("return(1)", c.second)))
			// On the link of a member, nobody follows a flush with DISKV.MEMBER FORGET.
			require.Equal(t, []string{"OK", "OK"}, operator.pipeline("DISKV.FORWARDED", "SCRIPT FLUSH"))
			time.Sleep(3 * time.Second)
		}
	})
}

func TestAFollowerTakesTheScriptsOfAClusterClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 3, nil)
		follower, other := c.groups[0].dial(c.groups[0].follower()), c.groups[1].dialLeader()
		sha := follower.text("SCRIPT LOAD return(1)")
		require.Equal(t, "[1]", other.do("SCRIPT EXISTS "+sha))
		require.Equal(t, "OK", follower.do("SCRIPT FLUSH"))
		require.Equal(t, "[0]", other.do("SCRIPT EXISTS "+sha))
	})
}

func TestAScriptInUseOutlastsNewerOnesInEveryGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startScripted(t)
		client := c.groups[0].dial(0)
		require.Equal(t, "OK", c.groups[1].dial(0).do("CONFIG SET maxmemory 16mb"))
		client.do("SCRIPT LOAD " + incrScript)
		for i := range 40 {
			require.Equal(t, fmt.Sprintf("[%d]", i+1), client.pipeline("MULTI", evalSHA(incrScript, c.second), "EXEC")[2])
			client.args("SCRIPT", "LOAD", fmt.Sprintf("return %d --%s", i, strings.Repeat("x", 100_000)))
		}
		require.Positive(t, c.groups[1].dial(0).infoNumber("evicted_scripts"))
	})
}
