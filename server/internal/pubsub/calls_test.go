package pubsub

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func awaitPresent(c *Calls) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		c.AwaitPresent()
		close(done)
	}()
	synctest.Wait()
	return done
}

func TestAFenceWaitsOnlyForEarlierCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Calls
		require.True(t, isDone(awaitPresent(&c)))
		first := c.Begin()
		one, also := awaitPresent(&c), awaitPresent(&c)
		second := c.Begin()
		two := awaitPresent(&c)
		third := c.Begin()
		c.End(second)
		require.False(t, isDone(one) || isDone(also) || isDone(two))
		c.End(first)
		require.True(t, isDone(one) && isDone(also) && isDone(two))
		c.End(third)
		require.True(t, isDone(awaitPresent(&c)))
	})
}

func TestACallThatStandsStillDelaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Calls
		stalled, begun := c.Begin(), time.Now()
		c.AwaitPresent()
		c.AwaitPresent()
		require.Equal(t, callPatience, time.Since(begun))
		later := c.Begin()
		c.End(stalled)
		done := awaitPresent(&c)
		require.False(t, isDone(done))
		c.End(later)
		require.True(t, isDone(done))
	})
}

func TestASubscriptionWaitsForTheCallsOfBothMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		exchange(a, b)
		for _, caller := range []*member{a, b} {
			calls := &caller.broker.directory.Calls
			call := calls.Begin()
			b.listen(Channels, "news")
			done := b.awaitKnown()
			exchange(a, b)
			a.renew(true)
			b.renew(true)
			exchange(a, b)
			require.False(t, isDone(done))
			calls.End(call)
			synctest.Wait()
			exchange(a, b)
			require.True(t, isDone(done))
		}
		require.EqualValues(t, 2, a.counted("news"))
	})
}
