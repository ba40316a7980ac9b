package command

import (
	"diskv/internal/data/datatype"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Events is the setting notify-keyspace-events. Its bits have the order of EventLetters.
type Events int64

// EventLetters name the bits of [Events] in the setting.
const EventLetters = "g$lshzxetdnKEmaocSTIV"

// Redis7Letters is the number of the letters that precede those of Redis 8.
const Redis7Letters = 14

// The classes of events, and the kinds of channels.
const (
	GenericEvents       Events = 1 << iota // g
	StringEvents                           // $
	_                                      // l
	_                                      // s
	hashEvents                             // h
	_                                      // z
	ExpiredEvents                          // x
	EvictedEvents                          // e
	_                                      // t
	_                                      // d, of modules
	newEvents                              // n
	ByKey                                  // K
	ByEvent                                // E
	missEvents                             // m
	ArrayEvents                            // a, of a type that diskv lacks
	overwrittenEvents                      // o
	typeChangedEvents                      // c
	FieldsByKey                            // S
	FieldsByEvent                          // T
	ByField                                // I
	FieldsByEventAndKey                    // V

	UsualEvents = newEvents - 1 // A
)

// PublicationBytes is the working memory of a publication besides its channel and payload. The
// number belongs to the log format.
const PublicationBytes = 112

// Notify publishes an event of a command, if the setting has its class. The work does not
// depend on the listener, which only some members have.
func (c *Call) Notify(class Events, event string, key []byte) {
	if c.Settings.Events != 0 {
		c.NotifyIn(c.DB, class, event, key)
	}
}

// NotifiesMisses reports whether the read of an absent key publishes an event.
func (c *Call) NotifiesMisses() bool { return c.Settings.Events&missEvents != 0 }

// NotifyIn is Notify for a key of any database.
func (c *Call) NotifyIn(db *keyspace.Database, class Events, event string, key []byte) {
	if c.Settings.Events&class != 0 && c.Spend(2*(work.Publish+len(key))) && c.Budget.Keep(2*(PublicationBytes+len(key))) {
		c.Env.Notify(db.Number, class, event, key)
	}
}

// notifyPut publishes the events that precede a command's own one, after it has stored a
// key. The key may be new, or may replace an expired one that was not removed yet.
func (c *Call) notifyPut(key []byte, old keyspace.Item, existed bool) {
	if existed && c.Exists(old) {
		return
	}
	if existed {
		c.notifyGone(old)
	}
	c.Notify(newEvents, "new", key)
}

// notifyRecreated publishes "new" for an existing key that is about to get the value of another one. Redis deletes
// such a key first.
func (c *Call) notifyRecreated(key []byte) {
	if c.Settings.Events&newEvents == 0 || !c.Has(release.NewOnReplacement) || !c.Spend(c.Budget.Find(key)) {
		return
	}
	if old, found := c.DB.Get(c.ShardOf(key), key); found && c.Exists(old) {
		c.Notify(newEvents, "new", key)
	}
}

// EventsOf returns the class of the events of a type.
func EventsOf(t keyspace.Type) Events { return eventsByLetter[datatype.Rows[t].Events] }

var eventsByLetter = func() (classes [256]Events) {
	for i, letter := range []byte(EventLetters) {
		classes[letter] = 1 << i
	}
	return classes
}()
