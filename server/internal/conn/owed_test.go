package conn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/host"
	"diskv/tests/support/bubble"
)

type slowSocket struct {
	host.Socket
	delivered bool
}

func (s *slowSocket) Delivered() bool { return s.delivered }

func TestADebtLastsUntilTheSocketHasDeliveredItsPipeline(t *testing.T) {
	socket := &slowSocket{delivered: true}
	o := &Output{conn: &Conn{raw: socket}}
	require.False(t, o.Owes())
	o.Owe()
	require.True(t, o.Owes())
	socket.delivered = false
	o.debt.endPipeline()
	require.True(t, o.Owes())
	socket.delivered = true
	require.False(t, o.Owes())
	socket.delivered = false
	o.debt.endPipeline()
	require.False(t, o.Owes(), "these are the replies of reads")
}

func TestRepliesOverflowEarlierInAFullMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startPool(t)
		pool.Unsent.Store(2 * testAccount)
		defer pool.Unsent.Store(0)
		require.False(t, pool.Overflows())
		pool.Memory.Resize(2*testAccount, 0)
		require.True(t, pool.Overflows())
		pool.Unsent.Store(testAccount)
		require.False(t, pool.Overflows(), "reads may take that much")
	})
}
