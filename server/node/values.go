package node

import (
	"diskv/datadir"
	"diskv/internal/state/cold"
	"diskv/internal/state/sizing"
	"diskv/replica"
)

// With values-on-disk the data has three sizes: the whole, the part that counts toward the data limit, and the part that
// is in this process. Without the setting they are equal.

// activeValues returns nil unless the replica has the setting, or value files.
func activeValues(r *replica.Replica) cold.Machine {
	if store, ok := r.Machine().(datadir.Store); ok && store.Values().Active() {
		return store.Values()
	}
	return nil
}

// ResidentBytes returns the part of the state's size that counts toward the data limit of the members.
func ResidentBytes(r *replica.Replica) int64 {
	if v := activeValues(r); v != nil {
		return r.Machine().Memory() - v.Spared()
	}
	return r.Machine().Memory()
}

// HeapBytes returns the part of the state's size that is in this process.
func HeapBytes(r *replica.Replica) int64 {
	if v := activeValues(r); v != nil {
		return v.Stats().HeapBytes
	}
	return r.Machine().Memory()
}

// heldBytes returns the size of the replies that the state holds for proxies, beside the data.
func heldBytes(r *replica.Replica) (bytes int64) {
	if store, ok := r.Machine().(datadir.Store); ok {
		bytes, _ = store.HeldReplies()
	}
	return bytes
}

// CapacityOf returns the size at which data of the present kind fills some room.
func CapacityOf(r *replica.Replica, room int64) int64 {
	return sizing.Capacity(room, r.Machine().Memory(), ResidentBytes(r))
}

// ValuesOnDisk returns the setting.
func ValuesOnDisk(r *replica.Replica) bool {
	v := activeValues(r)
	return v != nil && v.Stats().On
}

// gainsFromDisk reports whether values-on-disk would give a full group room for much more data.
func gainsFromDisk(r *replica.Replica) bool {
	store, ok := r.Machine().(datadir.Store)
	if !ok {
		return false
	}
	room, configured := r.MemoryBounds()
	s := store.Values().Stats()
	return !s.On && (configured == 0 || configured > room) && sizing.GainsFromDisk(store.Memory(), s.Sparable)
}
