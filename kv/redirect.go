package kv

import (
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/resp"
	"diskv/internal/wire"
	"diskv/shard"
)

// Source is a group that keeps shards for another group, which is gone. A
// config moved the shards from From to To.
type Source struct {
	Config uint64
	From   shard.Group
	To     shard.GroupID
	Shards []shard.Range // ascending; the source may keep only some of them
}

// AppendRedirect appends the command that gives the shards of an incoming
// stream other sources. The old source is gone for good or has begun anew. Each
// shard comes from the first source that names it. The group serves all other
// shards at once, empty.
//
// The reply is OK, CodeStaleChunk or CodeStaleConfig.
func AppendRedirect(dst []byte, config uint64, from, to shard.GroupID, sources []Source) []byte {
	dst = appendMigration(dst, migrationRedirect)
	dst = binary.LittleEndian.AppendUint64(dst, config)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(from))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(to))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(sources)))
	for i := range sources {
		src := &sources[i]
		dst = binary.LittleEndian.AppendUint64(dst, src.Config)
		dst = appendGroup(dst, &src.From)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(src.To))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(src.Shards)))
		for _, r := range src.Shards {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r.First))
			dst = binary.LittleEndian.AppendUint16(dst, uint16(r.Last))
		}
	}
	return dst
}

// readSources decodes the sources of AppendRedirect.
func readSources(r *wire.Reader) []Source {
	var sources []Source
	for range r.Count(8 + minGroup + 8 + 4) {
		src := Source{Config: r.Uint64(), From: readGroup(r), To: shard.GroupID(r.Uint64())}
		if r.Err() == nil && (src.To == 0 || src.To == src.From.ID) {
			r.Fail(errGroup)
		}
		next := 0
		for range r.Count(2 + 2) {
			one := shard.Range{First: shard.ID(r.Uint16()), Last: shard.ID(r.Uint16())}
			if r.Err() == nil && (int(one.First) < next || one.Last < one.First || one.Last >= shard.Count) {
				r.Fail(errShards)
			}
			next = int(one.Last) + 1
			src.Shards = append(src.Shards, one)
		}
		if r.Err() != nil {
			return nil
		}
		sources = append(sources, src)
	}
	return sources
}

// redirect replaces an incoming stream by the streams of the sources.
func (s *Store) redirect(dst []byte, old way, sources []Source) []byte {
	i, ok := s.findIncoming(old)
	if !ok {
		return resp.AppendError(dst, fmt.Sprintf("%s this group expects no shards from group %d in config %d", CodeStaleChunk, old.from, old.config))
	}
	for n := range sources {
		if sources[n].Config > s.config.Num {
			return resp.AppendError(dst, fmt.Sprintf("%s this group has config %d, and not yet %d", CodeStaleConfig, s.config.Num, sources[n].Config))
		}
	}
	in := s.incoming[i]
	s.dropPartial(&in)
	s.incoming = slices.Delete(s.incoming, i, i+1)
	for n := range sources {
		s.comeFrom(&in.awaited, &sources[n])
	}
	s.serveRest(&in)
	s.migrationChanged()
	return resp.AppendSimple(dst, "OK")
}

// comeFrom takes the shards that a source names out of the awaited ones. They
// now come in the stream of that source.
func (s *Store) comeFrom(awaited *shardSet, src *Source) {
	var some shardSet
	for _, r := range src.Shards {
		for id := int(r.First); id <= int(r.Last); id++ {
			if awaited.has(shard.ID(id)) {
				awaited.remove(shard.ID(id))
				some.add(shard.ID(id))
			}
		}
	}
	if some == (shardSet{}) {
		return
	}
	way := way{config: src.Config, from: src.From.ID, to: src.To}
	i, ok := s.findIncoming(way)
	if !ok {
		s.incoming = slices.Insert(s.incoming, i, incoming{way: way, giver: src.From, redirected: true})
	}
	in := &s.incoming[i]
	s.dropPartial(in)
	in.cursor, in.redirected = nil, true // skipped entries may belong to these shards
	for id := range some.all {
		in.awaited.add(id)
	}
}

// dropPartial drops the received keys of an incomplete shard.
func (s *Store) dropPartial(in *incoming) {
	if in.partial != nil {
		s.space.Bytes -= in.partial.Bytes
		in.partial = nil
	}
}

// serveRest starts the service of the shards that a stream did not bring. They
// are empty.
func (s *Store) serveRest(in *incoming) {
	s.dropPartial(in)
	for id := range in.awaited.all {
		s.serve(id, nil)
	}
	in.awaited = shardSet{}
}

func (s *Store) findIncoming(of way) (int, bool) {
	return slices.BinarySearchFunc(s.incoming, of, func(in incoming, of way) int { return compareWays(in.way, of) })
}
