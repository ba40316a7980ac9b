package index

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/vector"
	"diskv/kv/internal/search/hnsw"
	"diskv/kv/internal/search/schema"
)

// An insertion into a graph takes too long for a write, and its result differs between members. So each member builds the graphs
// of its HNSW fields beside the writes, from copies of the index between two commands. A graph is therefore always behind the tree
// vectors, but in a known way, because no id is issued twice: the graph has each vector up to some id of each zone, except for
// revised ones, and perhaps some that have left. A search scans the later and the revised ids, and drops those that have left (approximate.go).

// Graphs has a version of each graph of an index, and never changes. The zero value has none.
type Graphs struct {
	fields    []graph
	removals  uint64  // of the index that the builder has seen
	revisions uint64  // likewise
	vectors   seq.Seq // likewise
	done      bool    // the builder has left no work on that index
}

// GraphsAreEven reports whether a builder would have nothing to do.
func (ix *Index) GraphsAreEven() bool {
	g := &ix.Graphs
	return g.done && len(g.fields) == len(ix.Def.Fields) && g.removals == ix.removals && g.revisions == ix.revisions && g.vectors.Len() == ix.vectors.Len()
}

// of returns the graph of a field, which is empty until the builder has seen that field.
func (g *Graphs) of(field int) *graph {
	if field >= len(g.fields) {
		return new(graph)
	}
	return &g.fields[field]
}

type graph struct {
	*hnsw.Graph               // nil for another kind of field
	through     [zones]uint64 // the number of ids whose vectors it has got
	revised     []uint64      // those among them whose present vectors it lacks, ascending
}

// reaches reports whether an id is among the first ones of its zone.
func reaches(through [zones]uint64, id uint64) bool {
	zone := min(id>>zoneShift, laterZone)
	return id-zone<<zoneShift <= through[zone]
}

// union returns the ids of two ascending lists, and changes neither.
func union(a, b []uint64) []uint64 {
	if len(b) == 0 {
		return a
	}
	all := make([]uint64, 0, len(a)+len(b))
	for _, id := range b {
		n, found := slices.BinarySearch(a, id)
		all = append(all, a[:n]...)
		a = a[n:]
		if !found {
			all = append(all, id)
		}
	}
	return append(all, a...)
}

// revised returns the ids that the graph of a field has got, but not with their present vectors. pace is that of [seq.Diff].
func (ix *Index) revised(field int, pace func(bytes int) bool) []uint64 {
	g := ix.Graphs.of(field)
	if ix.Graphs.revisions == ix.revisions {
		return g.revised
	}
	var recent []uint64
	seq.Diff(&ix.Graphs.vectors, &ix.vectors, pace, func(d seq.Difference) {
		if id, of := splitVectorKey(d.Key); d.InNext && of == field && reaches(g.through, id) {
			recent = append(recent, id)
		}
	})
	return union(g.revised, recent)
}

// The caps on M and EF_CONSTRUCTION of a graph. That of the links belongs to the log format.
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
			g := ix.Graphs.of(i)
			_, n := ix.later(g.through)
			n += len(g.revised) + int(ix.revisions-ix.Graphs.revisions)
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
	revised []uint64 // as in graph, which shares the array
}

// NewGraphBuilder returns nil if a definition has no graph.
func NewGraphBuilder(def *schema.Definition) *GraphBuilder {
	if !slices.ContainsFunc(def.Fields, func(f schema.Field) bool { return f.HasGraph() }) {
		return nil
	}
	return new(GraphBuilder)
}

// Follow brings the graphs closer to an index that never changes, and is no older than the last one. It asks more after each
// short step.
func (b *GraphBuilder) Follow(ix *Index, more func() bool) Graphs {
	if len(b.fields) > 0 {
		b.compare(ix, more)
	}
	b.vectors = ix.vectors
	b.fields = append(b.fields, make([]fieldBuilder, len(ix.Def.Fields)-len(b.fields))...)
	fields, done := make([]graph, len(b.fields)), true
	for i := range b.fields {
		own, f := &b.fields[i], &ix.Def.Fields[i]
		if !f.HasGraph() {
			continue
		}
		if own.graph == nil || own.graph.Wasted() {
			*own = fieldBuilder{graph: hnsw.NewBuilder(hnsw.Options{Metric: f.Metric, Links: linksOf(f), Construction: min(f.Graph.Construction, maxConstruction)})}
		}
		if done {
			done = own.add(ix, i, more)
		}
		for done {
			if !own.graph.Tidy() {
				break
			}
			done = more()
		}
		fields[i] = graph{own.graph.Graph(), own.through, own.revised}
	}
	return Graphs{fields, ix.removals, ix.revisions, ix.vectors, done}
}

// compare takes out all vectors that have left the index, and notes the revised ones. That is quick, and more cannot end it.
func (b *GraphBuilder) compare(ix *Index, more func() bool) {
	revised := make([][]uint64, len(b.fields))
	seq.Diff(&b.vectors, &ix.vectors, func(int) bool { return true }, func(d seq.Difference) {
		id, field := splitVectorKey(d.Key)
		if field >= len(b.fields) || b.fields[field].graph == nil {
			return
		}
		for v := range slices.Chunk(d.Old, vector.ElementBytes*ix.Def.Fields[field].Dimensions) {
			b.fields[field].graph.Remove(id, v)
			more()
		}
		if d.InNext && reaches(b.fields[field].through, id) {
			revised[field] = append(revised[field], id)
		}
	})
	for field, ids := range revised {
		b.fields[field].revised = union(b.fields[field].revised, ids)
	}
}

// add gives the graph the vectors of its field, and returns true once it has all.
func (b *fieldBuilder) add(ix *Index, field int, more func() bool) (done bool) {
	f := &ix.Def.Fields[field]
	for ; len(b.revised) > 0; b.revised = b.revised[1:] {
		_, vectors, found := ix.vectors.Search(appendField(appendID(nil, b.revised[0]), field))
		if !found {
			continue
		}
		if !b.addDocument(b.revised[0], vectors, f, more) {
			return false
		}
	}
	b.revised = nil
	rows, _ := ix.later(b.through)
	for zone, r := range rows {
		for _, e := range ix.vectors.Forward(r.from, r.to) {
			id, of := splitVectorKey(e.Key)
			if of != field {
				continue
			}
			if !b.addDocument(id, e.Value, f, more) {
				return false
			}
			b.through[zone] = id - uint64(zone)<<zoneShift
		}
		b.through[zone] = ix.issued[zone]
	}
	return true
}

func (b *fieldBuilder) addDocument(id uint64, vectors []byte, f *schema.Field, more func() bool) (done bool) {
	for v := range slices.Chunk(vectors, vector.ElementBytes*f.Dimensions) {
		if len(vectors) < seq.LeafBytes { // it would keep each old version of a shared leaf in memory
			v = bytes.Clone(v)
		}
		if !b.graph.Add(id, v) { // an earlier call has ended within this document
			continue
		}
		b.graph.Tidy()
		if !more() {
			return false
		}
	}
	return true
}
