package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// scene is a single node on which a test makes mistakes.
type scene struct {
	plainConn
	*inproc.Group
	from string
}

// keepingItsLog is the option of a member that takes no snapshot by itself.
func keepingItsLog(o *server.Options) {
	o.Replica.SnapshotMinBytes, o.Replica.IdleTime = 1<<30, time.Hour
}

func newScene(t *testing.T, changes ...func(*server.Options)) *scene {
	t.Helper()
	return newSceneAt(t, release.Current, changes...)
}

func newSceneAt(t *testing.T, level release.Level, changes ...func(*server.Options)) *scene {
	t.Helper()
	g := inproc.Start(t, 1, append([]func(*server.Options){keepingItsLog, inproc.Supporting(level)}, changes...)...)
	s := &scene{dialPlain(t, g.Addrs[0]), g, g.Options[0].Dir}
	s.awaitLevel(level)
	return s
}

func (c plainConn) awaitLevel(level release.Level) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return resp.InfoFields([]byte(c.do("INFO")))["feature_level"] == level.String() }, patience, time.Millisecond)
}

// send runs commands, which must succeed.
func (c plainConn) send(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		v, err := c.Do(strings.Fields(line)...)
		require.NoError(c.t, err, "%.80s", line)
		require.NoError(c.t, v.Err(), "%.80s", line)
	}
}

func (c plainConn) info(field string) int {
	c.t.Helper()
	n, err := strconv.Atoi(resp.InfoFields([]byte(c.do("INFO")))[field])
	require.NoError(c.t, err, field)
	return n
}

// during returns the flags that select the writes of f.
func (c plainConn) during(f func()) []string {
	c.t.Helper()
	c.do("DBSIZE") // the member has applied all earlier writes
	first := c.info("slot_applied") + 1
	f()
	c.do("DBSIZE")
	return []string{"--since", fmt.Sprint(first), "--until", fmt.Sprint(c.info("slot_applied"))}
}

// mistake runs commands, and returns the flags that select them.
func (c plainConn) mistake(lines ...string) []string {
	c.t.Helper()
	return c.during(func() { c.send(lines...) })
}

// fill writes strings with a prefix and a number.
func (c plainConn) fill(prefix string, keys int, value string) {
	c.t.Helper()
	c.expect("0", "EVAL", "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, ARGV[3]) end return 0", "0", prefix, fmt.Sprint(keys), value)
}

func (s *scene) args(selection []string, flags ...string) []string {
	return slices.Concat([]string{"--addr", s.Addrs[0], "undo", "--from", s.from}, selection, flags)
}

func (s *scene) undo(selection []string, flags ...string) outcome {
	s.t.Helper()
	return ctl(s.t, s.args(selection, flags...)...)
}

// undone carries an undo out, and requires its report.
func (s *scene) undone(want undo.Report, selection []string, flags ...string) undone {
	t := s.t
	t.Helper()
	o := s.undo(selection, append(flags, "--yes", "--json")...)
	got := parse[undone](t, o)
	require.Equal(t, want, got.Report, "%+v", got.Findings)
	require.Equal(t, min(want.Conflicts+got.Split, 1)*exitDifferent, int64(o.status), o.stderr)
	return got
}

// afterPlan is an output that calls a function between the plan and the first write.
type afterPlan struct {
	bytes.Buffer
	call func()
}

func (w *afterPlan) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("plan: ")) {
		w.call()
	}
	return w.Buffer.Write(line)
}

// undoAround runs an undo whose reading of the log misses the writes of f.
func undoAround(ctx context.Context, args []string, f func()) outcome {
	stdout, stderr := afterPlan{call: f}, bytes.Buffer{}
	status := run(ctx, append(args, "--yes"), noEnv, strings.NewReader(""), &stdout, &stderr)
	return outcome{status, stdout.String(), stderr.String()}
}

// keyState is the content of a key. Deadlines are in Unix ms, -1 for none, and -2 after an expiry.
type keyState struct {
	Type     string
	Deadline int64
	Content  string
	Fields   map[string]keyState // of a hash
}

func flat(v resp.Value) string {
	words := []string{string(v.Str) + strconv.FormatInt(v.Int, 10)}
	for _, e := range v.Elems {
		words = append(words, flat(e))
	}
	return strings.Join(words, " ")
}

func (c plainConn) value(args ...string) resp.Value {
	c.t.Helper()
	v, err := c.Do(args...)
	require.NoError(c.t, err, args)
	return v
}

