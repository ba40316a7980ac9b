package pubsub

import (
	"bytes"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/kv"
)

// Publish queues a message for its subscribers, and returns their number. No other member can replay it.
func (b *Broker) Publish(p kv.Publication) (receivers int64) {
	return b.PublishRelayed(p, resume.Label{}).Receivers
}

// Outcome is what a message has done at one member.
type Outcome struct {
	Receivers int64
	IsCopy    bool // the receivers have got it before
}

// PublishRelayed is Publish for a message that another member has named. It first fetches the earlier messages that this one lacks.
func (b *Broker) PublishRelayed(p kv.Publication, label resume.Label) Outcome {
	b.lockBehind(label.Previous(), label.Turn)
	defer b.mu.Unlock()
	return b.deliver(&posted{Publication: p, label: label, at: push.Now()})
}

// Publisher publishes the plain messages of this member's clients. It holds the lock of its broker, so that the other members get
// them in the order of their IDs.
type Publisher struct{ b *Broker }

// BeginPublishing takes the turn of the first message, and returns a publisher. The caller must relay its messages, and then
// call [Publisher.End].
func (b *Broker) BeginPublishing(first resume.Turn) Publisher {
	b.lockBehind(resume.ID{}, first)
	return Publisher{b}
}

// Publish is [Broker.Publish]. It also returns the label for the other members.
func (own Publisher) Publish(p kv.Publication, turn resume.Turn) (Outcome, resume.Label) {
	k := own.b.keeper
	source := k.ring.Own().Source
	if p.Scope == kv.ToShard && k.keepsShards.Load() {
		source = source.WithinGroup()
	}
	label := resume.Label{ID: k.ring.Next(source), Turn: turn}
	return own.b.deliver(&posted{Publication: p, label: label, at: push.Now()}), label
}

// End releases the broker.
func (own Publisher) End() { own.b.mu.Unlock() }

// Abandon notes that a message of a [Publisher] has reached no majority.
func (b *Broker) Abandon(id resume.ID) {
	if id.Source != resume.Unnamed {
		b.locked(func() { b.keeper.ring.Abandon(id) })
	}
}

// deliver is Publish for a holder of mu.
func (b *Broker) deliver(p *posted) Outcome {
	k := b.keeper
	b.latest = max(b.latest, p.at)
	d := delivery{Message: resume.Message{Label: p.label, Shard: p.Scope == kv.ToShard, Channel: p.Channel}, payload: p.Payload, caused: b.latest}
	d.Copy = !k.admit(p.label)
	b.send(&d)
	if k.keeps.Load() {
		d.encode()
	}
	k.add(d.Message)
	if p.crossing.ID.Source != resume.Unnamed {
		k.addCrossing(d.Message, p.crossing)
	}
	if d.Copy && d.ID.Source != resume.Unnamed && !k.ring.Has(d.ID) { // it has come too late for everybody
		d.receivers = 0
	}
	return Outcome{Receivers: d.receivers, IsCopy: d.Copy}
}

// delivery is a message on its way to the subscribers. A copy only counts them.
type delivery struct {
	resume.Message
	payload   []byte      // until Body has it
	only      *Subscriber // for whom it is replayed; nil: all get it
	caused    push.Moment
	receivers int64
}

// encode fills in the body, once. The message then refers to no bytes of its publisher.
func (d *delivery) encode() {
	if d.Body != nil {
		return
	}
	head := resp.AppendBulk(make([]byte, 0, len(d.Channel)+len(d.payload)+32), d.Channel)
	end := len(head) - len("\r\n")
	d.Body = resp.AppendBulk(head, d.payload)
	d.Channel = d.Body[end-len(d.Channel) : end]
}

// reaches reports whether a topic has a receiver of the message.
func (d *delivery) reaches(t *topic) bool {
	if t == nil || d.only == nil {
		return t != nil
	}
	_, subscribed := t.subscribers[d.only]
	return subscribed
}

// send queues a message for the subscribers of its channel, and of each pattern that matches.
func (b *Broker) send(d *delivery) {
	defer b.keeper.mark(d.Label, d.caused)
	if d.Shard {
		b.sendOn(b.topics[ShardChannels][string(d.Channel)], d, "smessage")
		return
	}
	b.sendOn(b.topics[Channels][string(d.Channel)], d, "message")
	for pattern := range b.patterns.candidates(d.Channel) {
		t := b.topics[Patterns][string(pattern)]
		if d.reaches(t) && b.Match(pattern, d.Channel) {
			b.sendOn(t, d, "pmessage", string(pattern))
		}
	}
}

// sendOn queues a message for the subscribers of one topic, which may be nil. words precede its channel.
func (b *Broker) sendOn(t *topic, d *delivery, words ...string) {
	if !d.reaches(t) {
		return
	}
	if d.Copy {
		d.receivers += int64(len(t.subscribers))
		return
	}
	d.encode()
	m := &push.Message{Head3: resp.AppendStrings(resp.AppendPush(make([]byte, 0, 32), len(words)+2), words...), Body: d.Body, Caused: d.caused}
	m.Head2 = bytes.Clone(m.Head3)
	m.Head2[0] = byte(resp.KindArray)
	if d.only != nil {
		b.keeper.tellAge(d.only, &d.Message)
		b.sendTo(d.only, m, d)
		return
	}
	for s := range t.subscribers {
		b.sendTo(s, m, d)
	}
}

func (b *Broker) sendTo(s *Subscriber, m *push.Message, d *delivery) {
	queued := s.Receiver.Push(m)
	if queued {
		d.receivers++
		b.keeper.noteSent(s)
	}
}
