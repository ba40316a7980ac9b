package search

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/aggregate"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// list implements FT._LIST.
func list(c *command.Call) {
	if !begin(c) {
		return
	}
	own := slices.DeleteFunc(slices.Clone(c.Env.(Reader).Indexes()), func(e *entry) bool { return e.db != c.DB.Number })
	c.Out = resp.AppendSet(c.Out, len(own))
	for _, e := range own {
		c.Texts(e.name)
	}
}

// tagValues implements FT.TAGVALS index attribute.
func tagValues(c *command.Call) {
	if !begin(c) {
		return
	}
	r := read(c)
	if r != nil && r.entry.isAdding(string(c.Args[2])) {
		r = r.whole()
	}
	if r == nil {
		return
	}
	field := r.index.Def.Find(string(c.Args[2]))
	switch {
	case field < 0 || r.index.Def.Fields[field].Type != schema.Tag:
		c.Fail("ERR Not a tag field")
	case !c.MayReadAll():
		c.Fail("NOPERM FT.TAGVALS needs the permission to read all keys: use FT.AGGREGATE with GROUPBY")
	default:
		r.removeHidden()
		n, tags := r.entry.index.Tags(field)
		c.Out = resp.AppendSet(c.Out, n)
		for tag := range tags {
			c.Bytes(tag)
			if !c.Spend(work.Step) {
				return
			}
		}
	}
}

// removeHidden takes the expired keys out of the call's own copy of the trees.
func (r *reading) removeHidden() {
	for _, key := range r.source.Hidden {
		w := r.copy()
		w.Begin(&r.entry.index, r.call.Budget)
		w.Remove(key, new(document).openIndexed(r.entry, r.value(key), r.call.Budget))
		w.End()
	}
}

// pairs are the names and values of a map in a reply. A value is a string, an int, a float64, pairs, or a slice of strings or pairs.
type pairs []any

func appendInfo(dst []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return resp.AppendBulkString(dst, v)
	case int:
		return resp.AppendInt(dst, int64(v))
	case float64:
		return resp.AppendDouble(dst, v)
	case []string:
		return resp.AppendStrings(resp.AppendArray(dst, len(v)), v...)
	case flags:
		dst = resp.AppendArray(dst, len(v))
		for _, flag := range v {
			dst = resp.AppendSimple(dst, flag)
		}
	case []pairs:
		dst = resp.AppendArray(dst, len(v))
		for _, each := range v {
			dst = appendInfo(dst, each)
		}
	case pairs:
		dst = resp.AppendMap(dst, len(v)/2)
		for pair := range slices.Chunk(v, 2) {
			dst = appendInfo(resp.AppendSimple(dst, pair[0].(string)), pair[1])
		}
	default:
		panic("search: unknown type in a reply")
	}
	return dst
}

// flags are the options of a field that have no value; see [command.InlineFlags].
type flags []string

