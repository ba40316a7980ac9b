package proxy

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// Celery stores the result of a task under a key, and publishes it on a channel of the same name. Its caller reads the key again
// only when its connection breaks. The proxy hides that, so a caller that has missed the message would wait for ever.
//
// So when such a subscription has reached a new link, the proxy reads the key with the login of the connection, and delivers the value
// as a message. It reads after the subscription, so no result falls in between. A subscriber with RESP2 cannot read on its own link.

const (
	// resultChannel is part of the name of such a channel. A prefix may precede it.
	resultChannel = "celery-task-meta-"
	// maxLookupKeys is the number of keys in one lookup.
	maxLookupKeys = 64
	// maxLookupTries is the number of failures in a row after which the connection closes, so that Celery reads the keys itself.
	maxLookupTries = 3
	// lookupRetry is the time between two of them.
	lookupRetry = time.Second
)

// missedResults has the channels of a connection whose keys have yet to be read.
type missedResults struct {
	channels map[string]bool
	failures int
	retryAt  time.Duration
}

func (m *missedResults) add(channel string) {
	if !strings.Contains(channel, resultChannel) {
		return
	}
	if m.channels == nil {
		m.channels = make(map[string]bool)
	}
	m.channels[channel] = true
}

// noteGap notes that the subscriptions have been without a link. That includes unanswered ones, because Celery does not wait for that answer.
func (c *Conn) noteGap() {
	missed := &c.link.missed
	for channel := range c.state.subscribed[plainChannels] {
		missed.add(channel)
	}
	for _, cmd := range c.queue {
		if cmd.name != "subscribe" {
			continue
		}
		for _, channel := range cmd.args[1:] {
			missed.add(string(channel))
		}
	}
}

// notePush ends the lookup for a channel that has ended, or has had a message. An older value must not follow that.
func (m *missedResults) notePush(word, rest []byte) {
	if len(m.channels) > 0 && (string(word) == "message" || string(word) == "unsubscribe") {
		channel, _ := cutFrame(rest)
		delete(m.channels, string(stringOf(channel)))
	}
}

// Lookup reads some results for one connection.
type Lookup struct {
	Address  string
	Commands [][][]byte // for a new connection; each needs the success of the one before

	conn *Conn
	link uint64
	keys []string
}

// TakeLookup returns a lookup if one is due. [Proxy.LookedUp] takes its outcome.
func (p *Proxy) TakeLookup() (l Lookup, due bool) {
	if !p.members.Ready() {
		return l, false
	}
	for _, c := range p.conns {
		if keys := c.dueResults(); len(keys) > 0 {
			c.link.missed.retryAt = p.now + lookupRetry
			return Lookup{Address: p.members.Accepting(), Commands: c.state.commandsToRead(keys), conn: c, link: c.link.number, keys: keys}, true
		}
	}
	return l, false
}

// dueResults returns the next keys to read.
func (c *Conn) dueResults() (keys []string) {
	if missed := &c.link.missed; len(missed.channels) > 0 && c.now >= missed.retryAt && !c.pinned && !c.congested() {
		for channel := range missed.channels {
			if c.state.subscribed[plainChannels][channel] {
				keys = append(keys, channel)
			}
		}
	}
	slices.Sort(keys)
	return keys[:min(len(keys), maxLookupKeys)]
}

// commandsToRead returns the commands that read some keys with the user and the database of the connection.
func (s *state) commandsToRead(keys []string) (commands [][][]byte) {
	if s.login != nil {
		commands = append(commands, s.login)
	}
	if choice := s.settings["select"]; choice != nil {
		commands = append(commands, choice)
	}
	get := [][]byte{[]byte("MGET")}
	for _, key := range keys {
		get = append(get, []byte(key))
	}
	return append(commands, get)
}

// LookedUp takes the last reply of a lookup, which is zero if its connection has failed.
func (p *Proxy) LookedUp(l Lookup, reply resp.Value) {
	c := l.conn
	if c.link.number != l.link || c.pinned {
		return
	}
	defer c.step()
	missed := &c.link.missed
	mayNotRead := reply.Kind == resp.KindError && bytes.HasPrefix(reply.Str, []byte("NOPERM")) // so it is no caller of Celery
	if len(reply.Elems) != len(l.keys) && !mayNotRead {
		missed.failures++
		if missed.failures >= maxLookupTries {
			c.giveUp(verdict.ClusterDown, "the proxy cannot read the results that this subscriber may have missed")
		}
		return
	}
	for i, key := range l.keys {
		wanted := missed.channels[key] && c.state.subscribed[plainChannels][key]
		if wanted && !mayNotRead && len(reply.Elems[i].Str) > 0 {
			c.send(c.state.message(key, reply.Elems[i].Str))
		}
		delete(missed.channels, key)
	}
	missed.failures, missed.retryAt = 0, 0
}

// message encodes a message for the connection.
func (s *state) message(channel string, payload []byte) []byte {
	head := resp.AppendArray(nil, 3)
	if s.resp3 {
		head = resp.AppendPush(nil, 3)
	}
	return resp.AppendBulk(resp.AppendStrings(head, "message", channel), payload)
}
