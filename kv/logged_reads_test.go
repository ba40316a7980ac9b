package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// countedPipeline returns the commands of a pipeline whose replies the store counts.
func countedPipeline(t *testing.T, bound uint32, lines ...string) (commands []kv.Command) {
	t.Helper()
	for i, line := range lines {
		commands = append(commands, kv.Command{Args: kvtest.Args(t, line), OpensCount: i == 0, ReplyBound: bound, Counted: i > 0})
	}
	return commands
}

func applyInOneSlot(m *kvtest.Machine, commands []kv.Command) (replies []string) {
	m.Begin()
	for _, cmd := range commands {
		replies = append(replies, string(m.Store.Apply(nil, cmd.Append(nil))))
	}
	return replies
}

// withVisitors returns a machine with a set that takes long to read.
func withVisitors(t *testing.T, level release.Level) *kvtest.Machine {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(level)
	m.Do(`EVAL "for i = 1, 30000 do redis.call('SADD', 'visitors', 'v' .. i) end" 0`)
	m.Do("SETRANGE page 9999 x")
	return m
}

func TestACostlyLoggedReadIsSentBackWithTheRest(t *testing.T) {
	for read, bound := range map[string]uint32{"ZUNION 1 visitors": 4 << 20, "GET page": 8 << 10} {
		m := withVisitors(t, release.BoundedLoggedReads)
		replies := applyInOneSlot(m, countedPipeline(t, bound, read, "DEL visitors page"))
		require.Equal(t, []string{kv.SentBack, kv.SentBack}, replies, read)
		require.Empty(t, m.Store.TakeOverruns(), "no limit of the operator has ended it")
		replies = applyInOneSlot(m, countedPipeline(t, bound, "SCARD visitors", "DEL visitors page"))
		require.Equal(t, []string{":30000\r\n", ":2\r\n"}, replies)

		old := withVisitors(t, release.Sixth)
		replies = applyInOneSlot(old, countedPipeline(t, bound, read))
		require.Greater(t, len(replies[0]), 10000, "an old log replays as before")
	}
}

func TestASnapshotHasTheReplyToEachLoggedRead(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.BoundedLoggedReads)
	m.Do("SETRANGE page 999999 x")
	m.Apply(origin.Head{Kind: origin.Register, Origin: 7}.Append(nil, nil))
	read, number := countedPipeline(t, 4<<20, "GET page")[0], uint64(0)
	get := func(seen uint64) string {
		number++
		return m.Apply(origin.Head{Kind: origin.Command, Origin: 7, Number: number, Seen: seen}.Append(nil, read.Append(nil)))
	}
	for range 4 {
		require.Greater(t, len(get(0)), 1_000_000)
	}
	require.Equal(t, kv.SentBack, get(0), "the unconfirmed replies leave space for those of writes")
	require.Greater(t, len(get(m.Store.Slot())), 1_000_000)
}

// ofProxy makes each command the first operation of a session of its own.
func ofProxy(m *kvtest.Machine, first uint64, commands []kv.Command) []kv.Command {
	for i := range commands {
		commands[i].Session = kv.NewSessionID(m.Now, first+uint64(i))
		commands[i].Seq = 1
		commands[i].Owner = kv.OwnedByProxy
	}
	return commands
}

func TestTheReplyToAProxysReadIsHeldOrTheRestIsSentBack(t *testing.T) {
	m := withVisitors(t, release.BoundedLoggedReads)
	longRead := "-" + verdict.LongRead + "\r\n"
	replies := applyInOneSlot(m, ofProxy(m, 1, countedPipeline(t, 4<<20, "ZUNION 1 visitors", "DEL visitors")))
	require.Equal(t, []string{longRead, kv.SentBack}, replies)

	m.Do("DISKV.SETTINGS maxmemory 16777216")
	m.Do("SETRANGE page 99999 x")
	var answered []kv.Command
	for n := uint64(10); ; n += 2 {
		require.Less(t, n, uint64(100), "reads take a bounded share")
		commands := ofProxy(m, n, countedPipeline(t, 4<<20, "GET page", "INCR n"))
		replies = applyInOneSlot(m, commands)
		if replies[0] == longRead {
			break
		}
		answered = append(answered, commands[0])
	}
	require.Equal(t, kv.SentBack, replies[1])
	require.NotEmpty(t, answered)
	m.Store = kvtest.CopyOf(t, m.Store)
	for _, revocation := range answered {
		revocation.Args = kvtest.Args(t, relay.Revoke)
		revocation.OpensCount = false
		require.Greater(t, len(m.Apply(revocation.Append(nil))), 100000)
	}
	replies = applyInOneSlot(m, ofProxy(m, 200, countedPipeline(t, 4<<20, "GETDEL page")))
	require.Greater(t, len(replies[0]), 100000, "a write still finds space")
}

func TestWhichReadsMayBeLogged(t *testing.T) {
	for line, may := range map[string]bool{
		"GET k": true, "HGET k f": true, "LLEN k": true, "LRANGE k 0 -1": true, "ZUNION 1 k": true, "MGET k l": true,
		"DISKV.EXEC k 0 2 GET k": true, "DBSIZE": true, "LCS k l": true,
		"RANDOMKEY": false, "OBJECT ENCODING k": false, "SCAN 0": false, "SORT_RO k BY w*": false,
	} {
		p, refusal := kv.Prepare(kvtest.Args(t, line))
		require.Empty(t, refusal, line)
		require.Equal(t, may, p.MayBeLogged(), line)
	}
}

func TestTheFootprintOfAPreparedCommand(t *testing.T) {
	for line, want := range map[string]string{
		"GET k": "k", "RENAME k l": "k l", "DISKV.EXEC k 0 2 GET k 2 DEL l": "k l", "GEORADIUS k 0 0 1 m STORE l": "k l",
		"FLUSHDB": "*", "EVAL s 1 k": "*", "SORT k BY w*": "*", "KEYS k": "*",
	} {
		p, _ := kv.Prepare(kvtest.Args(t, line))
		var keys []string
		if named := p.Footprint(func(key []byte) { keys = append(keys, string(key)) }); !named {
			keys = []string{"*"}
		}
		require.Equal(t, want, strings.Join(keys, " "), line)
	}
}
