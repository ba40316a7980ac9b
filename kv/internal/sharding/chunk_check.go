package sharding

import (
	"bytes"
	"errors"
	"fmt"

	"diskv/internal/data/datatype"
	"diskv/internal/data/seq"
	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// ErrPartDiffers means that the parts of a collection do not belong together.
var ErrPartDiffers = errors.New("a part has another type or form than the one before")

// chunkChecker checks the layout of the collections in a chunk. It cannot check a collection whose earlier parts it has not seen.
type chunkChecker struct {
	host  Host
	level release.Level // of the receiver

	// The collection that the next part may continue.
	key     []byte
	kind    keyspace.Type
	entries seq.Seq
}

// CheckChunk checks the collections in a chunk, with the parts that the group has installed. So it skips the rest of
// a collection unless the chunk is the next one of its stream.
func (s *State) CheckChunk(chunk []byte) error {
	h, entries, err := ReadChunk(chunk)
	if err != nil {
		return err
	}
	var partial *keyspace.ShardData
	if i, ok := s.findIncoming(way{h.Config, h.From, h.To}); ok && bytes.Equal(h.Start, s.incoming[i].cursor) {
		partial = s.incoming[i].partial
	}
	_, err = s.checkValues(release.Current, partial, entries)
	return err
}

// checkValues checks the values in the entries of a chunk, and returns the work for that. partial has the keys of the
// unfinished shard from earlier chunks, and may be nil.
func (s *State) checkValues(level release.Level, partial *keyspace.ShardData, entries []byte) (cost int64, _ error) {
	c := chunkChecker{host: s.host, level: level}
	if partial != nil {
		if it, ok := partial.Items.Max(); ok && it.Kind() != keyspace.TypeString {
			c.key, c.kind, c.entries = it.Key(), it.Kind(), it.Entries()
		}
	}
	r := wire.NewReader(entries)
	for r.Len() > 0 && r.Err() == nil {
		p := readEntry(r).item
		if r.Err() != nil || len(p.Entries) == 0 {
			continue
		}
		cost += work.Seek * int64(len(p.Entries))
		if err := c.part(&p); err != nil {
			return cost, quoted.Errorf("%v %.200q: %w", p.Type, p.Key, err)
		}
	}
	return cost, r.Close()
}

// part checks the next part of a collection.
func (c *chunkChecker) part(p *image.Part) error {
	kind, entries := c.kind, c.entries
	continues := p.First == entries.Len() && bytes.Equal(p.Key, c.key)
	c.key, c.kind, c.entries = nil, 0, seq.Seq{}
	switch {
	case p.First == 0:
		entries = seq.Seq{Form: p.Form}
	case !continues:
		return nil
	case p.Type != kind || p.Form != entries.Form:
		return ErrPartDiffers
	}
	if needed := datatype.Rows[p.Type].Level; needed > c.level {
		return fmt.Errorf("the type needs feature level %v", needed)
	}
	entries = entries.Splice(p.First, p.First, p.Entries...)
	if err := c.host.CheckPart(p, &entries, c.level); err != nil || p.Next == 0 {
		return err
	}
	c.key, c.kind, c.entries = bytes.Clone(p.Key), p.Type, entries
	return nil
}
