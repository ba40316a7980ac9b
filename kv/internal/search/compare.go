package search

import (
	"bytes"

	"diskv/internal/data/jsondoc"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
)

// Most changes of a document concern a field that the index ignores, or a counter. To extract the other values would copy long
// texts and convert vectors, so a comparison first looks at the two versions as they are stored.
//
// The caps may still give equal values another verdict, because the paths may take more work or memory in one version. So the
// comparison runs under the same caps, counts the most work that the values could add, and leaves any doubt to [index.Writer.Update].

// comparison compares two versions of a document. The zero value is ready.
type comparison struct {
	old, next document
	counters  []index.Counter // that have changed, by field

	matches [2][]jsondoc.Node // of a path, in old and next
}

// The numbers belong to the log format.
const (
	comparedPerWork = 64      // bytes
	maxCompared     = 1 << 10 // matches of a path
)

// findCounters sets counters, and returns true if the index can ignore all other differences.
func (c *comparison) findCounters() (complete bool) {
	def := c.old.of.index.Def
	c.counters = c.counters[:0]
	old, next := c.old.Capped(), c.next.Capped()
	complete = c.old.Wanted() == c.next.Wanted()
	for field := 0; complete && field < len(def.Fields)+schema.PayloadField; field++ {
		switch {
		case field >= len(def.Fields) && def.Path(field) == "":
		case def.JSON:
			complete = c.compareMatches(field)
		default:
			complete = c.compareField(field)
		}
	}
	complete = complete && !old.Exceeded() && !next.Exceeded()
	heldByOld := old.Release()
	heldByNext := next.Release()
	return complete && heldByOld == heldByNext
}

func (c *comparison) compareField(field int) (complete bool) {
	name := c.old.of.index.Def.Path(field)
	old, had := c.old.field(name)
	next, has := c.next.field(name)
	if had != has || !c.count(len(next), false) {
		return false
	}
	if bytes.Equal(old, next) {
		return true
	}
	return c.addCounter(field, index.Value{Kind: index.Raw, Bytes: next})
}

func (c *comparison) compareMatches(field int) (complete bool) {
	for i, d := range []*document{&c.old, &c.next} {
		clear(c.matches[i])
		c.matches[i] = d.of.paths[field].AppendMatches(c.matches[i][:0], d.root, maxCompared+1)
	}
	old, next := c.matches[0], c.matches[1]
	if len(old) != len(next) || len(next) > maxCompared {
		return false
	}
	for i, n := range next {
		size, same := jsondoc.Identical(old[i], n)
		if !c.count(size, n.Kind() == jsondoc.Array) {
			return false
		}
		if same {
			continue
		}
		if len(next) != 1 || !old[0].IsNumber() || !n.IsNumber() {
			return false
		}
		return c.addCounter(field, index.Value{Kind: index.Number, Number: n.Float()})
	}
	return true
}

// count pays for the comparison of a value, and counts its extraction toward the caps of both versions.
func (c *comparison) count(size int, array bool) (within bool) {
	most := index.MostWork(c.old.of.index.Def, size, array)
	return c.old.budget.Reserve(most) && c.next.budget.Reserve(most) && c.next.budget.Spend(size/comparedPerWork)
}

// addCounter adds the new value of a field. It returns false unless both are numeric.
func (c *comparison) addCounter(field int, v index.Value) bool {
	fields := c.old.of.index.Def.Fields
	if field >= len(fields) || fields[field].Type != schema.Numeric {
		return false
	}
	x, ok := v.AsNumber()
	c.counters = append(c.counters, index.Counter{Field: field, Value: x})
	return ok
}

// close drops all references to the documents.
func (c *comparison) close() {
	c.old = document{}
	c.next = document{}
	clear(c.matches[0])
	clear(c.matches[1])
}
