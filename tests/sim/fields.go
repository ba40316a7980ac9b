package sim

import (
	"strconv"
	"time"
)

// Half of the keys with a time to live are hashes, whose only field has the value and the date.
// The checks of strings apply to them.

const datedField = "f"

// isField reports whether a field stands for the key. The first operation on the key decides.
func (w *world) isField(key string) bool {
	if key[0] != keyVolatile && key[0] != keyTimed {
		return false
	}
	field, known := w.fields[key]
	if !known {
		field = w.allHaveSecondLevel() && (hash([]byte(key))+w.seed)%2 == 0
		if w.fields == nil {
			w.fields = map[string]bool{}
		}
		w.fields[key] = field
	}
	if field {
		w.mark("field with a date")
	}
	return field
}

// fieldArgs is shortArgs for a field.
func (o *operation) fieldArgs() []string {
	set := func(options ...string) []string {
		return append(append([]string{"HSETEX", o.key}, options...), "FIELDS", "1", datedField, o.arg)
	}
	switch o.verb {
	case verbPut:
		return set()
	case verbPutFor:
		return set("PX", strconv.FormatInt(o.ttl.Milliseconds(), 10))
	case verbPutUntil:
		return set("PXAT", strconv.FormatInt(o.date/int64(time.Millisecond), 10))
	case verbLeft:
		return []string{"HPTTL", o.key, "FIELDS", "1", datedField}
	}
	return []string{"HGET", o.key, datedField}
}

// stored returns the reply to a put.
func (o *operation) stored() []byte {
	if o.field {
		return []byte(":1\r\n")
	}
	return []byte("+OK\r\n")
}
