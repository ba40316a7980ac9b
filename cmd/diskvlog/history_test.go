package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/envelope"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// keepsItsLog is the option of a member that takes no snapshot by itself.
func keepsItsLog(o *server.Options) {
	o.Replica.IdleTime, o.Replica.SnapshotMinBytes = time.Hour, 1<<30
}

func send(t *testing.T, c *process.Conn, commands ...string) {
	t.Helper()
	for _, command := range commands {
		_, err := c.Do(strings.Fields(command)...)
		require.NoError(t, err, command)
	}
}

var changing = regexp.MustCompile(`(?m)^\d+\.\d+|\d{4}-[\d-]+T[\d:.]+Z|[\d./]\S+:\d+\b|slot \d+`)

// historyText returns the lines after the notes, with a # for each slot, time and address.
func historyText(t *testing.T, args ...string) string {
	t.Helper()
	r := call("", append([]string{"history"}, args...)...)
	require.Equal(t, cli.ExitOK, r.status, r.stderr)
	require.Contains(t, strings.SplitN(r.stdout, "\n", 2)[0], ": history from slot ")
	_, changes, _ := strings.Cut(r.stdout, "diskvctl option set archive LOCATION\n")
	return changing.ReplaceAllString(changes, "#")
}

func awaitArchive(t *testing.T, g *inproc.Group) {
	t.Helper()
	first, err := g.Nodes[0].Status()
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		s, err := g.Nodes[0].Status()
		return err == nil && s.Archive != nil && s.Archive.Slot >= first.Applied
	}, patience, 50*time.Millisecond)
}

func backupKey(t *testing.T) (file, public string) {
	t.Helper()
	private, keys, err := envelope.NewKey()
	require.NoError(t, err)
	file = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, private, 0o600))
	return file, string(keys)
}

func TestHistoryOfAKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, keepsItsLog)
		dir, c := g.Options[0].Dir, dialed(t, g.Addrs[0])
		send(t, c, "ACL SETUSER ada on >hunter2 +@all ~*", "SET other 1", "SET k Ada EX 1000", "AUTH ada hunter2", "CLIENT SETNAME billing",
			"EVAL redis.call('APPEND','k','\\27[2J') 0", "SWAPDB 0 2", "HSET k a 1 b 2", "MULTI", "HSET k a 3", "HDEL k b", "EXEC", "FLUSHALL",
			"SET \xff\x1b \xfe")
		require.Equal(t, `#  #  default  #  SET k Ada EX 1000
    k: (absent) -> "Ada" until #
#  #  ada  # (billing)  EVAL redis.call('APPEND','k','\27[2J') 0
    k: "Ada" until # -> "Ada\x1b[2J" until #
#  #  ada  # (billing)  SWAPDB 0 2
    k: "Ada\x1b[2J" until # -> (absent)
    k [db 2]: (absent) -> "Ada\x1b[2J" until #
#  #  ada  # (billing)  HSET k a 1 b 2
    k: (absent) -> (hash)
      + a 1
      + b 2
#  #  ada  # (billing)  MULTI { HSET k a 3; HDEL k b }
    k: (hash) -> (hash)
      - a 1
      - b 2
      + a 3
#  #  ada  # (billing)  FLUSHALL
    k: (hash) -> (absent)
      - a 3
    k [db 2]: "Ada\x1b[2J" until # -> (absent)
`, historyText(t, dir, "--key", "k"))
		require.Equal(t, "no change matches in these slots\n", historyText(t, dir, "--key", "k", "--client", "nobody"))
		all := historyText(t, dir)
		require.Contains(t, all, "the users: changed")
		require.NotContains(t, all, "hunter2")
		require.NotContains(t, all, "\x1b")
		binary := call("", "history", dir, "--json", "--prefix", "\xff")
		require.Contains(t, binary.stdout, `"key":{"base64":"/xs="}`)
		require.Contains(t, binary.stdout, `"before":null,"after":{"base64":"/g=="}`)
		require.Contains(t, binary.stderr, "history from slot 1")

		changes := toldBy(t, dir, "--key", "k", "--client", "billing", "--db", "2")
		require.Len(t, changes, 2)
		require.Equal(t, changes[1:], toldBy(t, dir, "--slot", changes[1].Write, "--key", "k", "--db", "2"))

		dump := call("", "dump", dir, "--key", "other").stdout
		require.Regexp(t, `(?s)SET other 1 \[by default .*EVAL.*SWAPDB 0 2.*FLUSHALL \[by ada \S+:\d+ \(billing\)\]\n$`, dump)
		require.NotContains(t, dump, "HSET")
	})
}

