package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resume"
	"diskv/internal/redis/settle"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// refuse ends each new connection to a member. The members keep those for their log, so only their messages get lost.
func (g *group) refuse(i int) (reopen func()) {
	g.t.Helper()
	l, moved := g.divert(i)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
	return func() {
		require.NoError(g.t, l.Close())
		require.NoError(g.t, bubble.RenameSocket(moved, strings.TrimSuffix(moved, ".moved")))
	}
}

// relayer returns a function that gives a message to a member, as another one would.
func (g *group) relayer(i int) func(label resume.Label, payload string) string {
	c := g.dial(i)
	require.Equal(g.t, "OK", c.do("DISKV.FORWARDED"))
	return func(label resume.Label, payload string) string {
		return c.args("DISKV.ID", string(label.Append(nil)), "PUBLISH", "a", payload)
	}
}

func labelOf(process, number uint64) resume.Label {
	return resume.Label{ID: resume.ID{Source: resume.NewProcess(process << 2), Number: number}}
}

// unkept is a message that exceeds the memory for kept messages with littleMemory.
var unkept = strings.Repeat("x", 600<<10)

func littleMemory(o *server.Options) {
	o.MaxMemoryBytes = 32 << 20
	o.MaxValueBytes = 1 << 20
}

func TestAMemberFetchesTheMessagesThatHaveMissedIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c, deaf := g.dial(g.leader()), g.follower()
		s := g.dial(deaf)
		g.refuse(deaf)
		s.pipeline("SUBSCRIBE a", "SSUBSCRIBE a")
		for i := range 3 {
			require.Equal(t, "0", c.do([]string{"PUBLISH", "SPUBLISH"}[i%2]+" a "+strconv.Itoa(i)), "it counts only the members that answer")
		}
		for i, word := range []string{"message", "smessage", "message"} {
			s.awaitPush(`["` + word + `" "a" "` + strconv.Itoa(i) + `"]`)
		}
	})
}

func TestAMessageThatNobodyHasAnyMoreClosesTheSubscribersThatLackIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, littleMemory)
		c, deaf := g.dial(g.leader()), g.follower()
		lacking, worker := g.dial(deaf), g.dial(deaf)
		g.refuse(deaf)
		lacking.do("SUBSCRIBE a")
		worker.do("PSUBSCRIBE /0.celery.pidbox")
		served := g.subscriber(g.leader(), "SUBSCRIBE a")
		require.NotContains(t, c.args("PUBLISH", "a", unkept), "-")
		lacking.requireClosed()
		require.Contains(t, worker.do("PING"), "pong", "Celery would drop a task with that connection")
		c.do("PUBLISH a next")
		served.awaitPayload(unkept)
		served.awaitPayload("next")
	})
}

func TestTheLastMessageOfADeadMemberReachesAllSubscribersOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		s := g.subscriber(0, "SUBSCRIBE a")
		toWitness, toSubscriber := g.relayer(1), g.relayer(0)
		toWitness(labelOf(1, 1), "last")
		s.awaitPayload("last")
		require.Equal(t, "1", toSubscriber(labelOf(1, 1), "last"), "it comes late")

		toWitness(labelOf(1, 2), "hole")
		toSubscriber(labelOf(1, 3), "behind")
		s.awaitPayload("hole")
		s.awaitPayload("behind")

		toSubscriber(labelOf(1, 5), "behind a lost one")
		s.requireClosed()

		s = g.subscriber(0, "SUBSCRIBE a")
		require.Equal(t, "0", toSubscriber(labelOf(1, 4), "too late"))
		toSubscriber(labelOf(1, 6), "next")
		s.awaitPayload("next")
	})
}

func TestTheMessagesOfAPublisherThatMovesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		s := g.subscriber(0, "SUBSCRIBE a")
		toWitness, toSubscriber := g.relayer(1), g.relayer(0)
		turn := func(label resume.Label, number uint64) resume.Label {
			label.Turn = resume.Turn{Publisher: 1, Number: number}
			return label
		}
		toSubscriber(turn(labelOf(1, 1), 2), "2")
		toWitness(turn(labelOf(1, 1), 2), "2")
		toWitness(turn(labelOf(1, 2), 3), "3")
		toSubscriber(turn(labelOf(2, 1), 4), "4")
		for _, payload := range []string{"2", "3", "4"} {
			s.awaitPayload(payload)
		}
		toWitness(turn(labelOf(2, 1), 4), "4")
		toWitness(turn(labelOf(2, 2), 5), "5")
		toWitness(turn(labelOf(1, 3), 6), "6") // its source comes first in the sightings
		toWitness(turn(labelOf(2, 3), 7), "7")
		for _, payload := range []string{"5", "6", "7"} {
			s.awaitPayload(payload)
		}
		toSubscriber(turn(labelOf(3, 1), 1), "1")
		s.requireClosed()
	})
}

func TestANewSubscriberMissesNothingThatIsOlder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		c := g.dial(0)
		g.stop(2)
		require.Equal(t, "0", c.do("PUBLISH a old"))
		g.start(2)
		g.awaitReady()
		s := g.subscriber(2, "SUBSCRIBE a")
		c.do("PUBLISH a new")
		s.awaitPayload("new")
	})
}

func TestAMessageWithoutAMajorityGetsNoCountAndClosesNobody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, littleMemory, func(o *server.Options) { o.Replica.RequestTimeout = time.Second })
		c, s := g.dial(0), g.dial(1)
		reopen := g.refuse(1)
		g.refuse(2)
		s.do("SUBSCRIBE a")
		require.Contains(t, c.args("PUBLISH", "a", unkept), "-UNKNOWNRESULT")
		time.Sleep(4 * settle.Gap) // the next message begins another pipeline, and the queue has dropped this one
		reopen()
		c.do("PUBLISH a next")
		s.awaitPayload("next")
	})
}

func TestAMessageInFlightOutlastsAnOutageLikeAWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c, near, far := g.dial(0), g.dial(0), g.dial(1)
		reopen := g.refuse(1)
		g.refuse(2)
		near.do("SUBSCRIBE a")
		far.do("SUBSCRIBE a")
		require.NoError(t, c.Send("PUBLISH", "a", "first"))
		if !bubble.Real {
			time.Sleep(3 * g.opts[0].Replica.RequestTimeout / 2) // a write waits twice as long
		}
		reopen()
		require.Equal(t, "2", c.receive())
		c.do("PUBLISH a second")
		for _, s := range []*conn{near, far} {
			s.awaitPayload("first")
			s.awaitPayload("second")
		}
	})
}

func TestAMemberWithoutAMajorityHoldsMessagesAndClosesItsSubscribers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.Replica.RequestTimeout = 2 * time.Second })
		c, s := g.dial(0), g.subscriber(0, "SUBSCRIBE a")
		g.stop(1)
		g.stop(2)
		g.awaitInfo(0, "ready:0")
		require.Contains(t, c.do("PUBLISH a refused"), "-CLUSTERDOWN")
		s.requireClosed()

		s = g.subscriber(0, "SUBSCRIBE a")
		held := g.dial(0)
		require.NoError(t, held.Send("PUBLISH", "a", "held"))
		g.start(1)
		require.Equal(t, "1", held.receive())
		s.awaitPayload("held")
	})
}

func TestAMemberFetchesTheMessagesOfAnotherGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyCluster(t)
		first, second := c.groups[0], c.groups[1]
		publisher, deaf := first.dial(first.leader()), second.follower()
		c.change("MOVE " + publisher.do("CLUSTER KEYSLOT a") + " 1")
		c.settle()
		s := second.dial(deaf)
		second.refuse(deaf)
		s.do("SUBSCRIBE a")
		publisher.pipeline("SPUBLISH a shard", "PUBLISH a plain")
		s.awaitPayload("plain")
		publisher.pipeline("MULTI", "PUBLISH a first", "SPUBLISH a shard", "PUBLISH a second", "EXEC")
		s.awaitPayload("first")
		s.awaitPayload("second")
	})
}
