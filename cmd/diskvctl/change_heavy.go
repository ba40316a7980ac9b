package main

import (
	"math"
	"slices"

	"diskv/internal/health"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/kv"
)

// Some data, such as sorted sets and JSON, takes more heap than it counts. Members measure that, and lower the data limit of their
// group. A receiver does so only after the shards have arrived, and may then refuse writes. So a plan expects that shards lower
// the limit of their receiver by the same factor as that of their source. A member measures nothing while its data takes less
// than an eighth of its --max-memory, so the shards of such a source pass for plain ones.

// heapUse describes the data of a group whose values are in memory, in bytes. The zero value stands for any other group.
type heapUse struct {
	used int64
	room int64 // the data limit that the members have measured
	full int64 // the limit that their --max-memory gives to plain data
}

// heapUseOf returns the use of a group. A silent member might explain a low limit by its --max-memory, so all must answer.
func heapUseOf(members []member) heapUse {
	i := slices.IndexFunc(members, func(m member) bool { return m.role() == "leader" })
	if i < 0 {
		return heapUse{}
	}
	leader := health.ReadInfo(members[i].info)
	least := leader.Memory.Own
	for _, m := range members {
		least = min(least, health.ReadInfo(m.info).Memory.Own)
	}
	if least == 0 || leader.Memory.Room == 0 || leader.Values.On {
		return heapUse{}
	}
	return heapUse{used: leader.Memory.Used, room: leader.Memory.Room, full: sizing.Room(least, release.Current)}
}

// weight returns the factor by which the data has lowered the limit. It is at least 1.
func (h heapUse) weight() float64 {
	if h.room == 0 {
		return 1
	}
	return max(float64(h.full)/float64(h.room), 1)
}

// lacking returns the bytes by which the data limit must rise for an arrival that is heavier than the present data, or 0.
func (h heapUse) lacking(a *arrival) int64 {
	weighed := int64(math.Round(a.weighed / h.weight()))
	if h.room == 0 || weighed <= a.Whole {
		return 0
	}
	return max(kv.LimitForShards(h.used+weighed)-h.room, 0)
}
