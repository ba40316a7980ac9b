//go:build !e2e

package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// behindWrite precedes an error that would make a library repeat an executed write.
const behindWrite = "-ERR this command was not executed, but an earlier write of its pipeline may have been: "

func TestNoErrorInvitesARetryOfAnExecutedWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, moving, own := stalledMove(t, true)
		client := c.groups[1].dial(0)
		incr := "INCR " + own
		for name, lines := range map[string][]string{
			"write":             {incr, "INCR " + moving},
			"read":              {incr, "PING", "GET " + own, "GET " + moving},
			"blocking pop":      {incr, "BLPOP " + moving + " 1"},
			"transaction":       {"MULTI", incr, "EXEC", "MULTI", "INCR " + moving, "EXEC"},
			"watched":           {"WATCH " + own, "MULTI", incr, "EXEC", "WATCH " + moving},
			"mixed transaction": {"MULTI", "CLIENT ID", incr, "EXEC", "MULTI", "CLIENT ID", "INCR " + moving, "EXEC"},
			"script":            {"EVAL return(redis.call('INCR',KEYS[1])) 1 " + own, "INCR " + moving},
			"many reads later":  slices.Concat([]string{incr}, slices.Repeat([]string{"GET " + own}, 5000), []string{"INCR " + moving}),
		} {
			require.Equal(t, "OK", client.do("SET "+own+" 0"))
			replies := client.pipeline(append(lines, incr)...)
			for _, reply := range replies[len(replies)-2:] {
				require.Contains(t, reply, behindWrite+"TRYAGAIN", name)
			}
			require.Equal(t, `"1"`, client.do("GET "+own), "%s: the later write is stopped", name)
		}
		require.Contains(t, client.pipeline("PUBLISH news m", "INCR "+moving)[1], behindWrite, "a subscriber would get it twice")
	})
}

func TestAPipelineWithoutAnExecutedWriteMayBeRepeated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, moving, own := stalledMove(t, true)
		client := c.groups[1].dial(0)
		for _, lines := range [][]string{{"INCR " + moving}, {"GET " + own, "INCR " + moving, "INCR " + own}} {
			for range 20 { // a poller takes the connection
				require.Equal(t, "OK", client.do("SET "+own+" 0"))
			}
			replies := client.pipeline(lines...)
			require.Regexp(t, "^-TRYAGAIN", replies[len(replies)-1], "an answered write belongs to an earlier pipeline")
		}
		require.Contains(t, client.pipeline("INCR "+own, "INCR "+moving)[1], behindWrite)
		require.Regexp(t, "^-TRYAGAIN", client.do("INCR "+moving))
	})
}

func TestCallersThatRepeatSingleCommandsKeepTheirInvitation(t *testing.T) {
	t.Parallel()
	for name, caller := range map[string]struct {
		forward  bool
		greeting string
	}{"cluster client": {false, "PING"}, "Go client": {true, "DISKV.ROUTES IDENTITY"}, "proxy": {true, "DISKV.RELAY token"}} {
		bubble.Run(t, name, func(t *testing.T) {
			c, moving, own := stalledMove(t, caller.forward)
			client := c.groups[1].dial(0)
			require.False(t, strings.HasPrefix(client.do(caller.greeting), "-"))
			replies := client.pipeline("INCR "+own, "INCR "+moving)
			require.Equal(t, "1", replies[0])
			require.Regexp(t, "^-(TRYAGAIN|CLUSTERDOWN)", replies[1])
		})
	}
}
