//go:build !e2e

package server_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/bubble"
)

func TestAWriteThatItsClientGivesUpInAnOutageNeverRuns(t *testing.T) {
	t.Parallel()
	upload := string(resp.AppendCommand(nil, []byte("SET"), []byte("k"), []byte(strings.Repeat("v", 6<<20))))
	for name, c := range map[string]struct {
		parts  []string // one every 400 ms
		linger time.Duration
		exists string
	}{
		"a timeout":                    {[]string{"INCR k\r\n"}, time.Second, "0"},
		"a timeout behind a read":      {[]string{"GET k\r\nINCR k\r\n"}, time.Second, "0"},
		"a timeout of a large write":   {[]string{upload}, time.Second, "0"},
		"a timeout of a long pipeline": {[]string{strings.Repeat("INCR k\r\n", 100_000)}, time.Second, "0"},
		"a client that wants nothing":  {[]string{"INCR k\r\n"}, 0, "1"},
		"one that sends to its end":    {slices.Repeat([]string{"INCR k\r\n"}, 8), 0, "1"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			g := startGroup(t, 3, forwarding)
			survivor := (g.leader() + 1) % 3
			client, others := rawConn(t, g.nodes[survivor].Addr()), []int{(survivor + 1) % 3, (survivor + 2) % 3}
			require.Equal(t, "0", g.dial(survivor).do("DEL k"))
			for _, i := range others {
				g.stop(i)
			}
			time.Sleep(5 * time.Second) // the survivor may have taken over, and would log the write
			for _, part := range c.parts {
				time.Sleep(400 * time.Millisecond)
				_, err := client.Write([]byte(part))
				require.NoError(t, err)
			}
			time.Sleep(c.linger)
			require.NoError(t, client.Close())
			time.Sleep(time.Second)
			for _, i := range others {
				g.start(i)
			}
			g.awaitReady()
			time.Sleep(3 * time.Second)
			require.Equal(t, c.exists, g.dial(survivor).do("EXISTS k"))
		})
	}
}
