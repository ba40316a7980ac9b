package kv_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

func TestPublishAnswersFromTheStampedAudience(t *testing.T) {
	apply := func(level release.Level, audience kv.Audience, line string) string {
		s := kv.New()
		s.RaiseLevel(level)
		s.Begin(1, 1)
		cmd := kv.Command{Audience: audience, Args: bytes.Fields([]byte(line))}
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
