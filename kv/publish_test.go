package kv_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/kv/internal/request"
)

func TestPublishAnswersFromTheStampedAudience(t *testing.T) {
	apply := func(level release.Level, possible request.Audience, line string) string {
		s := kv.New()
		s.RaiseLevel(level)
		s.Begin(1, 1)
		cmd := kv.Command{Audience: possible, Args: bytes.Fields([]byte(line))}
		return string(s.Apply(nil, cmd.Append(nil)))
	}
	for _, line := range []string{
		"EVAL return{redis.call('publish','a','m'),redis.call('spublish','a','m')} 1 a",
		"DISKV.EXEC a 0 3 PUBLISH a m 3 SPUBLISH a m",
	} {
		require.Equal(t, "*2\r\n:0\r\n:0\r\n", apply(release.Second, 0, line))
		require.Equal(t, "*2\r\n:1\r\n:0\r\n", apply(release.Second, request.ChannelAudience, line))
		require.Equal(t, "*2\r\n:0\r\n:1\r\n", apply(release.Second, request.ShardAudience, line))
		require.Equal(t, "*2\r\n:0\r\n:0\r\n", apply(release.First, 0, line))
		require.Contains(t, apply(release.First, request.ChannelAudience, line), "unknown flags", "as in release 0.1")
	}
}

func TestARefusalNamesTheChannelsOfTheNextRuns(t *testing.T) {
	const pops = "local id = redis.call('LPOP', 'jobs') assert(redis.call('PUBLISH', id, 'm')) "
	for _, c := range []struct {
		level  release.Level
		source string
		named  int
	}{
		{release.Current, pops, 65},
		{release.Fifth, pops, 1},
		{release.Current, pops + "for i = 1, 1e6 do end", 2},
		{release.Current, pops + "while id == '3' do end", 3},
		{release.Current, "return redis.call('PUBLISH', math.random(1e9), 'm')", 1},
	} {
		m := newScripted(t, c.level, "DISKV.SETTINGS command-time-limit 200")
		m.log(evalWords("for i = 1, 100 do redis.call('RPUSH', 'jobs', i) end", "")...)
		m.load(c.source)
		var got traces
		m.Store.CountIn(&got)
		m.Store.Listen(func(kv.Publication) { t.Error("an undone run has published") })
		m.stamps.Counts = audience.Stamp{byte(audience.Refusable | audience.LooksAhead)}
		refusal := []byte(m.log(evalWords(c.source, "")...))
		require.True(t, audience.IsRefusal(refusal), "%s", refusal)
		require.Len(t, audience.ReadRefusal(refusal), c.named, c.source)
		require.LessOrEqual(t, len(got), 2, "only the first run counts")
		require.Equal(t, ":100\r\n", m.Do("LLEN jobs"))
	}
}

func TestACommandIsUndoneForAMissingCount(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	stamp := audience.AppendCount([]byte{byte(audience.OfArguments | audience.Refusable)}, audience.TopicOf(audience.Channel, []byte("named")), 2)
	cmd := kv.Command{
		Session: kv.NewSessionID(epoch, 1), Seq: 1, Audience: kv.FullAudience, Counts: stamp,
		Args: args(t, `EVAL "local function p(c) return redis.call('PUBLISH', c, 'm') end return {redis.call('INCR', 'n'), p(ARGV[1]), p(ARGV[2]), p('hidden'), p('hidden')}" 0 named unheard`),
	}
	require.Contains(t, m.apply(cmd.Append(nil)), "unknown version", "as in release 0.2")
	m.store.RaiseLevel(release.CountedAudience)
	published := 0
	m.store.Listen(func(kv.Publication) { published++ })

	refusal := []byte(m.apply(cmd.Append(nil)))
	require.True(t, audience.IsRefusal(refusal), "%s", refusal)
	require.Equal(t, []audience.Uncounted{{Kind: audience.Channel, Name: []byte("hidden")}}, audience.ReadRefusal(refusal))
	cmd.Counts = audience.AppendCount(stamp, audience.TopicOf(audience.Channel, []byte("hidden")), 3)
	require.Equal(t, "*5\r\n:1\r\n:2\r\n:0\r\n:3\r\n:3\r\n", m.apply(cmd.Append(nil)), "the session has not remembered the refusal")
	require.Equal(t, 4, published)

	stamp[0] &^= byte(audience.Refusable)
	cmd.Seq, cmd.Counts = 2, stamp
	require.Equal(t, "*5\r\n:2\r\n:2\r\n:0\r\n:1\r\n:1\r\n", m.apply(cmd.Append(nil)), "a guess")
	require.False(t, audience.IsRefusal([]byte(m.doArgs([][]byte{[]byte("EVAL"), []byte("return {err = ARGV[1]}"), []byte("0"), bytes.TrimSpace(refusal[1:])}))))
}

func TestOnlyAScriptThatCanSeeTheCountNeedsIt(t *testing.T) {
	const head = "local rcall = redis.call local function tell(c) return rcall('PUBLISH', c, 'm') end "
	for source, needsCount := range map[string]bool{
		"redis.call('PUBLISH', 'c', 'm')":                          false,
		"redis.pcall('SPUBLISH', 'c', 'm')":                        false,
		"rcall('PUBLISH', 'c', 'm')":                               false,
		"tell('c')":                                                false,
		"local function outer() return tell('c') end outer()":      false,
		"local function f() tell('c') return 1 end return f()":     false,
		"pcall(rcall, 'PUBLISH', 'c', 'm')":                        false,
		"xpcall(function() return tell('c') end, tostring)":        false,
		"local _ = tell('c')":                                      false,
		"local a, ok, n = 1, pcall(tell, 'c') return a":            false,
		"coroutine.wrap(function() tell('c') end)()":               false,
		"return tell('c')":                                         true,
		"return pcall(tell, 'c')":                                  true,
		"local n = tell('c') return function() return n end":       true,
		"local ok, n = pcall(tell, 'c') return n":                  true,
		"local n, _ = tell('c'), tostring(1) return n":             true,
		"if tell('c') > 0 then end":                                true,
		"rcall('SET', 'n', tell('c'))":                             true,
		"tostring(1) return tell('c') + 1":                         true,
		"repeat local n = tell('c') until n":                       true,
		"for n in tell, 'c' do break end":                          true,
		"string.gsub('c', '.', tell)":                              true,
		"return coroutine.wrap(function() return tell('c') end)()": true,
		"local t = setmetatable({}, {__index = function(_, c) return tell(c) end}) tostring(1) return t.c": true,
		"pcall(function() error() end) pcall(function() rcall('SET', 'n', tell('c')) end)":                 true,
	} {
		for _, level := range []release.Level{release.Sixth, release.Current} {
			m, published := newScripted(t, level), 0
			m.log("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() "+head+source+" end)")
			m.Store.Listen(func(kv.Publication) { published++ })
			m.stamps.Counts = audience.Stamp{byte(audience.Refusable)}
			eval := evalWords(head+source, "")
			for _, words := range [][]string{eval, execWords(eval), {"FCALL", "f", "0"}} {
				published = 0
				refused := audience.IsRefusal([]byte(m.log(words...)))
				require.Equal(t, needsCount || level < release.DiscardedCounts, refused, source)
				require.Equal(t, refused, published == 0, source)
			}
		}
	}
}
