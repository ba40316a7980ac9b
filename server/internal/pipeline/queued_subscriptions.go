package pipeline

import (
	"slices"
	"strings"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/session"
	"diskv/server/node"
)

// The store executes its commands of a transaction as one entry of the log, and the member then changes the client's subscriptions.
// A message would thus miss an earlier SUBSCRIBE of its own transaction, or outlast an UNSUBSCRIBE. So EXEC refuses a transaction in
// which a command may send a message to a topic that has changed before it. All other orders have the result that Redis gives.

// subscriptionChanges has the effect of each command that a transaction can use on its topics. SSUBSCRIBE fails there.
var subscriptionChanges = map[string]struct {
	kind   pubsub.Kind
	begins bool
}{
	"subscribe": {pubsub.Channels, true}, "unsubscribe": {pubsub.Channels, false},
	"psubscribe": {pubsub.Patterns, true}, "punsubscribe": {pubsub.Patterns, false},
	"sunsubscribe": {pubsub.ShardChannels, false},
}

// eventPrefixes are the beginnings of the channels of keyspace events.
var eventPrefixes = []string{"__key", "__subkey"}

var eventSetting = kv.GroupSettings[slices.IndexFunc(kv.GroupSettings, func(g *kv.GroupSetting) bool { return g.Name == "notify-keyspace-events" })]

// topics has a set of names for each kind of subscription.
type topics [pubsub.ShardChannels + 1]map[string]bool

func newTopics() (t topics) {
	for kind := range t {
		t[kind] = make(map[string]bool)
	}
	return t
}

// queuedTopics follows the subscriptions of a client through its transaction.
type queuedTopics struct {
	present topics
	changed topics // are present either now or before the transaction, but not both
	events  int    // of the changed ones, which can get keyspace events
}

// note follows a command, if it changes subscriptions.
func (t *queuedTopics) note(q *command.Command) {
	change, known := subscriptionChanges[q.Handler]
	if !known {
		return
	}
	if len(q.Args) == 1 {
		for name := range t.present[change.kind] {
			t.toggle(change.kind, name)
		}
	}
	for _, name := range q.Args[1:] {
		if t.present[change.kind][string(name)] != change.begins {
			t.toggle(change.kind, string(name))
		}
	}
}

// toggle begins or ends a subscription.
func (t *queuedTopics) toggle(kind pubsub.Kind, name string) {
	toggle(t.present[kind], name)
	grown := toggle(t.changed[kind], name)
	if getsEvents(kind, name) {
		t.events += grown
	}
}

// toggle adds a name to a set or removes it, and returns the change of the set's size.
func toggle(set map[string]bool, name string) (grown int) {
	if set[name] {
		delete(set, name)
		return -1
	}
	set[name] = true
	return 1
}

// getsEvents reports whether a topic can match the channel of a keyspace event.
func getsEvents(kind pubsub.Kind, name string) bool {
	wildcard := -1
	if kind == pubsub.Patterns {
		wildcard = strings.IndexAny(name, `*?[\`)
	}
	return kind != pubsub.ShardChannels && slices.ContainsFunc(eventPrefixes, func(prefix string) bool {
		return strings.HasPrefix(name, prefix) || wildcard >= 0 && strings.HasPrefix(prefix, name[:wildcard])
	})
}

// reachedBy reports whether a command of the store may publish to a changed topic. A script may use any channel.
func (t *queuedTopics) reachedBy(q *command.Command, match func(pattern, name []byte) bool) bool {
	switch {
	case q.Spec.RunsScript() && q.Request.Write:
		return slices.ContainsFunc(t.changed[:], func(names map[string]bool) bool { return len(names) > 0 })
	case q.Spec.Name == "spublish":
		return t.changed[pubsub.ShardChannels][string(q.Args[1])]
	case q.Spec.Name != "publish":
		return false
	}
	for pattern := range t.changed[pubsub.Patterns] {
		if match([]byte(pattern), q.Args[1]) {
			return true
		}
	}
	return t.changed[pubsub.Channels][string(q.Args[1])]
}

// refuseLateSubscription returns the error for a transaction whose messages would pass its own changes of subscriptions, or nothing.
func (p *Pipeline) refuseLateSubscription(tx *session.Transaction) (refusal string) {
	t := queuedTopics{present: newTopics(), changed: newTopics()}
	p.session.Broker.EachTopic(&p.session.Subs, func(kind pubsub.Kind, name string) { t.present[kind][name] = true })
	ofWrites, ofReads := p.member.keyspaceEvents()
	for q := range p.queued(tx, p.session.State.DB) {
		if q.Handler != "" {
			t.note(q)
			continue
		}
		notifies := q.Spec.Flags&kv.PubSub == 0 && (q.Request.Write && ofWrites || q.Request.Keyed && ofReads)
		if notifies && t.events > 0 || t.reachedBy(q, p.session.Broker.Match) {
			return verdict.Discarded + "'" + q.Spec.Name + "' may publish to a subscription that this transaction changes only at its end: " +
				"subscribe or unsubscribe before MULTI, or send that command after EXEC"
		}
	}
	return ""
}

// keyspaceEvents reports whether writes and reads may cause events. A member without the settings assumes both.
func (m *Member) keyspaceEvents() (ofWrites, ofReads bool) {
	var classes int64
	err := m.Node.Do(func(r *replica.Replica) { classes = node.StoreOf(r).Setting(eventSetting) })
	if err != nil || m.Router.View().Stateless {
		return true, true
	}
	return classes != 0, strings.Contains(eventSetting.Format(classes), "m")
}
