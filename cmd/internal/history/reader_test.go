package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAReaderContinuesWithTheWritesSinceItsLastCall(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		archive := t.TempDir()
		g := inproc.Start(t, 1, func(o *server.Options) { o.Archive, o.Replica.IdleTime = archive, time.Hour })
		c, err := client.Options{DialTimeout: time.Minute, StallTimeout: time.Minute}.Open(t.Context(), g.Addrs[0])
		require.NoError(t, err)
		defer c.Close()
		require.Eventually(t, func() bool {
			source, err := Open(t.Context(), archive, Access{})
			return err == nil && len(source.Groups[0].Spans) > 0
		}, time.Minute, 50*time.Millisecond)
		for _, location := range []string{archive, g.Options[0].Dir, MemberScheme + g.Addrs[0]} {
			source, err := Open(t.Context(), location, Access{Ask: c.Ask})
			require.NoError(t, err)
			sel := &Selection{Keys: []string{location}}
			r, err := source.Groups[0].Begin(t.Context(), sel)
			require.NoError(t, err)
			var changes []Change
			visit := func(w *Write) error {
				for c := range w.Selected(sel) {
					changes = append(changes, c)
				}
				return nil
			}
			for i := range 2 {
				g.Do(0, "APPEND", location, fmt.Sprint(i))
				for end := time.Now().Add(time.Minute); len(changes) <= i; time.Sleep(50 * time.Millisecond) {
					require.NoError(t, r.Read(t.Context(), visit))
					require.True(t, time.Now().Before(end), location)
				}
			}
			require.Len(t, changes, 2)
			d, err := Compare(changes[1])
			require.NoError(t, err)
			require.Equal(t, "0 01", fmt.Sprintf("%s %s", d.Before.String, d.After.String))
		}
	})
}
