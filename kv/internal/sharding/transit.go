package sharding

import (
	"iter"

	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Transit describes a shard that a group has frozen or awaits. Nobody serves it, but the plan of the next change needs its size.
type Transit struct {
	Shard shard.ID
	From  shard.GroupID // the source of an awaited shard; 0: the shard is frozen here
	Size  Size          // of the part that this group has

	// Estimates for a frozen shard, like those of [State.Elements] and [State.Expiring].
	Keys, Entries, Expiring int64
}

// InTransit yields the frozen shards that have keys, and all awaited shards. It looks at one key for each bytesPerSample.
func (s *State) InTransit(bytesPerSample int64) iter.Seq[Transit] {
	return func(yield func(Transit) bool) {
		for _, o := range s.outgoing {
			for _, l := range o.shards {
				if l.data != nil && !yield(l.describe(bytesPerSample)) {
					return
				}
			}
		}
		for i := range s.incoming {
			for id := range s.incoming[i].awaited.all {
				if !yield(s.incoming[i].describe(id)) {
					return
				}
			}
		}
	}
}

// describe takes the deadlines from the first keys, because a frozen shard has no index of them.
func (l leavingShard) describe(bytesPerSample int64) Transit {
	sample := l.bytes/bytesPerSample + 1
	t := Transit{Shard: l.id}
	t.Keys, t.Entries = elementsOf(l.data, int(sample))
	var seen, seenBytes, deadlines, expiringBytes int64
	l.data.Items.Ascend(func(it keyspace.Item) bool {
		seen++
		seenBytes += it.Size()
		if it.Expiry() != 0 {
			deadlines++
			expiringBytes += it.Size()
		}
		return seen < sample
	})
	t.Size = sizeWith(l.data, t.Keys*deadlines/max(seen, 1))
	t.Expiring = int64(float64(expiringBytes) / float64(max(seenBytes, 1)) * float64(t.Size.Whole))
	return t
}

func (in *incoming) describe(id shard.ID) Transit {
	t := Transit{Shard: id, From: in.from}
	if id == in.shard {
		t.Size = sizeOf(in.partial)
	}
	return t
}

// PartialBytes returns the size of the received parts of the shards that arrive now.
func (s *State) PartialBytes() (bytes int64) {
	for i := range s.incoming {
		bytes += sizeOf(s.incoming[i].partial).Whole
	}
	return bytes
}
