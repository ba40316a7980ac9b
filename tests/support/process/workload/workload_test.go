package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

func TestChangeOfAClosedKeyIsLostData(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := process.Client(t, g.Addrs)
		found := make(chan *Violation, maxChecked)
		l := Start(t.Context(), Options{
			Client: c, Clients: 4, Members: g.Addrs, Pause: time.Millisecond, Timeout: process.Patience,
			Record: func(Op) {}, Violate: func(v *Violation) { found <- v },
		})
		(&TestLoad{l, t}).AwaitWrites(openKeys * maxOps)
		require.Greater(t, l.Verify().Keys, openKeys)
		require.Empty(t, found)

		retired, changed := l.checked[0], l.checked[1]
		l.checked = l.checked[1:]
		l.retire(retired)
		l.reread(retired)
		require.Empty(t, found, "the auditor may still select a deleted key")

		require.NoError(t, l.execute(&Op{Key: changed.name, Verb: Append, Arg: "tampered" + markEnd}))
		l.Verify()
		require.Len(t, found, 1)
		require.ErrorContains(t, <-found, "lost data: closed key "+changed.name)
	})
}
