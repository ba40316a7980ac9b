package undo

import (
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/internal/history"
)

// A worker may take a batch with a transaction that reads elements and then removes them, such as LRANGE and DEL. Its client has
// got them, as from a pop. A transaction that reads other elements than it removes may be a loss.

// batchFinder finds the batches of one write.
type batchFinder struct {
	visit *visit
	byKey map[string][][][]byte // its commands, by their first argument; nil until a change needs them
}

func (f *batchFinder) commandsOn(key []byte) [][][]byte {
	if f.byKey == nil {
		f.byKey = map[string][][][]byte{}
		for _, args := range f.visit.commands() {
			if len(args) > 1 {
				f.byKey[string(args[1])] = append(f.byKey[string(args[1])], args)
			}
		}
	}
	return f.byKey[string(key)]
}

// isBatch reports whether a transaction has read the elements that it has removed from a key.
func (f *batchFinder) isBatch(c *history.Change) bool {
	if !c.Discarded || c.Flushed || !c.Before.Exists() || !isQueueType(c.Before.Type()) {
		return false
	}
	var removal []string // of the range that the previous command has read
	for _, args := range f.commandsOn(c.Key) {
		words := []string{strings.ToUpper(string(args[0]))}
		for _, arg := range args[2:min(len(args), 6)] { // enough for a range and its options
			words = append(words, strings.ToUpper(string(arg)))
		}
		words = slices.DeleteFunc(words, func(word string) bool { return word == "WITHSCORES" })
		if readsAll(words) && !c.After.Exists() || slices.Equal(words, removal) {
			return true
		}
		removal = removalOf(words)
	}
	return false
}

// readsAll reports whether a command, without its key, returns a whole collection.
func readsAll(words []string) bool {
	return slices.Contains([]string{"LRANGE 0 -1", "ZRANGE 0 -1", "SMEMBERS"}, strings.Join(words, " "))
}

// removalOf returns the command that removes exactly the range which another one reads, or nil. Both lack their key.
func removalOf(read []string) []string {
	if len(read) != 3 {
		return nil
	}
	name, from, to := read[0], read[1], read[2]
	first, _ := strconv.Atoi(from)
	last, _ := strconv.Atoi(to)
	switch {
	case name == "ZRANGE":
		return []string{"ZREMRANGEBYRANK", from, to}
	case name == "ZRANGEBYSCORE":
		return []string{"ZREMRANGEBYSCORE", from, to}
	case name == "LRANGE" && first == 0:
		return []string{"LTRIM", strconv.Itoa(last + 1), "-1"}
	case name == "LRANGE" && last == -1:
		return []string{"LTRIM", "0", strconv.Itoa(first - 1)}
	}
	return nil
}