// state returns the keys of the first databases, by their database and name.
func (c plainConn) state(databases int) map[string]keyState {
	c.t.Helper()
	all := map[string]keyState{}
	for db := databases - 1; db >= 0; db-- {
		c.expect("OK", "SELECT", fmt.Sprint(db))
		for _, key := range texts(c.value("KEYS", "*").Elems) {
			all[fmt.Sprint(db, " ", key)] = c.stateOf(key)
		}
	}
	return all
}

func (c plainConn) stateOf(key string) keyState {
	c.t.Helper()
	s := keyState{Type: c.do("TYPE", key)}
	switch s.Type {
	case "hash":
		s.Fields = map[string]keyState{}
		pairs := texts(c.value("HGETALL", key).Elems)
		for pair := range slices.Chunk(pairs, 2) {
			s.Fields[pair[0]] = keyState{Content: pair[1], Deadline: c.value("HPEXPIRETIME", key, "FIELDS", "1", pair[0]).Elems[0].Int}
		}
	case "set":
		s.Content = fmt.Sprintf("%q", slices.Sorted(slices.Values(texts(c.value("SMEMBERS", key).Elems))))
	case "list":
		s.Content = flat(c.value("LRANGE", key, "0", "-1"))
	case "zset":
		s.Content = flat(c.value("ZRANGE", key, "0", "-1", "WITHSCORES"))
	case "stream":
		s.Content = flat(c.value("XRANGE", key, "-", "+")) + flat(c.value("XINFO", "GROUPS", key))
	default:
		s.Content = c.do("DUMP", key)
	}
	s.Deadline = c.value("PEXPIRETIME", key).Int // last, so that it tells of an expiry meanwhile
	return s
}

const library = "#!lua name=lib\nredis.register_function('f', function() return 'old' end)"

func TestUndoPlansAndThenRestoresEverything(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET text old EX 9000", "RPUSH list a b", "SADD set a", "ZADD zset 1.5 a", "HSET doc:1 name Ada age 36", "HEXPIRE doc:1 9000 FIELDS 1 age",
			"XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >", `JSON.SET json $ {"a":[1]}`, "BF.ADD filter a",
			"FT.CREATE people PREFIX 1 doc: SCHEMA name TAG", "FT.ALIASADD folk people", "SELECT 1", "SET text other", "SELECT 0")
		s.expect("OK", "SET", "", "no name")
		s.expect("OK", "SET", "\x1b[2J", "")
		s.expect("lib", "FUNCTION", "LOAD", library)
		before := s.state(2)
		selection := s.mistake("FLUSHALL", "FUNCTION FLUSH", "SET text new", "SET created 1", "SET brief 1", "DEL brief", "ACL SETUSER eve", "CONFIG SET maxmemory-policy volatile-ttl")
		after := s.state(2)

		plan := succeeds(t, s.undo(selection))
		require.Regexp(t, `^undo \d+\.1  \S+Z  default.*  FLUSHALL\n`, plan)
		require.Contains(t, plan, "would restore 11 keys and 1 function library, with 1 index, and delete 1 key; 1 key already done\n")
		require.Regexp(t, "never undone: the change of users in .*\nnever undone: the change of settings in ", plan)
		require.Contains(t, plan, `  db 0 key "created": delete`)
		require.NotContains(t, plan, "\x1b")
		require.Equal(t, after, s.state(2), "a plan changes nothing")

		_, command, _ := strings.Cut(plan, "to do it, run: diskvctl ")
		reverted := s.during(func() { require.Contains(t, succeeds(t, ctl(t, strings.Fields(command)...)), "\nrestored 11 keys") })
		require.Equal(t, before, s.state(2))
		s.expect("old", "FCALL", "f", "0")
		s.expect("1", "EVAL", "return redis.call('FT.SEARCH', 'folk', '@name:{Ada}', 'NOCONTENT')[1]", "0")
		s.undone(undo.Report{Done: 13}, selection)

		s.undone(undo.Report{Restored: 2, Deleted: 10}, reverted)
		require.Equal(t, after, s.state(2), "an undo can be undone")
	})
}

