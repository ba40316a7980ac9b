package kv

import (
	"strconv"
	"strings"

	"diskv/kv/internal/command"
)

func parseEvents(letters []byte) (e int64, refusal string) {
	for n, letter := range letters {
		switch i := strings.IndexByte(command.EventLetters, letter); {
		case n == maxSettingText || i < 0 && letter != 'A':
			return 0, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
		case i < 0:
			e |= int64(command.UsualEvents)
		default:
			e |= 1 << i
		}
	}
	return e, ""
}

func formatEvents(value int64) string {
	e := Events(value)
	var letters []byte
	if e&command.UsualEvents == command.UsualEvents {
		letters, e = append(letters, 'A'), e&^command.UsualEvents
	}
	for i := range len(command.EventLetters) {
		if e&(1<<i) != 0 {
			letters = append(letters, command.EventLetters[i])
		}
	}
	return string(letters)
}

// notify publishes an event of a key, if the setting has its class.
func (s *Store) notify(db uint8, class Events, event string, key []byte) {
	if s.settings.Events&class == 0 || s.listener == nil {
		return
	}
	add := func(space string, subject, payload []byte) {
		b := append(make([]byte, 0, 24+len(subject)+len(payload)), space...)
		b = append(append(strconv.AppendInt(b, int64(db), 10), "__:"...), subject...)
		s.published.Add(Publication{ToGroup, b[:len(b):len(b)], append(b[len(b):], payload...)})
	}
	if s.settings.Events&command.ByKey != 0 {
		add("__keyspace@", key, []byte(event))
	}
	if s.settings.Events&command.ByEvent != 0 {
		add("__keyevent@", []byte(event), key)
	}
}
