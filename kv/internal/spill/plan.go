package spill

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// goal says what a job does.
type goal struct {
	cleans bool // it empties some files
	spills bool // it moves the values in memory into files
	thaws  bool // it moves all values into memory
}

// move is one value that a job puts elsewhere.
type move struct {
	item  keyspace.Item
	shard *keyspace.Handle // without its data

	isBlock  bool // the item is a block of the list at its key
	position int  // in that list
}

// valueIn returns the item that has the place of the moved one in the present item of its key, or the zero item.
func (m *move) valueIn(present keyspace.Item) keyspace.Item {
	if m.isBlock {
		return present.BlockAt(m.position)
	}
	return present
}

// replacedIn returns the present item of the key, with another item in the place of the moved one.
func (m *move) replacedIn(present, value keyspace.Item) keyspace.Item {
	if m.isBlock {
		return present.WithBlock(m.position, value)
	}
	return value
}

// census is the result of a walk over all keys.
type census struct {
	live        map[uint32]int64 // the bytes with stubs, by file
	unspillable int64            // the bytes of values that are still arriving
}

// takeCensus counts the stubs. With spills it also returns the moves of the values in memory.
func takeCensus(shards iter.Seq[keyspace.Handle], spills bool) (c census, moves []move) {
	c.live = map[uint32]int64{}
	moves = collect(shards, func(it keyspace.Item, h *keyspace.Handle) bool {
		switch {
		case it.Cold():
			ref := it.Stub().Ref()
			c.live[ref.File] += int64(ref.Length)
			return false
		case it == h.Unfinished:
			c.unspillable += it.Spillable().Bytes
			return false
		}
		return spills && it.MaySpill()
	})
	return c, moves
}

// collect returns the moves of some items and blocks. It passes shards without values that may spill.
func collect(shards iter.Seq[keyspace.Handle], wanted func(keyspace.Item, *keyspace.Handle) bool) (moves []move) {
	for present := range shards {
		if present.Data.Spillable == (keyspace.Spillable{}) {
			continue
		}
		present.Data.Read(func(it keyspace.Item) bool {
			if !it.IsSealed() {
				if wanted(it, &present) {
					moves = append(moves, move{item: it, shard: &present})
				}
				return true
			}
			for position, block := range it.Blocks() {
				if wanted(block, &present) {
					moves = append(moves, move{item: block, shard: &present, isBlock: true, position: position})
				}
			}
			return true
		})
		present.Data = nil // the moves must not keep the view alive
	}
	return moves
}

// unused returns the files without a stub.
func (c *census) unused(f *files) []uint32 {
	return slices.DeleteFunc(slices.Clone(f.numbers), func(n uint32) bool { return c.live[n] > 0 })
}

// victims chooses the files to empty: the damaged ones, small ones if there are many, and then the emptiest until little garbage is
// left. all asks for each file. It stops after about effort live bytes, because new values wait for the next job. Only a
// repair exceeds the allowance of the attempt, or its last resort: one file that is at least half garbage, if nothing else frees space.
func (c *census) victims(f *files, all bool, effort int64, a attempt) map[uint32]bool {
	var candidates []uint32
	var total, garbage int64
	chosen := map[uint32]bool{}
	choose := func(n uint32) {
		chosen[n] = true
		effort -= c.live[n]
		a.allowance -= c.live[n]
	}
	for _, n := range f.numbers {
		switch {
		case c.live[n] == 0:
		case f.stuck[n]: // only its unreadable values are left
			chosen[n] = true
		case f.table[n].Damaged() && effort > 0:
			choose(n)
		case f.small >= manySmall && f.isSmall(n) && effort > 0 && c.live[n] <= a.allowance:
			choose(n)
		default:
			candidates = append(candidates, n)
			total += f.payload[n]
			garbage += f.payload[n] - c.live[n]
		}
	}
	slices.SortStableFunc(candidates, func(a, b uint32) int { return cmp.Compare(c.live[a]*f.payload[b], c.live[b]*f.payload[a]) })
	for _, n := range candidates {
		if effort <= 0 || !all && 1000*garbage <= a.tolerance.kept*total {
			break
		}
		if !all && (c.live[n] > a.allowance || c.live[n] == f.payload[n]) {
			continue
		}
		choose(n)
		total -= f.payload[n] - c.live[n]
		garbage -= f.payload[n] - c.live[n]
	}
	if len(chosen) > 0 || len(c.unused(f)) > 0 {
		return chosen
	}
	for _, n := range candidates {
		if c.live[n] <= min(a.lastResort, f.payload[n]/2) {
			choose(n)
			break
		}
	}
	return chosen
}

// movesOutOf returns the moves of all values in some files, in the order of their places.
func movesOutOf(shards iter.Seq[keyspace.Handle], victims map[uint32]bool) []move {
	moves := collect(shards, func(it keyspace.Item, _ *keyspace.Handle) bool { return it.Cold() && victims[it.Stub().Ref().File] })
	slices.SortFunc(moves, func(a, b move) int { return cmp.Compare(addressOf(a.ref()), addressOf(b.ref())) })
	return moves
}

func (m move) ref() cold.Ref { return m.item.Stub().Ref() }
