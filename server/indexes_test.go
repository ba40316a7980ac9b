package server_test

import (
	"bufio"
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func (f *feedConn) expect(commands ...string) {
	f.t.Helper()
	for _, want := range commands {
		require.Equal(f.t, want, f.next())
	}
}

func TestReplicasGetIndexesOnlyWithTheModule(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, plain := g.dialLeader(), g.dialFeed(t, 0)
		plain.fullCopy()
		c.pipeline("FT.CREATE i SKIPINITIALSCAN SCHEMA t TAG", "SELECT 1", "FT.CREATE j SCHEMA t TAG", "SELECT 0", "SET k v")
		plain.expect("SELECT 1", "SELECT 0", "SET k v")

		require.Equal(t, "OK", c.do("CONFIG SET replica-modules search"))
		require.NotContains(t, plain.rest(), "FT.")
		redis := g.dialFeed(t, 0)
		require.Equal(t, "+CONTINUE", redis.continueFrom(plain))
		c.pipeline("FT.ALIASADD a i", "FT.ALTER a SCHEMA ADD u TAG")
		redis.expect("FT._CREATEIFNX i SCHEMA t TAG", "FT.ALIASUPDATE a i", "FT._ALTERIFNX i SCHEMA ADD u TAG")

		late := g.dialFeed(t, 0)
		late.fullCopy()
		late.expect("MULTI", "FT._CREATEIFNX i SCHEMA t TAG u TAG", "FT.ALIASUPDATE a i", "EXEC")
		require.Regexp(t, `-NOMASTERLINK index "i" .* rdb-dialect`, g.dialFeed(t, 0, "REPLCONF version 9.0.0").ask("PSYNC ? -1"))
		c.pipeline("FT.ALIASDEL a", "DEL k", "FLUSHDB")
		late.expect("FT._ALIASDELIFX a", "DEL k", "FT._DROPINDEXIFX i")

		require.Equal(t, "OK", c.do("CONFIG SET rdb-dialect valkey-9"))
		valkey := g.dialFeed(t, 0, "REPLCONF version 9.0.0")
		valkey.fullCopy()
		valkey.expect("SELECT 1", "FT.CREATE j SCHEMA t TAG", "SELECT 0")
		c.pipeline("FT.CREATE i SCHEMA t TAG", "FT.ALIASADD a i", "FT.ALTER i SCHEMA ADD u TAG")
		valkey.expect("FT.CREATE i SCHEMA t TAG", "MULTI", "FT.DROPINDEX i", "FT.CREATE i SCHEMA t TAG u TAG", "EXEC")
	})
}

func TestAStandbyHasTheIndexesOfItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := startGroup(t, 1, func(o *server.Options) { o.Listen = "127.0.0.1:0" })
		source, standby := from.dial(0), steadyGroup(t, 1).dialLeader()
		source.pipeline("HSET d t x u y", "FT.CREATE i SCHEMA t TAG", "FT.ALIASADD a i", "FT.CREATE gone SCHEMA t TAG")
		port := resp.InfoFields([]byte(source.text("INFO server")))["tcp_port"]
		standby.pipeline("FT.CREATE own SCHEMA t TAG", "REPLICAOF 127.0.0.1 "+port)
		await := func(line, want string) {
			require.Eventually(t, func() bool { return standby.do(line) == want }, patience, 5*time.Millisecond, line)
		}
		await("FT.SEARCH a @t:{x} NOCONTENT", `[1 "d"]`)
		source.pipeline("FT.DROPINDEX gone", "FT.ALTER i SCHEMA ADD u TAG", "SWAPDB 0 2")
		standby.do("SELECT 2")
		await("FT.SEARCH a @u:{y} NOCONTENT", `[1 "d"]`)
		require.Equal(t, `["i"]`, standby.do("FT._LIST"))
	})
}