// info implements FT.INFO index. node-redis 4 reads the reply by position, so the entries have the order of RediSearch 2.4. Those that
// describe parts which diskv lacks are zero.
func info(c *command.Call) {
	e := named(c)
	if e == nil {
		return
	}
	ix, def, indexing := &e.index, e.index.Def, 1
	if !scanning(e) {
		indexing = 0
	}
	var attributes []pairs
	for i := range def.Fields {
		attributes = append(attributes, describeField(&def.Fields[i]))
	}
	const mb = 1 << 20
	docs, lists := ix.Docs()-expiredDocs(c, e), float64(ix.Bytes-ix.VectorBytes)
	p := pairs{
		"index_name", e.name, "index_options", def.Options, "index_definition", describe(def), "attributes", attributes,
		"num_docs", docs, "max_doc_id", docs, "num_terms", ix.Terms(), "num_records", ix.Postings,
		"inverted_sz_mb", lists / mb, "vector_index_sz_mb", float64(ix.VectorBytes) / mb, "total_inverted_index_blocks", 0,
		"offset_vectors_sz_mb", 0.0, "doc_table_size_mb", 0.0, "sortable_values_size_mb", 0.0, "key_table_size_mb", 0.0,
		"records_per_doc_avg", float64(ix.Postings) / float64(max(ix.Docs(), 1)), "bytes_per_record_avg", lists / float64(max(ix.Postings, 1)),
		"offsets_per_term_avg", 0.0, "offset_bits_per_record_avg", 0.0,
		"hash_indexing_failures", ix.Failures, "indexing", indexing, "percent_indexed", e.progress(),
		"gc_stats", pairs{"bytes_collected", 0, "total_ms_run", 0, "total_cycles", 0, "average_cycle_time_ms", 0, "last_run_time_ms", 0, "gc_numeric_trees_missed", 0, "gc_blocks_denied", 0},
		"cursor_stats", pairs{"global_idle", 0, "global_total", 0, "index_capacity", 0, "index_total", 0},
	}
	if def.OwnStops != nil {
		p = append(p, "stopwords_list", def.OwnStops)
	}
	p = append(p, "total_index_memory_sz_mb", float64(ix.Bytes)/mb)
	p = append(p, e.exactInfo()...)
	if e.builder != nil && mayApproximate(c) {
		p = append(p, "graph_backlog", ix.Backlog())
	}
	if e.scan.paused {
		p = append(p, "indexing_paused", 1)
	}
	reply := appendInfo(nil, p)
	if c.Spend(work.Step*len(reply)) && c.Room(len(reply)) {
		c.Out = append(c.Out, reply...)
	}
}

// expiredDocs counts the documents of an index that have expired, but are still in memory.
func expiredDocs(c *command.Call, e *entry) (n int) {
	count := func(it keyspace.Item) bool {
		if e.holds(it) && !c.Exists(it) && e.index.Has(it.Key()) {
			n++
		}
		return c.Spend(work.Key) && !c.MustRetry
	}
	c.DB.AscendExpired(c.Now, func(d keyspace.Deadline) bool { return count(d.Item) })
	c.DB.AscendLapsing(c.Now, func(it keyspace.Item) bool { return !c.Alive(it.Expiry()) || count(it) })
	return n
}

func describe(def *schema.Definition) pairs {
	p := pairs{"key_type", "HASH", "prefixes", def.Prefixes}
	if def.JSON {
		p[1] = "JSON"
	}
	optional := func(name, value string) {
		if value != "" {
			p = append(p, name, value)
		}
	}
	optional("filter", def.Filter)
	if def.Language != text.English {
		p = append(p, "default_language", string(def.Language))
	}
	optional("language_field", def.LanguageField)
	p = append(p, "default_score", def.Score)
	optional("score_field", def.ScoreField)
	optional("payload_field", def.PayloadField)
	return p
}

func describeField(f *schema.Field) pairs {
	var set flags
	names := strings.Fields("CASESENSITIVE SORTABLE UNF NOSTEM NOINDEX WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING")
	for i, has := range []bool{f.CaseSensitive, f.Sortable, f.Unnormalized, f.NoStem, f.NoIndex, f.SuffixTrie, f.IndexEmpty, f.IndexMissing} {
		if has {
			set = append(set, names[i])
		}
	}
	p := pairs{"flags", set, "identifier", f.Path, "attribute", f.Name, "type", string(f.Type)}
	switch f.Type {
	case schema.Text:
		p = append(p, "WEIGHT", aggregate.Format(f.Weight))
	case schema.Tag:
		p = append(p, "SEPARATOR", f.Separator)
	case schema.Vector:
		p = append(p, "algorithm", f.Algorithm, "data_type", schema.Elements[f.Element], "dim", f.Dimensions, "distance_metric", schema.Metrics[f.Metric])
	}
	if f.HasGraph() {
		p = append(p, "M", f.Graph.Links, "ef_construction", f.Graph.Construction)
	}
	return p
}
