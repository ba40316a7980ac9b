package kv_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv"
)

func TestPublishAnswersFromTheStampedAudience(t *testing.T) {
	apply := func(level release.Level, possible kv.Audience, line string) string {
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
		require.Equal(t, "*2\r\n:1\r\n:0\r\n", apply(release.Second, kv.ChannelAudience, line))
		require.Equal(t, "*2\r\n:0\r\n:1\r\n", apply(release.Second, kv.ShardAudience, line))
		require.Equal(t, "*2\r\n:0\r\n:0\r\n", apply(release.First, 0, line))
		require.Contains(t, apply(release.First, kv.ChannelAudience, line), "unknown flags", "as in release 0.1")
	}
}

func TestARefusalNamesTheChannelsOfTheNextRuns(t *testing.T) {
	const pops = "local id = redis.call('LPOP', 'jobs') redis.call('PUBLISH', id, 'm') "
	for _, c := range []struct {
		level  release.Level
		source string
		named  int
	}{
		{release.Current, pops, 65},
		{release.Fifth, pops, 1},
		{release.Current, pops + "for i = 1, 1e6 do end", 2},
		{release.Current, pops + "while id == '3' do end", 3},
		{release.Current, "redis.call('PUBLISH', math.random(1e9), 'm')", 1},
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
	m := newMachine(t).raised()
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