func TestDumpAdmitsThatAScriptMayHideAFlush(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, keepsItsLog)
		c, dir := dialed(t, g.Addrs[0]), g.Options[0].Dir
		send(t, c, "SET k v", "SET other v")
		require.Empty(t, call("", "dump", dir, "--key", "k").stderr)
		sha := do(t, c, "SCRIPT LOAD redis.call('FLUSHALL');return(1)")
		send(t, c, "EVALSHA "+sha+" 1 other")
		g.Stop(0)
		require.Contains(t, call("", "dump", dir, "--key", "k").stderr, "diskvlog history --key shows their effects")
		require.Empty(t, call("", "dump", dir, "--key", "other").stderr)
	})
}

func TestHistoryRefusesBadInput(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"d --slot 1.0", "count from 1"},
		{"d --until 25.0", "use --until 24 or --since 25"},
		{"d --slot x", "SLOT or SLOT.N"},
		{"d --since lately", "an age such as 10m"},
		{"d --since 5.2 --until 5.1", "is before --since"},
		{"d --since 1m --until 1h", "is before --since"},
		{"d --db 64", "from 0 to 63"},
		{"d --user ada", "give --by"},
		{"diskv://nowhere", "diskv://HOST:PORT"},
		{"diskv://ada:hunter2@127.0.0.1:1", "takes no login"},
	} {
		r := call("", append([]string{"history"}, strings.Fields(tt.args)...)...)
		require.Equal(t, cli.ExitUsage, r.status, tt.args)
		require.Contains(t, r.stderr, tt.want)
		require.NotContains(t, r.stderr, "hunter2")
	}
}

func TestHistoryNamesEvictionAndTheDropOfAnIndex(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, keepsItsLog)
		dir, c := g.Options[0].Dir, dialed(t, g.Addrs[0])
		send(t, c, "FT.CREATE books PREFIX 1 book: SCHEMA title TAG")
		for i := range 70 { // more than one command deletes
			send(t, c, fmt.Sprintf("HSET book:%d title t", i))
		}
		_, err := c.Do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)")
		require.NoError(t, err)
		send(t, c, "FUNCTION FLUSH", "FT.DROPINDEX books DD", "SET later 1")
		all := historyText(t, dir)
		require.Contains(t, all, "FUNCTION FLUSH\n    function library \"lib\": dropped\n")
		require.Contains(t, all, "FT.DROPINDEX books DD\n    index \"books\" in database 0: dropped\n")
		command := regexp.MustCompile(`(?m)^(\S+) .*FT.DROPINDEX books DD$`).FindStringSubmatch(call("", "history", dir).stdout)
		dropped := toldBy(t, dir, "--slot", command[1], "--by", "default")
		require.Len(t, dropped, 70)
		require.Equal(t, "index drop", dropped[69].Cause)

		send(t, c, "CONFIG SET maxmemory-policy allkeys-random", "SET big "+strings.Repeat("x", 2<<20), "CONFIG SET maxmemory 1mb")
		require.Eventually(t, func() bool { return do(t, c, "EXISTS big") == "0" }, patience, tick)
		require.Contains(t, historyText(t, dir, "--key", "big", "--value-bytes", "2"), "#  #  (eviction)\n    big: \"xx\"...(2097152 bytes) -> (absent)\n")
	})
}

// The log of an idle group never records that its last write is chosen.
func TestHistoryShowsTheLastWriteOfAnIdleGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3, keepsItsLog)
		leader := g.Leader()
		send(t, dialed(t, g.Addrs[leader]), "SET k v", "FLUSHALL")
		g.AwaitEven()
		for _, location := range []string{g.Options[leader].Dir, "diskv://" + g.Addrs[(leader+1)%3]} {
			require.Eventually(t, func() bool { return strings.Contains(call("", "history", location).stdout, "FLUSHALL") }, patience, 100*time.Millisecond)
			changes := toldBy(t, location, "--key", "k")
			require.Len(t, changes, 2)
			require.Equal(t, "FLUSHALL", changes[1].Command)
			require.False(t, changes[0].Unconfirmed)
			require.False(t, changes[1].Unconfirmed && location != g.Options[leader].Dir)
		}
	})
}

