package pubsub

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resume"
	"diskv/kv"
	"diskv/server/internal/mempool"
)

// transcript has a word for each push.
type transcript []string

func (t *transcript) Push(m *push.Message) bool {
	if !resume.IsFrame(m.Body) {
		*t = append(*t, "copy")
		return true
	}
	switch f, err := resume.ParseFrame(m.Body); {
	case err != nil:
		*t = append(*t, err.Error())
	case f.IsAge:
		*t = append(*t, f.Age.String())
	case f.IsMark:
		*t = append(*t, "mark")
	}
	return true
}

func (t *transcript) Drop() { *t = append(*t, "dropped") }

func TestAReplayedMessageHasItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBroker(1<<30, mempool.New(1<<30, 1<<30))
		cursor := resume.Cursor{b.Keep()}
		publish := func(channel string) {
			publisher := b.BeginPublishing(resume.Turn{})
			publisher.Publish(kv.Publication{Scope: kv.ToCluster, Channel: []byte(channel)}, resume.Turn{})
			publisher.End()
			time.Sleep(time.Second)
		}
		publish("c")
		publish("other")
		publish("cc")

		var heard transcript
		s := &Subscriber{Receiver: &heard, Asks: true, Cursor: cursor}
		require.Empty(t, b.Subscribe(s, Patterns, [][]byte{[]byte("c*"), []byte("*c")}, func(*push.Message) {}))
		publish("c")
		require.Equal(t, transcript{"3s", "copy", "copy", "mark", "1s", "copy", "copy", "mark", "copy", "copy", "mark"}, heard)
	})
}

func TestALostMessageOfTheLogClosesEverySubscriber(t *testing.T) {
	b := NewBroker(feedShare, mempool.New(1<<30, 1<<30))
	var heard transcript
	require.Empty(t, b.Subscribe(&Subscriber{Receiver: &heard}, Channels, [][]byte{[]byte("c")}, func(*push.Message) {}))
	p := kv.Publication{Scope: kv.ToCluster, Channel: []byte("c")}
	first := resume.ID{}.NextInLog(1)
	b.feed.post(p, first, resume.Label{})
	b.feed.post(p, first.NextInLog(1), resume.Label{})
	b.Flush()
	require.Contains(t, heard, "dropped")
}