func TestUndoNarrowsItsSelection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("ACL SETUSER cron on >secret ~* +@all", "MSET a 1 user:1 1 user:2 1 mine 1", "FT.CREATE i SCHEMA f TAG", "SELECT 1", "SET a 1", "SELECT 0")
		cron := dialPlain(t, s.Addrs[0], "cron", "secret")
		selection := s.during(func() {
			s.send("DEL mine")
			cron.send("FLUSHALL")
		})
		s.undone(undo.Report{Restored: 1}, selection, "--key", "a", "--db", "1")
		s.expect("0", "DBSIZE")
		s.undone(undo.Report{Restored: 2}, selection, "--prefix", "user:")
		got := s.undone(undo.Report{Restored: 1, Done: 3, Indexes: 1}, selection, "--by", "cron")
		require.Regexp(t, `--slot \d+\.1 --by cron --yes$`, got.Command)
		s.expect("0", "EXISTS", "mine")

		require.Contains(t, s.undo(s.during(func() { s.expect("OK", "SET", "it's\x1b", "v") }), "--key", "it's\x1b").stdout, `--key $'it\x27s\x1b' --yes`)

		fails(t, cli.ExitFailure, "the selection matches no write", s.undo(selection, "--by", "nobody", "--yes"))
		fails(t, cli.ExitFailure, "the change of users in", s.undo(s.mistake("ACL DELUSER cron"), "--yes"))
		fails(t, cli.ExitUsage, "select the writes with --slot or --since", s.undo(nil, "--key", "a"))
		fails(t, cli.ExitUsage, "--from is missing", ctl(t, "undo", "--slot", "1"))
		fails(t, cli.ExitUsage, "this is no sharded cluster", s.undo(selection, "--group", "2"))
	})
}

func TestUndoLeavesConflictsAndSkipsWhatItHasDone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET calm old written old recreated old")
		selection := s.mistake("DEL calm written recreated")
		s.send("SET written new", "SET recreated new", "DEL recreated")
		got := s.undo(selection, "--yes", "--list", "1")
		require.Equal(t, exitDifferent, got.status, got.stderr)
		require.Regexp(t, `conflict: db 0 key "\w+": changed since, in \d+\.1 by default.* \(SET \w+ new\); --into PREFIX restores .*\n`, got.stdout)
		require.Contains(t, got.stdout, "and 1 more finding, which a larger --list shows\n")
		require.Contains(t, got.stdout, "\nrestored 1 key; 2 conflicts left alone")
		s.expect("old new ", "MGET", "calm", "written", "recreated")

		s.send("SET calm later")
		s.undone(undo.Report{Done: 1, Conflicts: 2}, selection)
		s.undone(undo.Report{Restored: 2, Done: 1}, selection, "--overwrite")
		s.expect("later old old", "MGET", "calm", "written", "recreated")

		s.send("SET written later")
		s.undone(undo.Report{Done: 3}, selection, "--overwrite")
		s.undone(undo.Report{Done: 3}, selection[:2], "--overwrite") // without an end, it selects the earlier runs too
		s.expect("later later old", "MGET", "calm", "written", "recreated")
	})
}

func TestUndoReplacesNoLaterDefinition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("FT.CREATE i PREFIX 1 doc: SCHEMA old TAG", "HSET doc:1 old a", "HSET doc:2 old a")
		s.expect("lib", "FUNCTION", "LOAD", library)
		selection := s.mistake("FT.DROPINDEX i DD", "FUNCTION DELETE lib")
		s.send("FT.CREATE i SCHEMA new TAG")
		s.expect("lib", "FUNCTION", "LOAD", strings.Replace(library, "old", "new", 1))
		s.undone(undo.Report{Restored: 2, Conflicts: 2}, selection)
		s.expect("new", "FCALL", "f", "0")
		s.undone(undo.Report{Done: 2, Indexes: 1, Libraries: 1}, selection, "--overwrite")
		s.expect("old", "FCALL", "f", "0")
		require.Contains(t, flat(s.value("FT.INFO", "i")), "doc:")
	})
}

func TestUndoTellsTheClientsOfOneSlotApart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		s := newScene(t, onDisks)
		s.send("ACL SETUSER cron on >secret ~* +@all", "MSET a old b old")
		clients := []plainConn{dialPlain(t, s.Addrs[0]), dialPlain(t, s.Addrs[0], "cron", "secret"), dialPlain(t, s.Addrs[0])}
		thaw := sync.OnceFunc(disks[0].Hang())
		defer thaw()
		for i, line := range []string{"SET waits 1", "DEL a b", "SET b new"} { // the others gather behind the first one
			require.NoError(t, clients[i].Send(strings.Fields(line)...))
			require.Eventually(t, func() bool {
				st, err := s.Nodes[0].Status()
				return err == nil && st.Last > st.Applied && st.Queued == i
			}, patience, time.Millisecond)
		}
		thaw()
		for _, c := range clients {
			_, err := c.Receive()
			require.NoError(t, err)
		}
		slot := s.do("DISKV.SLOT", "b")
		got := s.undo([]string{"--slot", slot}, "--yes")
		fails(t, cli.ExitFailure, "has the writes of several clients", got)
		require.Regexp(t, slot+`\.1 by cron.*\(DEL a b\), `+slot+`\.2 by default.*\(SET b new\)`, got.stderr)
		s.undone(undo.Report{Restored: 1, Conflicts: 1}, []string{"--slot", slot + ".1"})
		s.expect("old new", "MGET", "a", "b")
		s.undone(undo.Report{Deleted: 1}, []string{"--slot", s.do("DISKV.SLOT", "waits")})
	})
}

