package search

import (
	"slices"
	"strings"

	"diskv/kv/internal/search/aggregate"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// filter is the FILTER of a definition, which chooses among the keys with its prefixes. A removal must come to the same verdict as the
// addition did, whichever budget pays for it. So the expression runs on a budget of its own, and is paid afterwards.
type filter struct {
	condition *aggregate.Condition
	columns   []column
}

// maxFilterWork bounds the filter for one key, and filterMemory is the memory for a byte of it. The numbers belong to the log format.
const maxFilterWork, filterMemory = 16 << 20, 64

// compileFilter follows the compilation of the paths.
func (e *entry) compileFilter() error {
	def := e.index.Def
	condition, err := aggregate.NewCondition(def.Filter)
	if err != nil {
		return err
	}
	e.filter, e.compiled = &filter{condition: condition}, e.compiled+int64(filterMemory*len(def.Filter))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(condition.Uses))) {
		if def.Find(name) >= 0 || !strings.HasPrefix(name, "$") { // a path needs an attribute
			e.filter.columns = append(e.filter.columns, e.column(name, name, nil))
		}
	}
	return nil
}

// Wanted implements [index.Document].
func (d *document) Wanted() bool {
	f := d.of.filter
	if f == nil {
		return true
	}
	row := make(aggregate.Row, 0, len(f.columns))
	for i := range f.columns {
		text, numeric, found := d.key, false, true
		if f.columns[i].name != keyProperty {
			text, numeric, found = d.get(&f.columns[i], 1)
		}
		if !d.budget.Spend(work.Entry+len(text)) || !d.budget.Hold(len(text)) {
			return false
		}
		if found {
			row = append(row, aggregate.Property{Name: f.columns[i].name, Value: valueOf(text, numeric)})
		}
	}
	own := work.Of(maxFilterWork)
	holds := f.condition.Holds(row, &own)
	if own.Overdrawn() {
		d.budget.Exceed()
		d.budget.Budget.Spend(maxFilterWork)
	}
	return d.budget.Spend(own.Used()) && holds
}

// valueOf converts the text of a column.
func valueOf(text []byte, numeric bool) aggregate.Value {
	v := aggregate.TextOf(string(text))
	if numeric {
		if x, ok := schema.ParseNumber(v.Text); ok {
			return aggregate.NumberOf(x)
		}
	}
	return v
}
