package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
)

func TestInputsWaitForAPausedCommandInTheirOrder(t *testing.T) {
	g := newRig(t, setup{options: replica.Options{PauseWork: 1 << 10, TurnWork: 1 << 10}})
	m := g.leader()
	script := m.submit(encode("EVAL", "for i = 1, 1000 do redis.call('SET', i, i) end", "0"))
	require.True(t, g.until(time.Second, m.r.Paused))
	var seen []int
	for i := range 2 {
		m.input(func() {
			m.BetweenCommands(func(*replica.Replica) { seen = append(seen, i, m.store().Keys()) })
		})
	}
	g.await(script)
	g.run(time.Second)
	require.Equal(t, []int{0, 1000, 1, 1000}, seen)
}
