package server_test

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestSettingsAreClassified(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		for _, set := range [][3]string{
			{"loglevel", "WARNING", "warning"},
			{"tcp-keepalive", "60", "60"},
			{"maxmemory-clients", "10%", "10%"},
			{"client-output-buffer-limit", "replica 1k 1kb 3", "normal 0 0 0 slave 1000 1024 3 pubsub 33554432 8388608 60"},
			{"slave-lazy-flush", "NO", "no"},
			{"shutdown-on-sigint", "now nosave", "nosave now"},
			{"appendfsync", "no", "always"},
			{"proto-max-bulk-len", "1mb", "1048576"},
		} {
			require.Equal(t, "OK", c.args("CONFIG", "SET", set[0], set[1]))
			require.Equal(t, `["`+set[0]+`" "`+set[2]+`"]`, c.do("CONFIG GET "+set[0]))
		}
		require.Contains(t, c.do("SETRANGE k 1048576 x"), "exceeds maximum allowed size")
		for words, refusal := range map[string]string{
			"activedefrag perhaps":          "must be 'yes' or 'no'",
			"save 1":                        "Invalid save parameters",
			"tls-protocols TLSv1.3":         "always accepts TLSv1.2",
			"tls-auth-clients-user CN":      "does not log clients in",
			"supervised systemd":            "immutable",
			"dir /":                         "protected",
			"client-output-buffer-limit no": "Wrong number of arguments",
		} {
			require.Contains(t, c.do("CONFIG SET "+words), refusal)
		}
	})
}

func TestEachSettingTakesItsOwnValue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		all, err := c.Do("CONFIG", "GET", "*")
		require.NoError(t, err)
		require.Greater(t, len(all.Elems), 500)
		for pair := range slices.Chunk(all.Elems, 2) {
			require.Equal(t, "OK", c.args("CONFIG", "SET", string(pair[0].Str), string(pair[1].Str)), "%s", pair[0].Str)
		}
		require.Equal(t, show(all), c.do("CONFIG GET *"))
	})
}

func TestIdleClientsAreDisconnected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		subscriber, waiter, lent := g.dial(0), g.dial(0), g.dial(0)
		subscriber.do("SUBSCRIBE news")
		popped := make(chan string, 1)
		go func() { popped <- waiter.do("BLPOP jobs 0") }()
		for c := g.dial(0); !strings.Contains(c.do("INFO clients"), "blocked_clients:1"); {
			require.Empty(t, popped)
		}
		for range 5 {
			lent.do("GET k")
		}
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET timeout 1"))
		silent := g.dial(0)
		for _, idle := range []*conn{c, lent, silent} {
			idle.requireClosed()
		}
		require.Equal(t, []string{"1", "1"}, g.dial(0).pipeline("PUBLISH news x", "RPUSH jobs a"))
		require.Equal(t, `["jobs" "a"]`, <-popped)
	})
}

func TestOutputLimitsDisconnect(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, "OK", c.args("CONFIG", "SET", "client-output-buffer-limit", "normal 100000 0 0"))
		c.pipeline("SETRANGE large 200000 x", "HSET h f v")
		for _, line := range []string{"GET large", "HRANDFIELD h -999999999"} {
			reader := g.dial(0)
			require.NoError(t, reader.SendRaw(line+"\r\n", 1))
			_, err := reader.Receive()
			require.ErrorIs(t, err, io.EOF, "no part of the reply to %s", line)
		}
		for _, limits := range []string{"pubsub 100000 0 0", "pubsub 0 100000 0"} {
			require.Equal(t, "OK", c.args("CONFIG", "SET", "client-output-buffer-limit", limits))
			g.dial(0).do("SUBSCRIBE news")
			backlog := regexp.MustCompile(`omem=\d{7}`)
			for !backlog.MatchString(c.do("CLIENT LIST")) && c.args("PUBLISH", "news", strings.Repeat("m", 50_000)) == "1" {
				continue
			}
			require.Eventually(t, func() bool { return c.do("PUBSUB CHANNELS") == "[]" }, patience, 10*time.Millisecond, limits)
		}
	})
}
