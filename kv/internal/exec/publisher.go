package exec

import (
	"bytes"
	"fmt"
	"strconv"

	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// A script or a transaction may publish, and may still be undone. Subscribers must not hear of what never
// happened. So the store collects the messages of a command, with its keyspace events, and delivers them when the
// command commits. Every member does that, for its own subscribers.

// Publisher holds the messages of the present command.
type Publisher struct {
	Listener func(Publication) // nil: none
	pending  work.Chunks[Publication]
	counter  *audience.Counter // from its first PUBLISH on
}

// Publication is a message for the subscribers of a channel.
type Publication struct {
	Scope            Scope
	Channel, Payload []byte
}

// Scope selects the subscribers that a publication can reach.
type Scope uint8

// The scopes.
const (
	ToCluster Scope = iota // PUBLISH: channels and patterns in all groups
	ToGroup                // a notification: channels and patterns in this group, or in all of a cluster that forwards
	ToShard                // SPUBLISH: shard channels in this group, or in all of a cluster that forwards
)

// Add keeps a copy of a message until the commit.
func (p *Publisher) Add(b *work.Budget, scope Scope, channel, payload []byte) {
	if p.Listener != nil {
		work.PileOf(&p.pending).Add(Publication{scope, bytes.Clone(channel), b.Append([]byte{}, payload)})
	}
}

// HasPending reports whether messages wait for the commit.
func (p *Publisher) HasPending() bool { return p.pending != nil }

// Deliver passes the waiting messages to the listener. It may pause by a budget.
func (p *Publisher) Deliver(b *work.Budget) {
	for m := range work.PileOf(&p.pending).All() {
		p.Listener(*m)
		b.Pass(work.Key + len(m.Channel) + len(m.Payload))
	}
	p.pending = nil
}

// Discard forgets the waiting messages.
func (p *Publisher) Discard() { p.pending = nil }

// Notify publishes an event of a key, if the setting notify-keyspace-events wants its class.
func (p *Publisher) Notify(wanted command.Events, db uint8, class command.Events, event string, key []byte) {
	if wanted&class == 0 || p.Listener == nil {
		return
	}
	add := func(space string, subject, payload []byte) {
		b := append(make([]byte, 0, 24+len(subject)+len(payload)), space...)
		b = append(append(strconv.AppendInt(b, int64(db), 10), "__:"...), subject...)
		work.PileOf(&p.pending).Add(Publication{ToGroup, b[:len(b):len(b)], append(b[len(b):], payload...)})
	}
	if wanted&command.ByKey != 0 {
		add("__keyspace@", key, []byte(event))
	}
	if wanted&command.ByEvent != 0 {
		add("__keyevent@", []byte(event), key)
	}
}

// NotifyFields publishes an event of the fields of a hash, on the channels of Redis 8.8.
func (p *Publisher) NotifyFields(wanted command.Events, db uint8, event string, key []byte, fields [][]byte) {
	if p.Listener == nil {
		return
	}
	var list []byte
	for _, name := range fields {
		list = fmt.Appendf(list, ",%d:%s", len(name), name)
	}
	list = list[1:]
	add := func(kind command.Events, space, subject, payload string) {
		if wanted&kind != 0 {
			work.PileOf(&p.pending).Add(Publication{ToGroup, fmt.Appendf(nil, "__%s@%d__:%s", space, db, subject), []byte(payload)})
		}
	}
	add(command.FieldsByKey, "subkeyspace", string(key), event+"|"+string(list))
	add(command.FieldsByEvent, "subkeyevent", event, fmt.Sprintf("%d:%s|%s", len(key), key, list))
	if wanted&command.ByField != 0 && !bytes.ContainsRune(key, '\n') { // a line break ends the key
		for _, name := range fields {
			add(command.ByField, "subkeyspaceitem", string(key)+"\n"+string(name), event)
		}
	}
	add(command.FieldsByEventAndKey, "subkeyspaceevent", event+"|"+string(key), string(list))
}
