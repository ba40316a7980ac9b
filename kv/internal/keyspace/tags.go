package keyspace

import (
	"bytes"
	"slices"

	"diskv/internal/data/btreenode"

	"github.com/zeebo/xxh3"
)

// tags has one byte of a hash for each key of a shard, in the order of the keys.
//
// A node holds only pointers to its items, so each step of a binary search is a cache miss. The tags of a node fit
// into a few cache lines, and name the one or two items that can have a key. They are no part of the state, and no
// result depends on them.
//
// Invariant: a shard has a tag for each key, or none. It has none if its tree may have more than one node.
type tags []byte

const (
	// maxTagged is the most keys with which a tree is certain to be one node, also after a replacement.
	maxTagged = 2*itemDegree - 2
	// retagAt is the number of keys at which a shrinking shard gets its tags back. The gap to maxTagged makes that rare.
	retagAt = maxTagged * 3 / 4
	// minCompared is the number of keys from which a look-up by tags is faster than the comparison with each key.
	minCompared = 2
	// maxCandidates bounds the comparisons before a binary search takes over. A client can choose keys with equal tags.
	maxCandidates = 4
)

func tagOf(key []byte) byte { return byte(xxh3.Hash(key)) }

// next returns the first index with a tag, from an index on, or -1.
func (t tags) next(tag byte, from int) int {
	i := bytes.IndexByte(t[from:], tag)
	if i < 0 {
		return -1
	}
	return from + i
}

// locate is [ShardData.find] without the place for an insertion: node and index are valid only for an existing key.
func (d *ShardData) locate(key []byte) (n *node, index int, found bool) {
	if len(d.tags) < minCompared {
		return d.find(key)
	}
	n, index = d.tree().Root, -1
	items, tag := n.Items, tagOf(key)
	for range maxCandidates {
		index = d.tags.next(tag, index+1)
		if index < 0 {
			return nil, 0, false
		}
		if bytes.Equal(key, items[index].Key()) {
			return n, index, true
		}
	}
	return d.find(key)
}

// insertTag adds the tag of a key that the tree is about to get, at an index of its node.
func (d *ShardData) insertTag(index int, key []byte) {
	if keys := d.Items.Len(); keys == len(d.tags) && keys < maxTagged {
		d.tags = slices.Insert(d.tags, index, tagOf(key))
	} else {
		d.tags = nil
	}
}

// deleteItem removes the item with the key of probe from Items, and returns it.
func (d *ShardData) deleteItem(probe Item) (old Item, existed bool) {
	if len(d.tags) == 0 && d.Items.Len() == retagAt {
		for _, it := range d.tree().Root.Items {
			d.tags = append(d.tags, tagOf(it.Key()))
		}
	}
	if len(d.tags) == 0 {
		return d.Items.Delete(probe)
	}
	n, index, found := d.locate(probe.Key())
	if !found {
		return Item{}, false
	}
	old = n.Items[index]
	d.tags = slices.Delete(d.tags, index, index+1)
	done := btreenode.DeleteFromOnlyNode(d.tree(), index)
	if !done {
		d.Items.Delete(probe)
	}
	return old, true
}

// searchTags ends the open searches that tags can settle, and returns the others. Each loop takes one
// cache miss for all searches.
func (f *Finder) searchTags(places []Place, open []int32) []int32 {
	tagged, left, sum := f.tagged[:0], open[:0], 0
	for _, i := range open {
		if t := places[i].Shard.tags; len(t) > 0 {
			sum += int(t[0]) + int(t[len(t)/2]) + int(t[len(t)-1])
			tagged = append(tagged, i)
		} else {
			left = append(left, i)
		}
	}
	f.tagged = tagged
	for _, i := range tagged {
		s := &f.searches[i]
		s.tag, s.middle = tagOf(s.key), -1
	}
	for range maxCandidates {
		tagged, left = f.nextCandidates(places, tagged, left)
		for _, i := range tagged {
			s := &f.searches[i]
			sum += int(s.items[s.middle].Kind())
		}
		tagged = f.compareCandidates(places, tagged)
	}
	f.sum += sum
	return append(left, tagged...)
}

// nextCandidates moves each search to the next item with its tag. A search without one ends, or joins the binary ones.
func (f *Finder) nextCandidates(places []Place, tagged, binary []int32) (stillTagged, allBinary []int32) {
	stillTagged = tagged[:0]
	for _, i := range tagged {
		s, p := &f.searches[i], &places[i]
		s.middle = p.Shard.tags.next(s.tag, s.middle+1)
		switch {
		case s.middle >= 0:
			stillTagged = append(stillTagged, i)
		case f.OnlyReads:
			p.byTags = true
		default:
			binary = append(binary, i)
		}
	}
	return stillTagged, binary
}

// compareCandidates ends the searches that have reached their key, and returns the others.
func (f *Finder) compareCandidates(places []Place, tagged []int32) []int32 {
	left := tagged[:0]
	for _, i := range tagged {
		s := &f.searches[i]
		if it := s.items[s.middle]; bytes.Equal(s.key, it.Key()) {
			places[i].Below, places[i].Found = it, true
		} else {
			left = append(left, i)
		}
	}
	return left
}
