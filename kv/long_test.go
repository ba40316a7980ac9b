package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/kv"
)

const overTime = "-ERR not executed: the command exceeds command-time-limit; split it up, or raise the limit with CONFIG SET\r\n"

// limited returns a machine at feature level 0.2 with a command-time-limit.
func limited(t *testing.T, millis int) *machine {
	t.Helper()
	m := newMachine(t).atSecondLevel()
	require.Equal(t, "+OK\r\n", m.do(fmt.Sprint("DISKV.SETTINGS command-time-limit ", millis)))
	return m
}

// resume ends a stall, as a leader does.
func (m *machine) resume() {
	if slot := m.store.Stalled(); slot != 0 {
		m.begin()
		require.Empty(m.t, m.store.Apply(nil, origin.Head{Kind: origin.Mark, Seen: slot}.Append(nil, nil)))
		require.Zero(m.t, m.store.Stalled())
	}
}

// setting returns a call of a script that sets so many keys. Each variant has another hash.
func setting(variant, keys int) string {
	return fmt.Sprintf(`EVAL "for i=1,tonumber(ARGV[1]) do redis.call('set','k'..i,i) end return %d" 0 %d`, variant, keys)
}

func TestCommandOverTheTimeLimitChangesNothing(t *testing.T) {
	m := limited(t, 5)
	m.do("SET k1 old")
	require.Equal(t, overTime, m.do(setting(1, 3000)))
	require.Equal(t, "$3\r\nold\r\n", m.do("GET k1"))
	require.Equal(t, 1, m.store.Keys())
	refused := m.store.TakeOverruns()
	require.Len(t, refused, 1)
	require.Equal(t, kv.Overrun{Command: "eval", Script: refused[0].Script, Refusal: overTime[1 : len(overTime)-2], Logged: true}, refused[0])
	require.Regexp(t, "^[0-9a-f]{40}$", refused[0].Script)

	m.resume()
	m.do("DISKV.SETTINGS command-time-limit 100")
	require.Equal(t, ":1\r\n", m.do(setting(1, 3000)), "a new limit ends the penalties")
	require.Equal(t, 3000, m.store.Keys())
}

func TestPausesChangeNoOutcome(t *testing.T) {
	run := func(interval int) (replies []string, digest [32]byte, pauses int) {
		m := limited(t, 20)
		if interval != 0 {
			m.store.PauseEvery(interval, func() bool { pauses++; return true })
		}
		for _, line := range []string{
			setting(1, 500), setting(2, 1e6), "SADD s" + strings.Repeat(" a b c", 300), "SPOP s", "KEYS k49*",
			`EVAL "return coroutine.wrap(function() for i=1,1e4 do end return math.random(1e6) end)()" 0`,
		} {
			replies = append(replies, m.do(line))
			m.resume()
		}
		return replies, m.store.Digest(), pauses
	}
	want, digest, _ := run(0)
	for _, interval := range []int{1, 5000, 1 << 20} {
		replies, got, pauses := run(interval)
		require.Equal(t, want, replies)
		require.Equal(t, digest, got)
		require.Greater(t, pauses, 10)
	}
}

func TestDroppedCommandEndsAtItsPause(t *testing.T) {
	m := limited(t, 3_600_000)
	pauses := 0
	m.store.PauseEvery(1000, func() bool { pauses++; return false })
	require.Contains(t, m.do(`EVAL "while true do end" 0`), "dropped")
	require.Equal(t, 1, pauses)
}

func TestStalledStoreSkipsCommandsUntilItsMark(t *testing.T) {
	m := limited(t, 5)
	p, _ := kv.Prepare(args(t, "INCR n"))
	incr, applied := p.Command.Append(nil), 0
	for m.begin(); len(m.store.Apply(nil, incr)) > 0; {
		applied++
	}
	stalled := m.slot
	require.Equal(t, stalled, m.store.Stalled())

	m.store = copyOf(t, m.store)
	m.begin()
	require.Empty(t, m.store.Apply(nil, incr), "it was proposed before the end of the long slot")
	m.store.Apply(nil, origin.Head{Kind: origin.Mark, Seen: stalled - 1}.Append(nil, nil))
	require.Equal(t, stalled, m.store.Stalled(), "the mark of an earlier stall")
	m.resume()
	require.Equal(t, fmt.Sprintf(":%d\r\n", applied+1), m.do("INCR n"))
}

func TestPenaltiesLimitScriptsThatHaveOverrun(t *testing.T) {
	for _, command := range []string{"EVAL", "EVAL_RO"} {
		m := limited(t, 20)
		loop := func(variant int, rounds float64) string {
			defer m.resume()
			return m.do(fmt.Sprintf(`%s "for i=1,tonumber(ARGV[1]) do end return %d" 0 %g`, command, variant, rounds))
		}
		const small, medium, endless = 10, 3e5, 1e18
		require.Equal(t, overTime, loop(1, endless))
		if command == "EVAL" {
			m.store = copyOf(t, m.store)
		}
		require.Contains(t, loop(1, medium), "may take only 2 ms")
		require.Equal(t, ":1\r\n", loop(1, small))
		require.Equal(t, ":2\r\n", loop(2, medium), "other scripts keep their budget")

		require.Equal(t, overTime, loop(2, endless))
		require.Equal(t, overTime, loop(3, endless))
		require.Contains(t, loop(4, endless), "may take only 2 ms", "three are enough")

		m.sleep(61 * time.Second)
		require.Equal(t, ":1\r\n", loop(1, medium))
	}
}

func TestRestraintsHaveGoldenBytes(t *testing.T) {
	m := limited(t, 1)
	m.do(`EVAL "while true do end" 0`)
	requireRecords(t, records(t, m.store.Image())[2:3], []string{
		"15000000 01000000 0200000000000000 6152e6cf8b010000 28000000 " + fmt.Sprintf("%x", "694a5fe1ddb97a4c6a1bf299d9537c7d3d0f84e7"),
	})
}
