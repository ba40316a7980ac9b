package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestAStandbyCopiesValuesThatHaveOutgrownTheLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		small := func(o *server.Options) { o.MaxValueBytes = 1024 }
		from := steadyGroup(t, 1, small, overTCP)
		source, standby := from.dialLeader(), steadyGroup(t, 1, small).dialLeader()
		require.Equal(t, "OK", source.args("JSON.SET", "doc", "$", `{"z":null,"a\"\n":[1.0,""],"o":{}}`))
		require.Equal(t, "OK", source.do("BF.RESERVE layers 1e-100 4"))
		for i := range 30 {
			text := `"` + strings.Repeat(`ä\u0001`, 20) + `"`
			source.args("JSON.STRAPPEND", "doc", "$.*[1]", text)
			source.args("JSON.ARRAPPEND", "doc", "$.*", text, "null")
			source.args("JSON.SET", "doc", fmt.Sprint("$.o.m", 30-i), []string{text, text, `{"n":null}`}[i%3])
			source.do(fmt.Sprint("BF.ADD layers ", i))
		}
		source.do("EXPIREAT doc 9000000000")
		requireEqual := func(lines ...string) {
			for _, line := range lines {
				want := source.do(line)
				require.NotRegexp(t, "^-", want)
				standby.eventually(line, want, true)
			}
		}
		require.Equal(t, "OK", standby.do("REPLICAOF "+strings.Replace(from.nodes[0].Addr(), ":", " ", 1)))
		requireEqual("JSON.GET doc", "EXPIRETIME doc", "DUMP layers")

		source.do("CONFIG SET rdb-dialect valkey-9")
		source.do("JSON.MSET doc $.z 1") // sends the whole document
		requireEqual("JSON.GET doc")
		awaitInfo(standby, "source_full_copies:1")

		source.args("EVAL", "for i = 1, 1100 do redis.call('RPUSH', 'list', string.rep('x', 1000)) end", "0")
		requireEqual("LLEN list")
		awaitInfo(standby, "source_full_copies:2")
	})
}
