package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv"
)

const (
	stepDone = "+OK\r\n"
	readOnly = "READONLY You can't write against a read only replica."
)

// follower is a machine whose test plays the leader's link to a source.
type follower struct {
	*machine
	link *upstream.Link
}

// newFollower returns a group that has executed some lines, and then REPLICAOF.
func newFollower(t *testing.T, before ...string) *follower {
	t.Helper()
	f := &follower{machine: newMachine(t)}
	f.store.RaiseLevel(release.Second)
	for _, line := range before {
		require.NotContains(t, f.do(line), "ERR")
	}
	for _, wrong := range []string{"source", ":6379", "source:", "source:http", "source:65536"} {
		require.Contains(t, f.do("DISKV.FOLLOW "+wrong), "invalid address of a source")
	}
	require.Equal(t, stepDone, f.do("DISKV.FOLLOW source:6379"))
	f.claim()
	return f
}

// streaming returns a follower that has taken an empty copy at offset 100.
func streaming(t *testing.T) *follower {
	t.Helper()
	f := newFollower(t)
	f.beginCopy()
	f.must(upstream.Step{Kind: upstream.Switch})
	return f
}

func (f *follower) claim() {
	f.link = &upstream.Link{Number: f.store.Source().Link + 1, MaxValue: f.maxValue, Databases: 16}
	require.Equal(f.t, stepDone, f.apply(f.link.Claim()))
}

func (f *follower) beginCopy() { f.must(upstream.Step{Kind: upstream.Begin, Text: "id", Offset: 100}) }

// next encodes a step with a unit of 10 bytes for each line. Semicolons divide the commands of a transaction.
func (f *follower) next(step upstream.Step, lines ...string) []byte {
	for _, line := range lines {
		u := upstream.Unit{Length: 10}
		for part := range strings.SplitSeq(line, ";") {
			u.Commands = append(u.Commands, args(f.t, part))
		}
		f.link.Add(&u)
	}
	return f.link.Next(step)
}

func (f *follower) must(step upstream.Step, lines ...string) {
	f.t.Helper()
	require.Equal(f.t, stepDone, f.apply(f.next(step, lines...)))
}

func (f *follower) stream(lines ...string) {
	f.t.Helper()
	f.must(upstream.Step{Kind: upstream.Apply}, lines...)
}
func (f *follower) load(lines ...string) {
	f.t.Helper()
	f.must(upstream.Step{Kind: upstream.Load}, lines...)
}

// restart replaces the store by its image.
func (f *follower) restart() {
	f.t.Helper()
	restored := copyOf(f.t, f.store)
	require.Equal(f.t, f.store.Digest(), restored.Digest())
	require.Equal(f.t, f.store.Memory(), restored.Memory())
	f.store = restored
}

func (f *follower) date(from time.Duration) int64 { return (f.now + int64(from)) / 1e6 }

func TestSourceCopyBecomesVisibleAtOneSlot(t *testing.T) {
	const library = `FUNCTION LOAD "#!lua name=%s\nredis.register_function('%[1]s', function() return 7 end)"`
	f := newFollower(t, "SET old 1", "SET both old", "DISKV.DB 3 SET old 3", fmt.Sprintf(library, "before"))
	token := strings.Split(f.do("DISKV.WATCH new"), "\r\n")[1]
	before := f.store.Memory()
	f.beginCopy()
	f.load("MSET new 1 both new", "SELECT 2", "RPUSH list a")
	f.restart()
	f.load("RPUSH list b", "HSET h f v", fmt.Sprint("HPEXPIREAT h ", f.date(time.Hour), " FIELDS 1 f"), fmt.Sprintf(library, "after"),
		`SCRIPT LOAD "return 1"`)
	require.Equal(t, "*3\r\n$1\r\n1\r\n$3\r\nold\r\n_\r\n", f.do("MGET old both new"))
	require.Equal(t, 4, f.store.StagedKeys())
	require.Greater(t, f.store.Memory(), before)

	image := f.store.Image()
	staged := records(t, image)
	f.must(upstream.Step{Kind: upstream.Switch, Offset: 2})
	slot, _ := f.store.MassDeletion()
	require.Equal(t, f.slot, slot, "the old data can be brought back")
	require.Equal(t, "*3\r\n_\r\n$3\r\nnew\r\n$1\r\n1\r\n", f.do("MGET old both new"))
	require.Equal(t, ":0\r\n", f.do("DISKV.DB 3 DBSIZE"))
	require.Equal(t, "_\r\n", f.do(`DISKV.EXEC "" 1 `+token+" new 2 GET new"))
	require.Contains(t, f.do("FUNCTION LIST"), "after")
	require.NotContains(t, f.do("FUNCTION LIST"), "before")

	f.stream("EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0;RPUSH list c", "SET filler "+strings.Repeat("v", 20_000))
	require.Equal(t, ":3\r\n", f.do("DISKV.DB 2 LLEN list"), "the stream begins in the database of the switch")
	require.Equal(t, upstream.Position{ID: "id", Offset: 120}, f.store.Source().Position)
	kv.RequireInvariants(t, f.store)
	require.Equal(t, staged, records(t, image), "an image keeps its copy")
	f.restart()
	f.do(`DISKV.FOLLOW ""`)
	require.Equal(t, ":7\r\n", f.do("FCALL after 0"))
}

