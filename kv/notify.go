package kv

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

var eventSyntax = Syntax{eventParser(command.EventLetters, "Ag$lshzxeKEtmdnocaSTIV"), formatEvents}

// eventParser returns the parser for A and the first of [command.EventLetters]. Its refusal lists them in Redis' order.
func eventParser(known, listed string) func([]byte) (int64, string) {
	return func(letters []byte) (int64, string) {
		var e Events
		for n, letter := range letters {
			switch i := strings.IndexByte(known, letter); {
			case n == maxSettingText || i < 0 && letter != 'A':
				return 0, "Invalid event class character. Use '" + listed + "'."
			case i < 0:
				e |= command.UsualEvents
			default:
				e |= 1 << i
			}
		}
		if e&command.UsualEvents == command.UsualEvents {
			e &^= command.ArrayEvents // A includes it
		}
		return int64(e), ""
	}
}

func formatEvents(value int64) string {
	e := Events(value)
	var letters []byte
	if e&command.UsualEvents == command.UsualEvents {
		letters, e = append(letters, 'A'), e&^command.UsualEvents
	}
	for _, letter := range []byte("g$lshzxetdanocKEmSTIV") {
		if e&(1<<strings.IndexByte(command.EventLetters, letter)) != 0 {
			letters = append(letters, letter)
		}
	}
	return string(letters)
}

// notify publishes an event of a key, if the setting notify-keyspace-events wants its class.
func (p *publisher) notify(wanted Events, db uint8, class Events, event string, key []byte) {
	if wanted&class == 0 || p.listener == nil {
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

// notifyFields publishes an event of the fields of a hash, on the channels of Redis 8.8.
func (p *publisher) notifyFields(wanted Events, db uint8, event string, key []byte, fields [][]byte) {
	if p.listener == nil {
		return
	}
	var list []byte
	for _, name := range fields {
		list = fmt.Appendf(list, ",%d:%s", len(name), name)
	}
	list = list[1:]
	add := func(kind Events, space, subject, payload string) {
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

// NotifiesKeyspace reports whether notify-keyspace-events selects any event.
func (s *Store) NotifiesKeyspace() bool { return s.setup.settings.Events != 0 }