func TestUndoLosesNoWriteThatFollowsItsPlan(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.Floor, release.Current} {
		bubble.Test(t, func(t *testing.T) {
			s := newSceneAt(t, level)
			s.fill("k", 600, "old")
			selection := s.mistake("FLUSHALL", "MSET k1 wrong k2 wrong created wrong")
			got := undoAround(t.Context(), s.args(selection), func() {
				s.send("SET k1 new", "DEL k2", "SET k3 new", "SET k4 new", "DEL k4", "APPEND created !")
			})
			require.Equal(t, exitDifferent, got.status, got.stderr)
			require.Contains(t, got.stdout, "restored 596 keys; 5 conflicts")
			s.expect("new  new  old wrong!", "MGET", "k1", "k2", "k3", "k4", "k5", "created")
		})
	}
}

func TestUndoOutlastsTheRemovalOfOtherKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET {a}lost old")
		got := undoAround(t.Context(), s.args(s.mistake("DEL {a}lost")), func() {
			s.expect("0", "EVAL", "for i = 0, 65536 do redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1]) end return 0", "1", "{a}job")
			s.send("SET {a}job 1", "DEL {a}job")
		})
		require.Contains(t, succeeds(t, got), "restored 1 key\n")
		s.expect("old", "GET", "{a}lost")
	})
}

func smallValues(o *server.Options) { o.MaxValueBytes = 16 << 10 }

func TestUndoBuildsLargeValuesUnderAnotherName(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		s.send("JSON.SET json $ []", "BF.RESERVE filter 0.01 9000", "BF.ADD filter a")
		for from := 0; from < 400; from += 50 {
			s.expect("0", "EVAL", `for i = ARGV[1] + 1, ARGV[1] + 50 do
				local text = i .. string.rep('x', 100)
				redis.call('RPUSH', 'list', string.rep(text, 30))
				redis.call('RPUSH', 'taken', text)
				redis.call('HSET', 'hash', i, text)
				redis.call('SADD', 'set', text)
				redis.call('ZADD', 'zset', i / 3, text)
				redis.call('XADD', 'stream', i, 'f', text)
				redis.call('JSON.ARRAPPEND', 'json', '$', '"' .. text .. '"')
			end return 0`, "0", fmt.Sprint(from))
		}
		s.send("EXPIRE list 9000", "HEXPIRE hash 9000 FIELDS 1 7", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS stream >")
		before := s.state(1)
		selection := s.mistake("LTRIM list 0 0", "DEL hash set zset stream json filter taken")
		got := undoAround(t.Context(), s.args(selection), func() { s.send("SET taken new") })
		require.Contains(t, got.stdout, "restored 7 keys; 1 conflict", got.stderr)
		s.expect("new", "GET", "taken")
		before["0 taken"] = s.stateOf("taken")
		require.Equal(t, before, s.state(1), "no draft is left")
		s.undone(undo.Report{Done: 7, Conflicts: 1}, selection)
	})
}

func TestUndoRefusesBeforeItsFirstWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		for range 10 {
			s.send("RPUSH app:list " + strings.Repeat("v", 1000))
		}
		s.fill("app:", 600, strings.Repeat("v", 1000))
		s.send("SET secret old", "ACL SETUSER app on nopass ~app:* +@all", "FT.CREATE i PREFIX 1 app: SCHEMA f TAG")
		full := s.info("used_memory")
		selection := s.mistake("FLUSHALL")
		s.send(fmt.Sprint("CONFIG SET maxmemory ", full/2))
		fails(t, cli.ExitFailure, "of free memory: raise --max-memory", s.undo(selection, "--yes"))
		s.send(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", full+full/50))
		fails(t, cli.ExitFailure, "would evict other keys", s.undo(selection, "--yes"))
		s.send("CONFIG SET maxmemory 0")

		asApp := func(flags ...string) outcome {
			env := func(name string) (string, bool) { return "any", name == "DISKV_PASSWORD" }
			return ctlWith(t, env, "", s.args(selection, append(flags, "--user", "app", "--yes")...)...)
		}
		for _, rules := range []string{"~diskv-import:*", "resetkeys ~app:* ~secret", "~diskv-import:* -rpush", "+rpush -ft.create"} {
			s.send("ACL SETUSER app " + rules)
			fails(t, cli.ExitFailure, "the login may not write", asApp())
			s.expect("0", "DBSIZE")
			require.Empty(t, s.value("FT._LIST").Elems)
		}
		s.send("ACL SETUSER app resetkeys ~app:* ~diskv-import:*")
		require.Contains(t, succeeds(t, asApp("--prefix", "app:")), "restored 601 keys\n")
	})
}