func TestSourceNoOneKeepsTheOldData(t *testing.T) {
	f := newFollower(t, "SET old 1", "DISKV.SOURCELOGIN PASSWORD secret")
	before := f.store.Memory()
	f.beginCopy()
	f.load("SET new 1")
	require.Equal(t, stepDone, f.do(`DISKV.FOLLOW ""`))
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Switch})), "STALELINK")
	require.Equal(t, before, f.store.Memory())
	require.Equal(t, ":2\r\n", f.do("INCR old"))
	f.restart()
	require.Equal(t, upstream.State{Link: 3, Login: upstream.Login{Password: "secret"}}, *f.store.Source())
}

func TestSourceRefusesTheWritesOfClients(t *testing.T) {
	f := streaming(t)
	f.stream("SET k 1")
	for _, line := range []string{
		"SET k 2", "FLUSHALL", "GETDEL k", "BLPOP l 0", "FUNCTION FLUSH", `DISKV.EXEC "" 0 2 GET k 2 DEL k`,
		`EVAL "return redis.call('del', 'k')" 0`, `DISKV.EXEC "" 0 3 EVAL "return redis.call('del', 'k')" 0`,
	} {
		require.Contains(t, f.do(line), readOnly, line)
	}
	require.Contains(t, f.do(`EVAL "#!lua\nreturn 1" 0`), "-READONLY")
	require.Equal(t, "$1\r\n1\r\n", f.do(`EVAL "return redis.call('get', 'k')" 0`))
	for _, line := range []string{`SCRIPT LOAD "return 1"`, "PUBLISH c m", "DISKV.SETTINGS lfu-log-factor 3", "PFCOUNT none"} {
		require.NotContains(t, f.do(line)[:1], "-", line)
	}
}

func TestSourceEndsTheWaitsOfWriters(t *testing.T) {
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Second)
	blocked := l.enter("BLPOP jobs 0")
	l.settle("DISKV.FOLLOW source:6379")
	late := l.enter("BZPOPMIN jobs 0")
	l.settle()
	require.Contains(t, blocked.state, "READONLY")
	require.Contains(t, late.state, "READONLY")
}

func TestSourceDecidesOnExpiry(t *testing.T) {
	f := newFollower(t, "DISKV.SETTINGS maxmemory-policy allkeys-random")
	past := f.date(-time.Minute)
	f.beginCopy()
	f.load(fmt.Sprint("SET copied 1 PXAT ", past))
	f.must(upstream.Step{Kind: upstream.Switch})
	f.stream(fmt.Sprint("SET late 1 PXAT ", past), "SET soon 1 PX 5", "HSET h f 1 g 1", fmt.Sprint("HPEXPIREAT h ", past, " FIELDS 1 f"),
		"SET gone 1", fmt.Sprint("PEXPIREAT gone ", past), fmt.Sprint("HSETEX e PXAT ", past, " FIELDS 1 f 1"))
	f.sleep(time.Second)
	require.Equal(t, "*3\r\n_\r\n_\r\n_\r\n", f.do("MGET copied late soon"))
	require.Equal(t, "*1\r\n$1\r\ng\r\n", f.do("HKEYS h"))
	require.Equal(t, ":1\r\n", f.do("DBSIZE"))
	_, due := f.store.NextExpiry()
	require.False(t, due, "the leader has nothing to remove")
	require.False(t, f.store.CanEvict())

	f.restart()
	f.stream("INCR copied;PERSIST copied", "INCR late;PERSIST late", "PERSIST soon", "HINCRBY h f 1", "HPERSIST h FIELDS 1 f", "HPERSIST e FIELDS 1 f")
	require.Equal(t, "*3\r\n$1\r\n2\r\n$1\r\n2\r\n$1\r\n1\r\n", f.do("MGET copied late soon"))
	require.Equal(t, "$1\r\n2\r\n", f.do("HGET h f"))
	require.Equal(t, "$1\r\n1\r\n", f.do("HGET e f"))
	require.Equal(t, 6, f.store.Keys())
	f.do(`DISKV.FOLLOW ""`)
	f.begin()
	require.Equal(t, 5, f.store.Keys(), "the group's own clock counts again")
}

