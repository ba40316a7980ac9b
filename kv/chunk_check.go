package kv

import (
	"bytes"
	"errors"
	"fmt"

	"diskv/internal/data/datatype"
	"diskv/internal/data/seq"
	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

var errPartDiffers = errors.New("a part has another type or form than the one before")

// chunkChecker checks the layout of the collections in the chunks of one stream. It cannot check a collection
// whose earlier parts it has not seen.
type chunkChecker struct {
	key        []byte // of unfinished
	unfinished Collection

	level release.Level // of the receiver
}

// CheckChunk checks the collections in a chunk, with the parts that the store has installed. So it skips the rest of
// a collection unless the chunk is the next one of its stream.
func (s *Store) CheckChunk(chunk []byte) error {
	head, entries, err := sharding.ReadChunk(chunk)
	if err != nil {
		return err
	}
	_, err = checkerAfter(s.shards.Partial(&head), release.Current).entries(entries)
	return err
}

// checkerAfter returns a checker that has seen the received parts of an unfinished shard, which may be nil.
func checkerAfter(partial *keyspace.ShardData, l release.Level) *chunkChecker {
	c := &chunkChecker{level: l}
	if partial != nil {
		if it, ok := partial.Items.Max(); ok && it.Kind() != TypeString {
			c.key, c.unfinished = it.Key(), Collection{Kind: it.Kind(), Entries: it.Entries()}
		}
	}
	return c
}

// entries checks the entries of a chunk, and returns the work for that.
func (c *chunkChecker) entries(entries []byte) (cost int64, err error) {
	err = sharding.EachPart(entries, func(p *image.Part) error {
		if len(p.Entries) == 0 {
			return nil
		}
		cost += work.Seek * int64(len(p.Entries))
		if err := c.part(p); err != nil {
			return quoted.Errorf("%v %.200q: %w", p.Type, p.Key, err)
		}
		return nil
	})
	return cost, err
}

// part checks the next part of a collection.
func (c *chunkChecker) part(p *image.Part) error {
	v, continues := c.unfinished, p.First == c.unfinished.Entries.Len() && bytes.Equal(p.Key, c.key)
	c.key, c.unfinished = nil, Collection{}
	switch {
	case p.First == 0:
		v = Collection{Kind: p.Type, Entries: seq.Seq{Form: p.Form}}
	case !continues:
		return nil
	case p.Type != v.Kind || p.Form != v.Entries.Form:
		return errPartDiffers
	}
	if needed := datatype.Rows[p.Type].Level; needed > c.level {
		return fmt.Errorf("the type needs feature level %v", needed)
	}
	v.Entries = v.Entries.Splice(p.First, p.First, p.Entries...)
	if err := types.Of(v.Kind).Check(value.Part{Entries: &v.Entries, First: p.First, Last: p.Next == 0, Level: c.level}); err != nil || p.Next == 0 {
		return err
	}
	c.key, c.unfinished = bytes.Clone(p.Key), v
	return nil
}
