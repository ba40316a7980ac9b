package kv

import (
	"strconv"
	"strings"
)

// Events is the setting notify-keyspace-events. Its bits have the order of eventLetters.
type Events int64

const eventLetters = "g$lshzxetdnKEm"

const (
	genericEvents Events = 1 << 0
	stringEvents  Events = 1 << 1
	expiredEvents Events = 1 << 6
	evictedEvents Events = 1 << 7
	usualEvents   Events = 1<<10 - 1 // the letter A
	newEvents     Events = 1 << 10
	byKey         Events = 1 << 11
	byEvent       Events = 1 << 12
	missEvents    Events = 1 << 13
)

func parseEvents(letters []byte) (e int64, refusal string) {
	for n, letter := range letters {
		switch i := strings.IndexByte(eventLetters, letter); {
		case n == maxSettingText || i < 0 && letter != 'A':
			return 0, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
		case i < 0:
			e |= int64(usualEvents)
		default:
			e |= 1 << i
		}
	}
	return e, ""
}

func formatEvents(value int64) string {
	e := Events(value)
	var letters []byte
	if e&usualEvents == usualEvents {
		letters, e = append(letters, 'A'), e&^usualEvents
	}
	for i := range len(eventLetters) {
		if e&(1<<i) != 0 {
			letters = append(letters, eventLetters[i])
		}
	}
	return string(letters)
}

// notify publishes an event of a command, if the setting has its class. The work does not
// depend on the listener, which only some members have.
func (c *call) notify(class Events, event string, key []byte) { c.notifyIn(c.db, class, event, key) }

// notifyIn is notify for a key of any database.
func (c *call) notifyIn(db *database, class Events, event string, key []byte) {
	if c.s.events&class != 0 && c.spend(2*(workPublish+len(key))) {
		c.s.notify(db, class, event, key)
	}
}

// notify publishes an event of a key, if the setting has its class.
func (s *Store) notify(db *database, class Events, event string, key []byte) {
	if s.events&class == 0 || s.listener == nil {
		return
	}
	add := func(space string, subject, payload []byte) {
		b := append(make([]byte, 0, 24+len(subject)+len(payload)), space...)
		b = append(append(strconv.AppendInt(b, int64(db.number), 10), "__:"...), subject...)
		s.published = append(s.published, Publication{ToGroup, b[:len(b):len(b)], append(b[len(b):], payload...)})
	}
	if s.events&byKey != 0 {
		add("__keyspace@", key, []byte(event))
	}
	if s.events&byEvent != 0 {
		add("__keyevent@", []byte(event), key)
	}
}

// notifyPut publishes the events that precede a command's own one, after it has stored a
// key. The key may be new, or may replace an expired one that was not removed yet.
func (c *call) notifyPut(key []byte) {
	last := &c.s.journal[len(c.s.journal)-1]
	if last.existed && c.alive(last.before.expiry()) {
		return
	}
	if last.existed {
		c.notify(expiredEvents, "expired", key)
	}
	c.notify(newEvents, "new", key)
}
