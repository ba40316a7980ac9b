package proxy_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheGapOfASubscriberIsCountedOnce(t *testing.T) {
	for _, closes := range []bool{false, true} {
		s := newScript(t)
		s.CloseOnGap = closes
		subscriber, publisher := talk{s.Open(), s}, talk{s.Open(), s}
		subscriber.say("SUBSCRIBE news")
		subscriber.greet()
		subscriber.answer("SUBSCRIBE news", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1")
		subscriber.hears(".*")
		publisher.say("PUBLISH news m")
		publisher.greet()
		publisher.answer("PUBLISH news m")
		publisher.cut()
		subscriber.cut()
		subscriber.cut()
		require.Equal(t, closes, subscriber.Closed())
		require.False(t, publisher.Closed())
		require.EqualValues(t, 1, s.Status().Gaps)
		require.EqualValues(t, 1, s.Status().Unpublished)
	}
}
