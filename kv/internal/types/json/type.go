// Package json has the commands of Redis' JSON module. Package jsondoc says how a document is stored,
// and package jsonpath finds its values.
//
// Replies and errors follow the documentation of Redis 8.0. With a JSONPath a command answers for each
// match, with null for a value of another kind. With a legacy path it answers for one match, or fails.
package json

import (
	"iter"
	"math"
	"strconv"

	"diskv/internal/data/datatype"
	"diskv/internal/data/jsondoc"
	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// Type is the type of JSON documents.
type Type struct{ value.Defaults }

var (
	_ value.Type     = Type{}
	_ value.Digester = Type{}
)

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return commands }

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	if p.Entries.Form != 0 {
		return p.UnknownForm()
	}
	return jsondoc.Check(p.Entries, p.First, p.Last)
}

func textOf(entries seq.Seq, b jsondoc.Budget) *jsondoc.Printer {
	p := jsondoc.NewPrinter(jsondoc.Style{}, b)
	p.Value(jsondoc.Root(entries, b))
	return p
}

// Digest implements [value.Digester]. Which values are blocks depends on the history of a document.
func (Type) Digest(entries *seq.Seq, inOrder, _ func([]byte)) {
	for part := range textOf(*entries, jsondoc.Free).Parts() {
		inOrder(part)
	}
}

// Elements implements [value.Type]. The only element is the text.
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		yield([][]byte{jsondoc.Root(*entries, jsondoc.Free).AppendJSON(nil)})
	}
}

// Diff implements [value.Type]. Edits have an echo, so it meets only whole documents, such as those of COPY.
func (Type) Diff(c *effect.Change) bool {
	if !c.Creates() {
		return false
	}
	recordSet(c, []byte("."), textOf(c.Next.Entries(), feedBudget{c}))
	return true
}

// feedBudget lets the present command pay for a text in the feed.
type feedBudget struct{ change *effect.Change }

func (b feedBudget) Spend(work int) bool { b.change.Pay(work); return b.change.Going(work) }
func (b feedBudget) Hold(int) bool       { return true }
func (b feedBudget) Pass(work int) bool  { return b.change.Going(work) }

// The versions of the value in Redis' files.
const (
	nodesVersion = 0 // of RedisJSON 1: an item for the kind of each value, and then its content
	textVersion  = rdb.DocumentText
)

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	text := textOf(it.Entries(), c.Budget)
	return rdb.KindModule, func(w *rdb.Writer) {
		w.Module(datatype.Rows[datatype.JSON].Name, textVersion, func(yield func(rdb.ModuleItem) bool) {
			yield(rdb.TextInParts(text.Len(), text.Parts()))
		})
	}
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, payload rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeJSON), payload, expiry, func(to *draft.Collection) bool {
		var text []byte
		switch items := payload.Module.Items; {
		case payload.Module.Version == textVersion && len(items) == 1:
			text = items[0].Text
		case payload.Module.Version == nodesVersion:
			r := nodeReader{items: items, budget: c.Budget}
			if !r.value(0) || len(r.items) > 0 {
				return false
			}
			text = r.text
		}
		v, err := jsondoc.Parse(text, c.Budget)
		if err == nil {
			jsondoc.Edit(&to.Entries, limited{to}, c.Budget).Set(nil, v)
		}
		return err == nil
	})
}

// nodeReader turns the items of [nodesVersion] into text.
type nodeReader struct {
	items  []rdb.ModuleItem
	text   []byte
	budget jsondoc.Budget
}

// The kinds of nodes.
const (
	nodeNull = 1 << iota
	nodeString
	nodeDouble
	nodeInteger
	nodeBool
	nodeObject
	nodeArray
	nodeMember
)

// next returns the next item, if it has a tag. Redis saves both kinds of integers with one.
func (r *nodeReader) next(tag rdb.ModuleTag) (item rdb.ModuleItem, ok bool) {
	if len(r.items) == 0 || !r.budget.Spend(64+len(r.items[0].Text)) {
		return item, false
	}
	item, r.items = r.items[0], r.items[1:]
	return item, max(item.Tag, rdb.ModuleUnsigned) == tag
}

func (r *nodeReader) string() bool {
	item, ok := r.next(rdb.ModuleText)
	r.text = jsondoc.StringValue(item.Text).Node(r.budget).AppendJSON(r.text)
	return ok
}

func (r *nodeReader) value(depth int) (ok bool) {
	kind, ok := r.next(rdb.ModuleUnsigned)
	if !ok {
		return false
	}
	var item rdb.ModuleItem
	switch kind.Number {
	case nodeNull:
		r.text = append(r.text, "null"...)
	case nodeString:
		return r.string()
	case nodeDouble:
		item, ok = r.next(rdb.ModuleDouble)
		f := math.Float64frombits(item.Number)
		ok = ok && !math.IsInf(f, 0) && !math.IsNaN(f)
		if ok {
			r.text = jsondoc.FloatValue(f).Node(r.budget).AppendJSON(r.text)
		}
	case nodeInteger:
		item, ok = r.next(rdb.ModuleUnsigned)
		r.text = strconv.AppendInt(r.text, int64(item.Number), 10)
	case nodeBool:
		item, ok = r.next(rdb.ModuleText)
		r.text = strconv.AppendBool(r.text, string(item.Text) == "1")
	case nodeObject:
		return r.container(depth+1, "{}")
	case nodeArray:
		return r.container(depth+1, "[]")
	default:
		return false
	}
	return ok
}

func (r *nodeReader) container(depth int, brackets string) bool {
	count, ok := r.next(rdb.ModuleUnsigned)
	r.text = append(r.text, brackets[0])
	ok = ok && depth <= jsondoc.MaxDepth
	for i := uint64(0); ok && i < count.Number; i++ {
		if i > 0 {
			r.text = append(r.text, ',')
		}
		if brackets == "{}" {
			kind, tagged := r.next(rdb.ModuleUnsigned)
			ok = tagged && kind.Number == nodeMember && r.string()
			r.text = append(r.text, ':')
		}
		ok = ok && r.value(depth)
	}
	r.text = append(r.text, brackets[1])
	return ok
}
