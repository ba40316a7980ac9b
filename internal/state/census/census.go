// Package census sums up the keys of a store for an operator: which prefixes fill the memory, and which queues are the longest.
//
// A [Census] takes each key once, and keeps a bounded summary. Nothing here is part of the state.
package census

import (
	"cmp"
	"slices"
	"strings"
)

// Key describes a key without reading a value from the disk.
type Key struct {
	DB      int
	Name    []byte // may alias the store
	Type    string // as in TYPE; empty: the key does not exist
	Memory  int64  // bytes
	Disk    int64  // bytes of a value on disk, or of the middle of a list
	Sealed  int64  // bytes in the blocks of a list, whether or not they have reached the disk
	Expires bool
	Changed uint64 // the slot of its last change

	Queue   bool // it is a list, a sorted set or a stream
	Counted bool // it is a queue with a known length; one that is wholly on disk has none
	Length  int64
	// Backlog is the length, or for a stream with consumer groups the largest lag of a group.
	Backlog int64
}

// Bytes returns the size, wherever the value is.
func (k *Key) Bytes() int64 { return k.Memory + k.Disk }

// Recall gives a queue on disk the length that it had in memory, if it has not changed since.
func (k *Key) Recall(earlier *Key) {
	if k.Queue && !k.Counted && earlier.Counted && earlier.Changed == k.Changed {
		k.Counted = true
		k.Length = earlier.Length
		k.Backlog = earlier.Backlog
	}
}

// ID names a key.
type ID struct {
	DB   int
	Name string
}

// Compare orders IDs by database and name.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.DB, other.DB), strings.Compare(id.Name, other.Name))
}

// The numbers of queues that a census keeps. One that is wholly on disk has no known length, so bytes on disk compete too.
const (
	LongestQueues = 20
	coldQueues    = 5
	busyQueues    = 10 // the most recently changed ones, which may be short but grow
)

// Census is the summary of some keys. The zero value has none.
type Census struct {
	Keys int64

	prefixes  prefixes
	queues    map[string]*ranking // by type, so that leaderboards crowd out no list
	coldQueue ranking
	busyQueue ranking
	plainList ranking
}

// Add counts a key, and keeps none of its bytes.
func (c *Census) Add(k *Key) {
	c.Keys++
	c.prefixes.add(k)
	if !k.Queue {
		return
	}
	if k.Disk > 0 {
		c.coldQueue.add(k, k.Disk, coldQueues)
	}
	if k.Disk > 0 && !k.Counted {
		return
	}
	c.rankingOf(k.Type).add(k, k.Backlog, LongestQueues)
	c.busyQueue.add(k, int64(k.Changed), busyQueues)
	if k.Type == "list" {
		c.plainList.add(k, k.Bytes()-k.Sealed, 1)
	}
}

// LargestList returns the list with the most bytes outside of blocks, or nil.
func (c *Census) LargestList() *ID {
	if len(c.plainList) == 0 {
		return nil
	}
	return new(c.plainList[0].id)
}

func (c *Census) rankingOf(kind string) *ranking {
	if c.queues == nil {
		c.queues = make(map[string]*ranking)
	}
	if c.queues[kind] == nil {
		c.queues[kind] = new(ranking)
	}
	return c.queues[kind]
}

// Prefixes returns the largest prefixes first. The last one of a database may be [Other].
func (c *Census) Prefixes() []Prefix { return c.prefixes.largest() }

// Queues returns the longest queues of each type, the busiest ones, the largest ones on disk, and the largest list.
func (c *Census) Queues() []ID {
	all := c.busyQueue.appendIDs(c.coldQueue.appendIDs(nil))
	all = c.plainList.appendIDs(all)
	for _, r := range c.queues {
		all = r.appendIDs(all)
	}
	slices.SortFunc(all, ID.Compare)
	return slices.Compact(all)
}

// ranking holds the keys with the highest scores, the highest first.
type ranking []ranked

type ranked struct {
	id    ID
	score int64
}

func (r *ranking) add(k *Key, score int64, most int) {
	at := len(*r)
	for at > 0 && (*r)[at-1].score < score {
		at--
	}
	if at == most {
		return
	}
	*r = slices.Insert(*r, at, ranked{ID{k.DB, string(k.Name)}, score})
	*r = (*r)[:min(len(*r), most)]
}

func (r *ranking) appendIDs(dst []ID) []ID {
	for _, e := range *r {
		dst = append(dst, e.id)
	}
	return dst
}
