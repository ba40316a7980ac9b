package search

import (
	"iter"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
	"diskv/internal/data/seq"
	"diskv/internal/data/vector"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// document reads the hash or the JSON document of a key for an index.
type document struct {
	of     *entry
	budget index.Meter
	// alive hides the fields of a hash that have expired. The trees have all fields, for which it is nil.
	alive func(date int64) bool

	key     []byte
	root    jsondoc.Node
	entries seq.Seq
	dates   dated.Hash
	floats  []float64
	wasRead bool // under caps, since it was opened
}

var _ index.Document = (*document)(nil)

// open makes d the reader of a key that the index wants, and returns d.
func (d *document) open(e *entry, it keyspace.Item, b *work.Budget) *document {
	d.of, d.budget.Budget, d.key, d.entries = e, b, it.Key(), it.Entries()
	d.wasRead = false
	switch {
	case e.index.Def.JSON:
		d.root = jsondoc.Root(d.entries, &d.budget)
	case d.entries.Form == dated.Form:
		d.dates = dated.Read(d.entries)
	}
	return d
}

// openIndexed is open with the definition under which the trees have the key.
func (d *document) openIndexed(e *entry, it keyspace.Item, b *work.Budget) *document {
	return d.open(e.readerOf(it.Key()), it, b)
}

// Schema implements [index.Document].
func (d *document) Schema() (def *schema.Definition, memoryCap int) {
	return d.of.index.Def, d.of.index.DocumentMemory
}

// The work that the paths of an index may do in a small JSON document, so that a restart takes a time in proportion to the data.
// The numbers belong to the log format.
const leastPathWork, pathByteWork = 16 << 20, 4 << 10

// Capped implements [index.Document].
func (d *document) Capped() *index.Meter {
	most := index.MaxWork
	if d.of.index.Def.JSON {
		most = min(most, leastPathWork+pathByteWork*d.entries.Bytes())
	}
	if d.wasRead && d.of.index.Def.JSON { // a used root saves work, which could change the verdict
		d.root = jsondoc.Root(d.entries, &d.budget)
	}
	d.wasRead = true
	d.budget.Cap(most)
	return &d.budget
}

// AppendValues implements [index.Document].
func (d *document) AppendValues(dst []index.Value, field int) []index.Value {
	def := d.of.index.Def
	if !def.JSON {
		if value, found := d.field(def.Path(field)); found {
			dst = d.budget.Append(dst, index.Value{Kind: index.Raw, Bytes: value})
		}
		return dst
	}
	vectors := field < len(def.Fields) && def.Fields[field].Type == schema.Vector
	d.of.paths[field].Each(d.root, func(n jsondoc.Node) bool {
		dst = d.appendNode(dst, n, vectors)
		return d.budget.Spend(0)
	})
	return dst
}

var truths = map[bool][]byte{false: []byte("false"), true: []byte("true")}

func (d *document) appendNode(dst []index.Value, n jsondoc.Node, vectors bool) []index.Value {
	switch n.Kind() {
	case jsondoc.Null:
		return dst
	case jsondoc.Bool:
		return d.budget.Append(dst, index.Value{Kind: index.Boolean, Bytes: truths[n.Bool()]})
	case jsondoc.Integer, jsondoc.Float:
		return d.budget.Append(dst, index.Value{Kind: index.Number, Number: n.Float()})
	case jsondoc.String:
		return d.budget.Append(dst, index.Value{Kind: index.String, Bytes: n.Text()})
	case jsondoc.Array:
		return d.appendArray(dst, n, vectors)
	}
	return d.budget.Append(dst, index.Value{Kind: index.Object})
}

func (d *document) appendArray(dst []index.Value, n jsondoc.Node, vectors bool) []index.Value {
	if numbers := false; vectors && n.Len() > 0 && n.Len() <= schema.MaxDimensions {
		d.floats, numbers = n.AppendFloats(d.floats[:0])
		if numbers {
			if !d.budget.Hold(vector.ElementBytes * len(d.floats)) {
				return dst
			}
			v := make([]byte, 0, vector.ElementBytes*len(d.floats))
			for _, x := range d.floats {
				v = vector.Append(v, x)
			}
			return d.budget.Append(dst, index.Value{Kind: index.Floats, Bytes: v})
		}
	}
	for _, element := range n.Elements() {
		dst = d.appendNode(dst, element, vectors)
	}
	return dst
}

// field returns a field of a hash.
func (d *document) field(name string) (value []byte, found bool) {
	if draft.Small(d.entries.Form) {
		d.budget.Spend(work.Next * d.entries.Len())
		for _, e := range d.entries.Forward(0, d.entries.Len()) {
			if string(e.Key) == name {
				return e.Value, true
			}
		}
		return nil, false
	}
	d.budget.Spend(work.Seek + len(name))
	var room [48]byte
	key := draft.AppendHashed(room[:0], []byte(name))
	if d.entries.Form == dated.Form {
		key = dated.FieldKey(key)
	}
	_, value, found = d.entries.Search(key)
	return value, found && !d.expired([]byte(name))
}

func (d *document) expired(name []byte) bool {
	return d.entries.Form == dated.Form && d.alive != nil && d.budget.Spend(work.Seek) && !d.alive(d.dates.DateOf(name))
}

// column is a value that a reply takes from each document.
type column struct {
	name    string
	field   string         // of a hash
	path    *jsonpath.Path // in a JSON document; nil: it has no such value
	numeric bool           // the schema says so
}

// column resolves an attribute of the schema, a field of a hash, or a JSONPath.
func (e *entry) column(from, as string, b *work.Budget) column {
	def := e.index.Def
	col, i := column{name: as, field: from}, def.Find(from)
	switch {
	case i >= 0 && def.JSON:
		col.path = e.paths[i]
	case i >= 0:
		col.field, col.numeric = def.Fields[i].Path, def.Fields[i].Type == schema.Numeric
	case def.JSON && len(from) > 0 && from[0] == '$':
		col.path, _ = jsonpath.Compile([]byte(from), b) // as in Redis, a wrong path finds nothing
	}
	return col
}

// get returns the text of a column. From dialect 3 on, that of a JSON document is the array of all matches, and before only the first one.
func (d *document) get(col *column, dialect int) (text []byte, numeric, found bool) {
	if !d.of.index.Def.JSON {
		text, found = d.field(col.field)
		return text, col.numeric, found
	}
	if col.path == nil {
		return nil, false, false
	}
	col.path.Each(d.root, func(n jsondoc.Node) bool {
		switch kind := n.Kind(); {
		case dialect >= 3:
			text, found = n.AppendJSON(append(text, ',')), true
		case kind == jsondoc.String:
			text, found = n.Text(), true
		case kind == jsondoc.Bool:
			text, numeric, found = []byte("0"), true, true
			if n.Bool() {
				text[0] = '1'
			}
		case kind != jsondoc.Null:
			text, numeric, found = n.AppendJSON(nil), kind == jsondoc.Integer || kind == jsondoc.Float, true
		}
		return dialect >= 3
	})
	if found && dialect >= 3 {
		text = append(text, ']')
		text[0] = '['
	}
	return text, numeric, found
}

var wholeName = []byte("$")

// all yields the fields of a hash, or the text of a JSON document under the name $.
func (d *document) all(dialect int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		switch n := d.entries.Len(); {
		case d.of.index.Def.JSON && dialect >= 3:
			yield(wholeName, append(d.root.AppendJSON([]byte("[")), ']'))
		case d.of.index.Def.JSON:
			yield(wholeName, d.root.AppendJSON(nil))
		case d.entries.Form == dated.Form:
			for _, e := range d.entries.Forward(0, d.dates.Fields) {
				if !d.budget.Spend(work.Step) || !d.expired(dated.Name(e)) && !yield(dated.Name(e), e.Value) {
					return
				}
			}
		default:
			for _, e := range d.entries.Forward(0, n) {
				if !d.budget.Spend(work.Step) || !yield(draft.NameIn(&d.entries, e), e.Value) {
					return
				}
			}
		}
	}
}
