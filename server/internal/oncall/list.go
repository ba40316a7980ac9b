package oncall

import (
	"strings"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
	"diskv/kv"
)

// List describes one list without a scan.
func (w *Watcher) List(id census.ID) (l *top.List, err error) {
	err = w.scanner.store(func(store *kv.Store) { l = describeList(store, id) })
	return l, err
}

func describeList(store *kv.Store, id census.ID) *top.List {
	l := &top.List{DB: id.DB, Key: []byte(id.Name)}
	k := store.DescribeKey(id.DB, l.Key)
	if k.Type != "list" {
		return l
	}
	l.Length = k.Length
	l.Bytes = k.Bytes()
	l.Sealed = k.Sealed
	l.BullMQ = belongsToBullMQ(store, id)
	return l
}

// belongsToBullMQ reports whether a list has a name such as bull:mail:wait, beside the hash bull:mail:meta.
func belongsToBullMQ(store *kv.Store, id census.ID) bool {
	for _, state := range []string{":wait", ":paused", ":active"} {
		if queue, found := strings.CutSuffix(id.Name, state); found {
			return store.DescribeKey(id.DB, []byte(queue+":meta")).Type == "hash"
		}
	}
	return false
}