func TestACopyWithIndexesWaitsWhileTheFeedIsFrozen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		end := backlog.Position{ID: backlog.ID{7}, Offset: 1000}
		source, _ := answering(t, func(line string) string { return answerAsSource(line, end, "") })
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		edit := func(e switchover.Edit) { require.Equal(t, "OK", c.args("DISKV.MIGRATE", string(e.Append(nil)))) }
		edit(switchover.Edit{Phase: switchover.Following, Source: source})
		awaitInfo(c, "source_state:streaming")
		edit(switchover.Edit{Version: 1, Phase: switchover.Switching, Source: source})
		edit(switchover.Edit{Version: 2, Phase: switchover.Switched, At: end})
		c.pipeline("CONFIG SET replica-modules search", "FT.CREATE i SCHEMA t TAG")

		edit(switchover.Edit{Version: 3, Phase: switchover.Returning})
		replica := g.dialFeed(t, 0)
		replica.send("PSYNC ? -1")
		require.Regexp(t, "^-NOMASTERLINK .*stands still", replica.line())
		edit(switchover.Edit{Version: 4, Phase: switchover.Switched})
		replica.fullCopy()
		replica.expect("FT._CREATEIFNX i SCHEMA t TAG")
	})
}

// The records of a hash, and of the module type ft_index0 with one string.
const hashRecord, indexRecord = "\x04\x01d\x01\x01t\x01x", "\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x15\x02\x02\x05\x01i\x00"

// describing returns the replies of a Redis whose index i has the alias a, and one field of a type.
func describing(fieldType string) map[string]string {
	info := strings.ReplaceAll("*6 +index_name +i +index_definition *2 +key_type +HASH +attributes *1 *4 +identifier +t +type +"+fieldType, " ", "\r\n")
	return map[string]string{"[FT._LIST]": "*1\r\n+i", "[FT.INFO i]": info, "[FT.INFO a]": info}
}

// answerBeside serves another connection of the group to its end.
func (s *scriptedSource) answerBeside(replies map[string]string) {
	s.t.Helper()
	conn := accept(s.t, s.listener)
	defer conn.Close()
	in := resp.NewCommandReader(bufio.NewReader(conn), resp.Options{})
	for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
		_, _ = conn.Write([]byte(cmp.Or(replies[fmt.Sprintf("%s", args)], "-ERR unknown command") + "\r\n"))
	}
}

func TestEachFullCopyOfRedisHasItsIndexes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, source := steadyGroup(t, 1).dialLeader(), newScriptedSource(t)
		fullCopy := func(replies map[string]string) {
			source.accept()
			source.copy(hashRecord + indexRecord)
			source.answerBeside(replies)
		}
		c.do(source.replicaOf())
		fullCopy(describing("TAG"))
		source.stream("FT.CREATE i SCHEMA t TAG", "_FT._ALIASADDIFNX a i", "_FT.CREATE j SCHEMA t TEXT", "FT.DROPINDEX gone")
		source.wait()
		require.Equal(t, []string{`["i" "j"]`, `[1 "d"]`}, c.pipeline("FT._LIST", "FT.SEARCH a @t:{x} NOCONTENT"))
		require.NoError(t, source.conn.Close())

		for problem, replies := range map[string]map[string]string{
			"does not support GEOSHAPE": describing("GEOSHAPE"), "give the user +select +ft._list": {"[FT._LIST]": "-NOPERM no"},
		} {
			fullCopy(replies)
			require.Contains(t, awaitInfo(c, problem), "source_state:stopped")
			require.Equal(t, `["i" "j"]`, c.do("FT._LIST"))
			c.do(source.replicaOf())
		}
		fullCopy(describing("TEXT"))
		source.wait()
		require.Equal(t, []string{`["i"]`, `[1 "d"]`}, c.pipeline("FT._LIST", "FT.SEARCH a x NOCONTENT"))
	})
}

func TestACopyIsRepeatedIfAnIndexChangesAtItsStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, source := steadyGroup(t, 1), newScriptedSource(t)
		source.texts = map[string]string{"INFO": "module:name=search,ver=80000\r\nmodule:name=bf,ver=80000\r\n"}
		c := g.dialLeader()
		c.do(source.replicaOf())
		for _, before := range []string{"TEXT", "TAG"} {
			source.acceptUntil("INFO")
			for range 2 {
				require.Contains(t, source.next(), "REPLCONF")
				source.write("+OK\r\n")
			}
			source.answerBeside(describing(before))
			require.Contains(t, source.next(), "PSYNC")
			source.copy(indexRecord + hashRecord)
			source.answerBeside(describing("TAG"))
		}
		source.wait()
		g.awaitLog(0, "has changed at the start of the full copy")
		require.Equal(t, `[1 "d"]`, c.do("FT.SEARCH i @t:{x} NOCONTENT"))
	})
}
