package aof

import (
	"fmt"
	"maps"
	"slices"

	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/shard"
)

// When slots move atomically, the file of a cluster's node names no keys: one command drops whole slots. An
// import that ignored it would revive old values and deleted keys.

// droppedSlots returns the first and last slot of each range that a command drops, in turn. It
// returns false for any other command, and for a malformed one.
func droppedSlots(args [][]byte) (bounds []shard.ID, drops bool) {
	if last := args[len(args)-1]; is(last, "SYNC") || is(last, "ASYNC") {
		args = args[:len(args)-1]
	}
	switch {
	case len(args) > 3 && is(args[0], "TRIMSLOTS") && is(args[1], "RANGES"):
		return parseRanges(args[3:])
	case len(args) > 1 && is(args[0], "SFLUSH"):
		return parseRanges(args[1:])
	case len(args) == 3 && is(args[0], "CLUSTER") && is(args[1], "FLUSHSLOT"):
		return parseRanges([][]byte{args[2], args[2]})
	}
	return nil, false
}

func parseRanges(words [][]byte) (bounds []shard.ID, ok bool) {
	for _, word := range words {
		n, ok := resp.ParseInt(word)
		if !ok || n < 0 || n >= shard.Count {
			return nil, false
		}
		bounds = append(bounds, shard.ID(n))
	}
	return bounds, len(bounds)%2 == 0
}

// isSlotSync recognizes the steps by which a Valkey receives slots.
func isSlotSync(args [][]byte) bool {
	return len(args) > 2 && is(args[0], "CLUSTER") && is(args[1], "SYNCSLOTS")
}

// arrivals has a command for each unfinished move to this node, by the name of the move. It drops
// the keys so far, which still belong to another node.
type arrivals map[string][][]byte

// step follows a command for which isSlotSync holds. It returns the command to execute instead, or nil.
func (a arrivals) step(args [][]byte) [][]byte {
	after := func(word string) [][]byte {
		if i := slices.IndexFunc(args, func(arg []byte) bool { return is(arg, word) }); i >= 0 && i+1 < len(args) {
			return args[i+1:]
		}
		return [][]byte{nil}
	}
	name := string(after("NAME")[0])
	switch drop := a[name]; {
	case is(args[2], "ESTABLISH"):
		a[name] = [][]byte{[]byte("SFLUSH")}
		for _, word := range after("SLOTSRANGE") {
			if _, ok := resp.ParseInt(word); !ok {
				break
			}
			a[name] = append(a[name], slices.Clone(word))
		}
	case is(args[2], "FINISH"):
		delete(a, name)
		if !is(after("STATE")[0], "SUCCESS") {
			return drop
		}
	}
	return nil
}

// dropArrivals leaves out the slots that were still arriving at the end of the history.
func (r *replay) dropArrivals() error {
	for _, name := range slices.Sorted(maps.Keys(r.arrivals)) {
		drop := r.arrivals[name]
		text := fmt.Sprintf("the ranges of slots %.200s were still arriving: only the files of their old node have these keys", drop[1:])
		if err := r.Note(ingest.Note{Text: text}); err != nil {
			return err
		}
		if err := r.route(0, drop); err != nil {
			return err
		}
	}
	return nil
}
