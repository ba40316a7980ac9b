package spill

import (
	"iter"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// A pop that waits for a block holds up all writes. So a member reads the blocks next to the ends of a list before the pops get
// there. It sees only the state before a batch, in which no pop needs a block yet. So each pop names all that are near.

const (
	// nearBytes is the distance from an end within which blocks are near.
	nearBytes = 1 << 20
	// reachedBlocks exceeds the blocks that pops can open between two looks of the leader at a list.
	reachedBlocks = 4096
	// maxNearLists bounds the lists whose near blocks a member remembers.
	maxNearLists = 64
)

// needed yields the values that some declared items stand for. Of a sealed list, those are the missing blocks near its ends.
func (v *Values) needed(declared iter.Seq[keyspace.Item]) iter.Seq[keyspace.Item] {
	return func(yield func(keyspace.Item) bool) {
		for it := range declared {
			values := []keyspace.Item{it}
			if it.IsSealed() {
				values = v.missingBlocks(it)
			}
			for _, value := range values {
				if !yield(value) {
					return
				}
			}
		}
	}
}

// missingBlocks returns the near blocks of a list that are not in memory. All pops of a batch ask about the same item, so it keeps
// the answer until the cache may have changed.
func (v *Values) missingBlocks(it keyspace.Item) []keyspace.Item {
	missing, known := v.nearBlocks[it]
	if known {
		return missing
	}
	missing = v.appendNear(v.appendNear(nil, it, true), it, false)
	if v.nearBlocks == nil || len(v.nearBlocks) == maxNearLists {
		v.nearBlocks = map[keyspace.Item][]keyspace.Item{}
	}
	v.nearBlocks[it] = missing
	return missing
}

// appendNear appends the missing blocks near an end. It also appends the blocks within reach that a cleaning could not read.
// A leader then refuses the pops of the list, before one of them stops every member.
func (v *Values) appendNear(dst []keyspace.Item, it keyspace.Item, tail bool) []keyspace.Item {
	list := it.Sealed()
	distance, passed := list.End(tail).Bytes, 0
	for _, b := range list.All(tail) {
		near := distance < nearBytes
		if !near && (len(v.files.stuck) == 0 || passed >= reachedBlocks) {
			break
		}
		distance += int(b.Ref.Length)
		passed++
		if b.Value != nil || !near && !v.files.stuck[b.Ref.File] {
			continue
		}
		if cached := v.cache.expect(b.Ref); !cached {
			dst = append(dst, keyspace.BlockItem(it.Key(), b))
		}
	}
	return dst
}

// positions remembers where the last searches have found their blocks. A member asks for each of its lost values many times a second,
// and a search looks at all blocks of a list. The zero value is empty.
type positions map[blockName]int

type blockName struct {
	slot uint64
	sum  uint32
}

// maxPositions exceeds the number of lost values that a member remembers.
const maxPositions = 1024

// find returns the block of a sealed list that has a name, or the zero item.
func (p *positions) find(list keyspace.Item, name cold.Name) keyspace.Item {
	key := blockName{name.Slot, name.Sum}
	if position, known := (*p)[key]; known {
		if block := list.BlockAt(position); block.Changed() == name.Slot && block.ValueLen() == int(name.Length) && sumOf(block) == name.Sum {
			return block
		}
	}
	position, found := list.PositionOf(name)
	if !found {
		return keyspace.Item{}
	}
	if *p == nil || len(*p) == maxPositions {
		*p = positions{}
	}
	(*p)[key] = position
	return list.BlockAt(position)
}
