package index

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/seq"
	"diskv/internal/vector"
	"diskv/kv/internal/search/hnsw"
	"diskv/kv/internal/search/schema"
)

// An insertion into a graph takes too long for a write, and its result differs between members. So each member builds the graphs
// of its HNSW fields beside the writes, from copies of the index between two commands. A graph is therefore always behind the tree
// vectors, but in a known way, because no id is issued twice and its vectors never change: the graph has each vector up to some id
// of each zone, and perhaps some that have left. A search scans the later ids, and drops those that have left (approximate.go).

// Graphs has a version of each graph of an index, and never changes. The zero value has none.
type Graphs struct {
	fields   []graph
	removals uint64 // of the index that the builder has seen
	vectors  int    // the length of its tree
	done     bool   // the builder has left no work on that index
}

// GraphsAreEven reports whether a builder would have nothing to do.
func (ix *Index) GraphsAreEven() bool {
	return ix.Graphs.done && ix.Graphs.removals == ix.removals && ix.Graphs.vectors == ix.vectors.Len()
}

type graph struct {
	*hnsw.Graph               // nil for another kind of field
	through     [zones]uint64 // the number of ids whose vectors it has got
}

// The bounds of the parameters of a graph. That of the links belongs to the log format.
const maxLinks, maxConstruction = 512, 4096

func linksOf(f *schema.Field) int { return min(max(f.Graph.Links, 2), maxLinks) }

// graphMemory returns the share of a vector's node in the memory account, whether it exists yet or not. It belongs to the log format.
func graphMemory(f *schema.Field) int {
	if !f.HasGraph() {
		return 0
	}
	const node = 192
	size := node + 8*linksOf(f) + f.Dimensions*9/8
	if own := vector.ElementBytes * f.Dimensions; own < seq.LeafBytes {
		size += own
	}
	return size
}

// later returns the ranges of the tree vectors with the ids that a graph has not got.
func (ix *Index) later(through [zones]uint64) (rows [zones]span, n int) {
	for zone, issued := range ix.issued {
		if first := uint64(zone)<<zoneShift + 1; through[zone] < issued {
			rows[zone].from, _, _ = ix.vectors.Search(appendID(nil, first+through[zone]))
			rows[zone].to, _, _ = ix.vectors.Search(appendID(nil, first+issued))
			n += rows[zone].to - rows[zone].from
		}
	}
	return rows, n
}

func splitVectorKey(key []byte) (id uint64, field int) {
	return idAtEnd(key[:idBytes]), int(binary.BigEndian.Uint16(key[idBytes:]))
}

// Backlog returns about the number of documents that some graph has not got yet.
func (ix *Index) Backlog() (docs int) {
	for i := range ix.Def.Fields {
		if ix.Def.Fields[i].HasGraph() {
			var g graph
			if ix.Graphs.fields != nil {
				g = ix.Graphs.fields[i]
			}
			_, n := ix.later(g.through)
			docs = max(docs, min(n, ix.Docs()))
		}
	}
	return docs
}

// GraphBuilder lets the graphs of one index follow it. One goroutine at a time may use it.
type GraphBuilder struct {
	fields  []fieldBuilder
	vectors seq.Seq // of the last index that it has seen
}

type fieldBuilder struct {
	graph   *hnsw.Builder // nil for another kind of field
	through [zones]uint64
}

// NewGraphBuilder returns nil if a definition has no graph.
func NewGraphBuilder(def *schema.Definition) *GraphBuilder {
	if !slices.ContainsFunc(def.Fields, func(f schema.Field) bool { return f.HasGraph() }) {
		return nil
	}
	return &GraphBuilder{fields: make([]fieldBuilder, len(def.Fields))}
}

// Follow brings the graphs closer to an index that never changes, and is no older than the last one. It asks more after each
// short step.
func (b *GraphBuilder) Follow(ix *Index, more func() bool) Graphs {
	b.remove(ix, more)
	fields, done := make([]graph, len(b.fields)), true
	for i := range b.fields {
		own, f := &b.fields[i], &ix.Def.Fields[i]
		if !f.HasGraph() {
			continue
		}
		if own.graph == nil || own.graph.Wasted() {
			*own = fieldBuilder{graph: hnsw.NewBuilder(hnsw.Options{Metric: f.Metric, Links: linksOf(f), Construction: min(f.Graph.Construction, maxConstruction)})}
		}
		done = done && own.add(ix, i, more)
		for done && own.graph.Tidy() {
			done = more()
		}
		fields[i] = graph{own.graph.Graph(), own.through}
	}
	return Graphs{fields, ix.removals, ix.vectors.Len(), done}
}

// remove takes out all vectors that have left the index. That is quick, and more cannot end it.
func (b *GraphBuilder) remove(ix *Index, more func() bool) {
	if b.vectors.Len() > 0 {
		seq.Diff(&b.vectors, &ix.vectors, func(int) bool { return true }, func(d seq.Difference) {
			if id, field := splitVectorKey(d.Key); d.InOld && b.fields[field].graph != nil {
				for v := range slices.Chunk(d.Old, vector.ElementBytes*ix.Def.Fields[field].Dimensions) {
					b.fields[field].graph.Remove(id, v)
				}
				more()
			}
		})
	}
	b.vectors = ix.vectors
}

// add reports whether the graph has got all vectors of its field.
func (b *fieldBuilder) add(ix *Index, field int, more func() bool) (done bool) {
	rows, _ := ix.later(b.through)
	for zone, r := range rows {
		for _, e := range ix.vectors.Forward(r.from, r.to) {
			id, of := splitVectorKey(e.Key)
			if of != field {
				continue
			}
			for v := range slices.Chunk(e.Value, vector.ElementBytes*ix.Def.Fields[field].Dimensions) {
				if len(e.Value) < seq.LeafBytes { // it would keep each old version of a shared leaf in memory
					v = bytes.Clone(v)
				}
				if !b.graph.Add(id, v) { // an earlier call has ended within this document
					continue
				}
				if b.graph.Tidy(); !more() {
					return false
				}
			}
			b.through[zone] = id - uint64(zone)<<zoneShift
		}
		b.through[zone] = ix.issued[zone]
	}
	return true
}
