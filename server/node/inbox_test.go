package node

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
	"diskv/tests/support/bubble"
)

// loopingNode starts the loop of a steppedNode, and returns a function that ends it.
func loopingNode(t *testing.T) (n *Node, end func()) {
	t.Helper()
	n = steppedNode(t)
	n.hooks.BeforeInputs = func(*replica.Replica) {}
	n.hooks.BeforeOutput = func(*replica.Replica, time.Duration) {}
	n.hooks.AfterOutput = n.hooks.BeforeOutput
	n.disk = newDiskWorker(n.holdsDirectory)
	go runLoop(n)
	end = func() {
		n.stop()
		<-n.ended
	}
	t.Cleanup(func() {
		end()
		n.disk.close()
	})
	return n, end
}

func TestGuestsRunEachInputOnceAndInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, _ := loopingNode(t)
		const senders, inputs = 4, 500
		var seen [senders][]int // the race detector finds rounds that overlap
		var all, want []int
		var sending sync.WaitGroup
		for s := range senders {
			sending.Go(func() {
				for i := range inputs {
					post := n.Run
					if i%7 == s {
						post = n.Post
					}
					post(func(*replica.Replica) { seen[s], all = append(seen[s], i), append(all, i) })
				}
			})
		}
		sending.Wait()
		require.NoError(t, n.Do(func(*replica.Replica) {}))
		for i := range inputs {
			want = append(want, i)
		}
		for s := range senders {
			require.Equal(t, want, seen[s])
		}
		require.Len(t, all, senders*inputs)
	})
}

func TestInputsDuringAGuestsRoundWakeTheLoop(t *testing.T) {
	b, nothing := newInbox(), []Input{func(*replica.Replica) {}}
	b.admitGuests()
	round, _ := b.offer(true, nothing)
	require.Len(t, round, 1)
	second, ok := b.offer(true, nothing)
	require.True(t, ok)
	require.Nil(t, second)
	require.Nil(t, b.take())
	require.Empty(t, b.wake)
	b.release(round)
	require.Len(t, b.wake, 1)
	require.Len(t, b.take(), 1)
}

func TestLoopEndsAfterTheTaskOfItsLastRound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, end := loopingNode(t)
		begun, finished := make(chan struct{}), false
		go n.Run(func(*replica.Replica) {
			n.AfterRound(func() {
				close(begun)
				<-n.running.Done()
				finished = true
			})
		})
		<-begun
		end()
		require.True(t, finished)
		require.False(t, n.Run(func(*replica.Replica) { t.Error("an input ran after the end") }))
	})
}
