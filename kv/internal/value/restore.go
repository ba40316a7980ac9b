package value

import (
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// ErrBadPayload is the reply of RESTORE to a payload that describes no value.
const ErrBadPayload = "ERR Bad data format"

// InParts is a [Type] whose large payloads [rdb.DecodeInParts] divides, so that memory never holds all
// elements a second time. Those are the collections of Redis itself. The value of a module stays whole.
type InParts interface {
	Builder(c *command.Call, key []byte) Builder
}

// Builder makes a collection from the parts of a payload.
type Builder interface {
	// Add takes the next part. It returns an error reply if it refuses that, or if the command must stop.
	Add(part rdb.Value) (refusal string)
	// Finish follows the Add of the last part. It returns false for an impossible value, such as one
	// whose parts repeat a member.
	Finish(last rdb.Value) (draft.Collection, bool)
}

// Build gives a builder its last part, and returns the results of [Type.Restore].
func Build(b Builder, last rdb.Value, expiry int64) (keyspace.Item, string) {
	if refusal := b.Add(last); refusal != "" {
		return keyspace.Item{}, refusal
	}
	v, ok := b.Finish(last)
	return restored(&v, ok, expiry)
}

// AddStrings is [Builder.Add] for a builder that takes one string after the other, by its index.
func AddStrings(c *command.Call, part rdb.Value, add func(i int)) (refusal string) {
	for i, s := range part.Strings {
		if len(s) > c.MaxValue {
			return command.ErrValueTooLarge
		}
		add(i)
	}
	if !c.Going() {
		return ErrBadPayload
	}
	return ""
}

// RestoreWhole is [Type.Restore] for a collection. It pays for the strings of the payload, and then lets
// fill build an empty draft. fill returns false for an impossible value.
func RestoreWhole(v draft.Collection, payload rdb.Value, expiry int64, fill func(*draft.Collection) bool) (keyspace.Item, string) {
	if refusal := PayStrings(v.C, v.Key, payload); refusal != "" {
		return keyspace.Item{}, refusal
	}
	ok := fill(&v)
	return restored(&v, ok, expiry)
}

// PayStrings spends the work for a key and the strings of its payload. It returns an error reply, or "".
func PayStrings(c *command.Call, key []byte, payload rdb.Value) (refusal string) {
	for _, s := range payload.Strings {
		if len(s) > c.MaxValue {
			return command.ErrValueTooLarge
		}
		if !c.Spend(work.Step + len(s)) {
			return work.ErrBudget
		}
	}
	if payload.Module != nil {
		for _, item := range payload.Module.Items {
			if !c.Spend(work.Step + len(item.Text)) {
				return work.ErrBudget
			}
		}
	}
	if !c.Spend(work.Key + len(key)) {
		return work.ErrBudget
	}
	return ""
}

// restored refuses a draft without entries too, because no key holds one.
func restored(v *draft.Collection, ok bool, expiry int64) (keyspace.Item, string) {
	if !ok || !v.C.Going() || v.Len() == 0 {
		return keyspace.Item{}, ErrBadPayload
	}
	return keyspace.NewCollection(v.Kind, v.Key, v.Entries, expiry), ""
}
