package list

import (
	"diskv/kv/internal/draft"
	"diskv/kv/internal/value"
)

var _ value.Merger = Type{}

// Length implements [value.Merger].
func (Type) Length(v *draft.Collection) int { return v.Len() }

// Merge implements [value.Merger]. All elements arrive at once, so consumers take them in their order.
func (Type) Merge(to, from *draft.Collection, left bool) (rest int) {
	at, event := to.Len(), "rpush"
	if left {
		at, event = 0, "lpush"
	}
	to.Adopt(at, from, 0, from.Len())
	to.Save(event)
	return 0
}
