package kv

import (
	"bytes"
	"fmt"
	"strconv"

	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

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
func (s *Store) NotifiesKeyspace() bool { return s.setup.Settings.Events != 0 }