func TestSourceStopsAtARefusal(t *testing.T) {
	for _, c := range []struct {
		unit, problem string
		mendable      bool
	}{
		{"TS.ADD doc $ 1", `diskv lacks the command TS.ADD "doc"`, false},
		{"INCR n;TS.ADD doc $ 1", `diskv lacks the command TS.ADD "doc"`, false},
		{"INCR n;SELECT 1;SELECT 0;LPUSH n x", `LPUSH "n" was refused: WRONGTYPE`, false},
		{"DISKV.ACL SETUSER default nopass", "diskv lacks the command DISKV.ACL", false},
		{"SELECT 16", "raise --databases", true},
		{"SETRANGE big 9000000 x", "max-value-bytes", true},
		{`"a\nb"`, `A\NB`, false},
	} {
		f := streaming(t)
		require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, "INCR n", c.unit, "INCR n")), c.problem)
		require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, "INCR n")), "STALELINK")
		f.restart()
		st := f.store.Source()
		require.Equal(t, upstream.Stopped, st.Phase)
		require.Contains(t, st.Problem, "at offset 110 of the stream")
		require.Equal(t, "$1\r\n1\r\n", f.do("GET n"), c.unit)
		require.Contains(t, f.do("SET k v"), readOnly)

		require.Equal(t, stepDone, f.do("DISKV.FOLLOW source:6379"))
		f.claim()
		if !c.mendable {
			require.Empty(t, st.ID, "only a full copy leads past %s", c.unit)
			continue
		}
		f.must(upstream.Step{Kind: upstream.Continue, Text: "next"})
		f.stream("INCR n")
		require.Equal(t, upstream.Position{ID: "next", Offset: 120}, st.Position)
		require.Equal(t, "$1\r\n2\r\n", f.do("GET n"))
	}
}

func TestSourceCopyStopsAtTheMemoryLimit(t *testing.T) {
	f := newFollower(t, "SET old 1")
	before := f.store.Memory()
	f.store.LimitMemory(before + 10_000)
	f.beginCopy()
	value := strings.Repeat("v", 20_000)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Load}, "SET a "+value, "SET b "+value)), "Raise --max-memory")
	require.Equal(t, before, f.store.Memory())
	require.Equal(t, "$1\r\n1\r\n", f.do("GET old"))
}

func TestSourceSendsFormsThatOnlyReplicasTake(t *testing.T) {
	f := streaming(t)
	var heard []string
	f.store.Listen(func(p kv.Publication) { heard = append(heard, string(p.Payload)) })
	f.stream("XADD s 1-1 f v", "XADD s MAXLEN = 1 LIMIT 5 2-1 f v", "XADD s IDMP p i 3-1 f v", "XTRIM s MINID = 3 LIMIT 1", "PUBLISH c hello")
	require.Equal(t, ":1\r\n", f.do("XLEN s"))
	require.Equal(t, []string{"hello"}, heard)
}

// Leaders replace each other, and the log gets any of their steps at any time, also twice.
func TestSourceStepsOfOldLinksHaveNoEffect(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		f := streaming(t)
		var sent [][]byte
		for range 20 {
			f.claim()
			sent = append(sent, f.link.Claim(), f.next(upstream.Step{Kind: upstream.Continue, Text: "id"}))
			first, offset := len(sent)-1, f.store.Source().Offset
			for n := range int64(5) {
				sent = append(sent, f.next(upstream.Step{Kind: upstream.Apply}, fmt.Sprint("RPUSH log ", offset+10*n)))
			}
			for _, command := range sent[first:] {
				f.apply(sent[random.IntN(len(sent))])
				if random.IntN(8) > 0 {
					f.apply(command)
				}
			}
		}
		var want []string
		for offset := int64(100); offset < f.store.Source().Offset; offset += 10 {
			want = append(want, fmt.Sprintf("$%d\r\n%d\r\n", len(fmt.Sprint(offset)), offset))
		}
		require.Greater(t, len(want), 20)
		require.Equal(t, fmt.Sprintf("*%d\r\n%s", len(want), strings.Join(want, "")), f.do("LRANGE log 0 -1"))
	}
}

func TestSourceNeedsAPlainGroupOfTheSecondLevel(t *testing.T) {
	m := newMachine(t)
	require.Contains(t, m.do("DISKV.FOLLOW source:6379"), "feature level 0.2")
	require.Contains(t, m.apply((&upstream.Link{Number: 1}).Claim()), "malformed command in the log")
	m.store = kv.NewSharded(1)
	m.store.RaiseLevel(release.Second)
	require.Contains(t, m.do("DISKV.FOLLOW source:6379"), "diskvctl import")
}

func TestSourceStagedRecordsWrapAnImage(t *testing.T) {
	f := newFollower(t)
	f.beginCopy()
	f.load("SET k v")
	var reader kv.ImageReader
	var kinds []string
	all := records(t, f.store.Image())
	for i, record := range all {
		rec, err := reader.Read(record)
		require.NoError(t, err)
		require.Empty(t, rec.Items, "tools see only the live keys")
		kinds = append(kinds, rec.Kind)
		if rec.Kind == "source" || rec.Kind == "staged" && all[i+1][0] != record[0] {
			_, err = restore(append(all[:i:i], all[i+1:]...))
			require.ErrorIs(t, err, kv.ErrRecord)
		}
	}
	require.Equal(t, []string{"state", "settings", "source", "staged", "staged", "staged", "staged", "end"}, kinds)
	require.Equal(t, golden.Hex("19000000 00000000 04000000 00000000 0100000000000000 0000000000000000"), all[6])
}