func TestUndoContinuesAfterAnInterrupt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("k", 4000, "old")
		selection := s.mistake("FLUSHALL")
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		got := undoAround(ctx, s.args(selection), interrupt)
		fails(t, cli.ExitFailure, "interrupted: at least 0 of 4000 keys are written, and the others still wait; nothing is lost, and no key returns twice: to continue, run diskvctl undo", got)
		require.Contains(t, undoAround(ctx, s.args(selection), nil).stderr, "interrupted before the first write, so nothing has changed")

		source, err := history.Open(t.Context(), s.from, history.Access{})
		require.NoError(t, err)
		first, err := strconv.ParseUint(selection[1], 10, 64)
		require.NoError(t, err)
		ctx, interrupt = context.WithCancel(t.Context())
		defer interrupt()
		u, err := undo.Select(ctx, openClient(t, s.Group), source, undo.Options{
			Selection: &history.Selection{First: history.Position{Slot: first}}, Timeout: patience, Progress: func(_, _ int64) { interrupt() },
		})
		require.NoError(t, err)
		_, err = u.Plan(ctx)
		require.NoError(t, err)
		part, err := u.Apply(ctx)
		require.ErrorContains(t, err, context.Canceled.Error())
		require.Positive(t, part.Restored)

		o := s.undo(selection, "--yes", "--json")
		succeeds(t, o)
		rest := parse[undone](t, o)
		require.GreaterOrEqual(t, rest.Done, part.Restored, "some transactions were in flight")
		require.Positive(t, rest.Restored)
		require.EqualValues(t, 4000, rest.Done+rest.Restored)
		s.expect("4000", "DBSIZE")
	})
}

func TestUndoReadsTheDirectoryOfAnIdleMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3, keepingItsLog)
		s := &scene{dialPlain(t, g.Addrs[g.Leader()]), g, g.Options[(g.Leader()+1)%3].Dir}
		s.send("SET k old")
		s.undone(undo.Report{Restored: 1}, s.mistake("DEL k"))
		s.expect("old", "GET", "k")
	})
}

// The second drill: a nearly full group without an archive loses everything, and an operator on another machine undoes it.
func TestDrillUndoesTheFlushOfANearlyFullGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys, limit = 3820, 4 << 20
		g := inproc.StartSteady(t, 3, withSecret, withForwarding, func(o *server.Options) { o.Replica.SnapshotMinBytes = 256 << 10 })
		c, do := dialPlain(t, g.Addrs[g.Leader()], clusterPassword), loggedIn(t, g.Addrs...)
		c.awaitLevel(release.Current)
		value := strings.Repeat("v", 1000)
		c.send(fmt.Sprint("CONFIG SET maxmemory ", limit))
		c.fill("k", keys, value)
		require.Greater(t, c.info("used_memory"), limit*95/100)
		selection := c.mistake("FLUSHALL")
		c.send("SET k1 new")
		c.do("SAVE") // a snapshot does not end the hour; one may be under way already
		g.AwaitEven()

		writer, done := dialPlain(t, g.Addrs[0], clusterPassword), make(chan struct{})
		var writing sync.WaitGroup
		acknowledged := 0
		writing.Go(func() {
			for ; writer.do("INCR", "visits") == fmt.Sprint(acknowledged+1); acknowledged++ {
				select {
				case <-done:
					acknowledged++
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
		got := do(append([]string{"undo", "--from", "diskv://" + g.Addrs[(g.Leader()+1)%3], "--yes"}, selection...)...)
		close(done)
		writing.Wait()
		require.Equal(t, exitDifferent, got.status, got.stderr)
		require.Contains(t, got.stdout, fmt.Sprintf("restored %d keys; 1 conflict", keys-1))
		c.expect(fmt.Sprint(keys+1), "DBSIZE")
		c.expect(fmt.Sprint("new ", value, " ", acknowledged), "MGET", "k1", "k2", "visits")
	})
}
