package command

import "diskv/kv/internal/keyspace"

// Exists is [Call.Alive] for an item. A hash whose fields have all expired does not exist either,
// although it is not removed yet.
func (c *Call) Exists(it keyspace.Item) bool {
	return c.Alive(it.Expiry()) && (!it.HasDates() || c.hasFields(it))
}

// hasFields reads the entries only if a field has expired. No command edits such a hash in place,
// so the item may be one that the command has just replaced.
func (c *Call) hasFields(it keyspace.Item) bool {
	if c.Alive(it.FirstDate()) {
		return true
	}
	h := it.Dates()
	n, latest := h.Expired(c.Now)
	c.Alive(latest) // marks the answer as open if log time is before that date
	return n < h.Fields
}

// Listed is [Call.Exists] for a command that may leave out a key which expires meanwhile. It never
// marks the answer as open.
func (c *Call) Listed(it keyspace.Item) bool {
	mustRetry := c.MustRetry
	exists := c.Exists(it)
	c.MustRetry = mustRetry
	return exists
}

// FieldEvents are the classes of the event for fields that time has removed. Redis counts it among
// the events of hashes, and Valkey among the expiries.
const FieldEvents = ExpiredEvents | hashEvents

// notifyGone reports the end of an item that had expired before the command removed or replaced it.
func (c *Call) notifyGone(old keyspace.Item) {
	if !c.Alive(old.Expiry()) {
		c.Notify(ExpiredEvents, "expired", old.Key())
		return
	}
	c.Space.Journal.ExpiredFields += old.Dates().Fields
	c.Notify(FieldEvents, "hexpired", old.Key())
	if c.Settings.Events.NameFields() {
		h := old.Dates()
		c.NotifyExpiredFields(old.Key(), h.Earliest(h.Fields))
	}
	c.Notify(GenericEvents, "del", old.Key())
}