func TestHistoryReadsColdValuesOfARunningMemberAfterAFlush(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Spilling, func(o *server.Options) { o.MinFreeBytes = 1 })
		g.FillCold()
		g.Save(0)
		c := dialed(t, g.Addrs[0])
		keys := do(t, c, "DBSIZE")
		send(t, c, "FLUSHALL")
		g.Save(0) // the member keeps the earlier files for an hour
		g.Save(0)
		for _, location := range []string{g.Options[0].Dir, "diskv://" + g.Addrs[0]} {
			flushed := slices.DeleteFunc(toldBy(t, location), func(c told) bool { return c.Command != "FLUSHALL" })
			require.Equal(t, keys, fmt.Sprint(len(flushed)))
			cold := slices.DeleteFunc(flushed, func(c told) bool { return string(c.Before) != `"`+inproc.ColdValue(c.Key)+`"` })
			require.Len(t, cold, inproc.ColdKeys)
		}
		require.Contains(t, call("", "history", g.Options[0].Dir, "--slot", "1").stdout, "note: the selection begins before that")
	})
}

func TestARunningMemberLendsItsFilesLikeABackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		keyFile, public := backupKey(t)
		password := filepath.Join(t.TempDir(), "password")
		require.NoError(t, os.WriteFile(password, []byte("secret\n"), 0o600))
		g := inproc.Start(t, 1, keepsItsLog)
		location, c := "diskv://"+g.Addrs[0], dialed(t, g.Addrs[0])
		send(t, c, "ACL SETUSER backup on >secret +info +diskv.routes +diskv.backup", "ACL SETUSER app on >secret +info +diskv.routes", "SET k hello")
		as := func(user string, more ...string) result {
			return call("", append([]string{"history", location, "--key", "k", "--user", user, "--password-file", password}, more...)...)
		}
		require.Contains(t, as("backup").stdout, `-> "hello"`)
		require.Contains(t, as("app").stderr, "log in as a user with +diskv.backup")
		require.Contains(t, as("nobody").stderr, "check --tls, --user")
		for _, args := range []string{"LOCK 0 1", "snapshot/../PEERS 0 1", "IDENTITY -1 1", "IDENTITY 0 99999999"} {
			_, err := c.Do(strings.Fields("DISKV.BACKUP FILE " + args)...)
			require.ErrorContains(t, err, "ERR ", args)
		}

		send(t, c, "DISKV.OPTION backup-public-key "+public)
		require.Eventually(t, func() bool { return strings.Contains(as("backup").stderr, "--private-key") }, patience, tick)
		require.Contains(t, as("backup", "--private-key", keyFile).stdout, `-> "hello"`)
	})
}

func TestHistoryLogsInWithTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(dir))
		g := inproc.Start(t, 1, keepsItsLog, func(o *server.Options) { o.TLS = certs.In(dir, "member") })
		r := call("", "history", "diskv://"+g.Addrs[0], "--tls-ca-file", certs.In(dir, "member").CA)
		require.Equal(t, cli.ExitOK, r.status, r.stderr)
	})
}

func TestHistoryOfAnEncryptedArchiveWithAGap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		keyFile, public := backupKey(t)
		g := inproc.Start(t, 1, keepsItsLog, func(o *server.Options) { o.Archive = location })
		c := dialed(t, g.Addrs[0])
		send(t, c, "DISKV.OPTION backup-public-key "+public)
		var lost []string
		for _, value := range []string{"first", "lost", "third"} {
			earlier, _ := filepath.Glob(location + "/*/log/*")
			send(t, c, "SET k "+value)
			awaitArchive(t, g)
			if now, _ := filepath.Glob(location + "/*/log/*"); value == "lost" {
				lost = slices.DeleteFunc(now, func(name string) bool { return slices.Contains(earlier, name) })
			}
		}
		// A new key makes the leader archive a snapshot.
		third, err := g.Nodes[0].Status()
		require.NoError(t, err)
		secondFile, second := backupKey(t)
		send(t, c, "DISKV.OPTION backup-public-key "+second)
		require.Eventually(t, func() bool {
			now, _ := filepath.Glob(location + "/*/snapshot/0*.enc")
			return len(now) > 0 && filepath.Base(now[len(now)-1]) > fmt.Sprintf("%020d", third.Applied)
		}, patience, 50*time.Millisecond)
		send(t, c, "DEL k")
		awaitArchive(t, g)
		g.Stop(0)

		require.Contains(t, call("", "history", location).stderr, "--private-key")
		args := []string{location, "--key", "k", "--private-key", keyFile, "--private-key", secondFile}
		require.Len(t, toldBy(t, args...), 4)
		for _, name := range lost {
			require.NoError(t, os.Remove(name))
		}
		text := call("", append([]string{"history"}, args...)...).stdout
		require.Regexp(t, `(?s)GAP, the writes of slots.*\(absent\) -> "first".*"third" -> \(absent\)`, text)
		require.NotContains(t, text, "option set archive")
	})
}

func TestHistoryFollowsAKeyAcrossGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		archived := func(o *server.Options) { o.Archive = location }
		masters := inproc.StartShardmasters(t, 1, archived)
		first, second := inproc.StartSharded(t, masters, 1, 1, archived, keepsItsLog), inproc.StartSharded(t, masters, 2, 1, archived, keepsItsLog)
		admin := dialed(t, masters.Addrs[0])
		// An attempt that fails may have written all the same.
		const setOnce = `if redis.call("GET", KEYS[1]) ~= ARGV[1] then redis.call("SET", KEYS[1], ARGV[1]) end return 1`
		write := func(g *inproc.Group, value string) {
			c := dialed(t, g.Addrs[0])
			for range 2 { // as after a lost reply
				require.Eventually(t, func() bool {
					_, err := c.Do("EVAL", setOnce, "1", "k", value)
					return err == nil
				}, patience, tick)
			}
			time.Sleep(2 * time.Millisecond)
		}
		send(t, admin, "DISKV.SHARDS JOIN 2 "+second.Addrs[0])
		write(second, "a")
		send(t, admin, "DISKV.SHARDS JOIN 1 "+first.Addrs[0], "DISKV.SHARDS LEAVE 2")
		write(first, "b")
		awaitArchive(t, first)
		awaitArchive(t, second)

		var got []string
		for _, c := range toldBy(t, location, "--key", "k") {
			got = append(got, fmt.Sprintf("%d %s %s", c.Group, c.Before, c.After))
		}
		require.Equal(t, []string{`2 null "a"`, `1 "a" "b"`}, got)
		require.Contains(t, historyText(t, second.Options[0].Dir, "--key", "k"), "(shard move)\n    k: \"a\" -> (absent)\n")
		require.Contains(t, call("", "history", location, "--slot", "3").stderr, "add --group with one of [1 2]")
		require.Equal(t, call("", "history", location), call("", "history", location, "--group", "0"))
		require.Contains(t, call("", "history", masters.Options[0].Dir).stderr, "hold no keys")
	})
}

func TestHistoryShowsTheLastWritesAndWhatHasChanged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, keepsItsLog)
		dir, c, long := g.Options[0].Dir, dialed(t, g.Addrs[0]), strings.Repeat("x", 200)
		send(t, c, "SET k 1", "FLUSHALL", "SET k "+long+"old", "SAVE", "SET k "+long+"new", "DISKV.EXEC diskv-import:{1}:undo:7.1 0 2 DEL k")
		all := historyText(t, dir, "--key", "k")
		require.Regexp(t, `"\.\.\.x+old" -> "\.\.\.x+new"`, all)
		require.Contains(t, all, "(undo of 7.1)")
		lines := strings.SplitAfter(all, "\n")
		for _, n := range []int{1, 3, 99} {
			require.Equal(t, strings.Join(lines[max(len(lines)-1-2*n, 0):], ""), historyText(t, dir, "--key", "k", "--last", fmt.Sprint(n)))
		}
		require.Equal(t, 2, strings.Count(historyText(t, dir, "--kind", "deletion"), "-> (absent)"))

		send(t, c, "HSET h a 1 b 2 c 3", "HEXPIRE h 9000 FIELDS 2 a b", "HSET h b 4")
		require.Contains(t, historyText(t, dir, "--last", "1"), "      - b 2 until #\n      + b 4\n")
	})
}
