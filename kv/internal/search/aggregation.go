package search

import (
	"iter"
	"math"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/paging"
	"diskv/kv/internal/command"
	"diskv/kv/internal/search/aggregate"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// The properties that a row of FT.AGGREGATE has beside those of its document.
const keyProperty, scoreProperty = "__key", "__score"

// aggregator is one call of FT.AGGREGATE.
type aggregator struct {
	options
	call   *command.Call
	steps  aggregate.Pipeline
	cursor *cursorOptions // nil without WITHCURSOR

	reading       *reading
	env           aggregate.Env
	found         index.Stream
	columns       []column // of the loads
	needsDocument bool     // a load is more than the key
}

// aggregation implements FT.AGGREGATE index query ...
func aggregation(c *command.Call) {
	a := &aggregator{options: newOptions(), call: c}
	if !begin(c) || !payForArguments(c) {
		return
	}
	if err := a.readOptions(); failed(c, err) {
		return
	}
	a.reading = read(c)
	if a.reading == nil || !a.parseQuery(c) {
		return
	}
	a.chooseOrder()
	a.reading = a.reading.covering(&a.request)
	if a.reading == nil {
		return
	}
	a.env = aggregate.Env{Budget: c.Budget, Params: a.params, Chance: c.Chance, Level: c.Level}
	var table paging.Table
	if a.cursor != nil {
		table = reachCursors(c)
	}
	switch {
	case table != nil:
		a.replyFirstPage(table)
	case c.Sink != nil && !a.steps.HoldsRows():
		a.replyInTwoPasses()
	default:
		a.reply()
	}
}

func (a *aggregator) readOptions() error {
	w := schema.WordsAt(a.call.Level, a.call.Args[3:])
	for w.More() {
		switch option := w.Option(); option {
		case "ADDSCORES":
			a.request.Scores = true
		case "WITHCURSOR":
			a.cursor = readCursor(a.call, w)
		default:
			if !a.steps.Read(option, w) {
				a.read(option, w)
			}
		}
	}
	return w.Err()
}

// chooseOrder lets the index sort the matches of a KNN, and find the few rows that a first SORTBY on a number would keep.
func (a *aggregator) chooseOrder() {
	req, def := &a.request, a.reading.index.Def
	req.Limit = math.MaxInt
	if knn := req.Query.Nearest; knn != nil {
		if def.Find(knn.Fields[0]) >= 0 {
			req.SortBy = knn.As
		}
		return
	}
	top, ok := a.steps.Top()
	loadsArrays := def.JSON && a.dialect >= 3
	if !ok || !req.Walks || loadsArrays {
		return
	}
	if i := def.Find(top.Attribute); i >= 0 && def.Fields[i].Type == schema.Numeric {
		req.SortBy = top.Attribute
		req.Descending = top.Descending
		req.Limit = top.Rows
	}
}

// start plans the query, and binds the steps to the schema. It returns nil after an overdrawn budget too.
func (a *aggregator) start() (err error) {
	c, r := a.call, a.reading
	if c.Has(release.StreamedQueries) {
		a.found, err = r.index.Stream(a.request, r.source, c.Budget)
	} else {
		a.found.Result, err = r.index.Search(a.request, r.source, c.Budget)
	}
	if err != nil || !c.Going() {
		return err
	}
	given := slices.Clone(a.found.Distances)
	if a.request.Scores {
		given = append(given, scoreProperty)
	}
	if err := a.steps.Bind(given, func(name string) bool { return name == keyProperty || r.index.Def.Find(name) >= 0 }); err != nil {
		return err
	}
	if !a.steps.Groups() {
		a.env.Total = a.found.Count()
	}
	a.needsDocument = a.steps.LoadAll
	for _, l := range a.steps.Loads {
		a.columns = append(a.columns, r.entry.column(l.From, l.As, c.Budget))
		a.needsDocument = a.needsDocument || l.From != keyProperty
	}
	return nil
}

// run starts the aggregation and calls use, both within its TIMEOUT. It reports whether the call goes on.
func (a *aggregator) run(use func()) (ok bool) {
	return a.compute(a.call, func() error {
		if err := a.start(); err != nil || !a.call.Going() {
			return err
		}
		use()
		return a.env.Err()
	})
}

// reply collects all results, and then appends them.
func (a *aggregator) reply() {
	var rows []aggregate.Row
	if a.run(func() { rows = a.steps.Run(&a.env, a.rows) }) {
		a.appendResults(len(rows), slices.Values(rows))
	}
}

// replyInTwoPasses sends any number of rows from a view without holding them. The first pass finds their number and any error.
func (a *aggregator) replyInTwoPasses() {
	n := 0
	count := func() {
		for range a.results {
			n++
		}
	}
	if !a.run(count) {
		return
	}
	defer func(before bool) { a.call.NoTouch = before }(a.call.NoTouch)
	a.call.NoTouch = true // the first pass has counted the accesses
	a.appendResults(n, a.results)
}

func (a *aggregator) appendResults(n int, rows iter.Seq[aggregate.Row]) {
	c := a.call
	if a.cursor != nil {
		c.Array(2)
		defer c.Number(0)
	}
	beginResults(c, a.env.Total, n)
	for row := range rows {
		if !c.Going() {
			return
		}
		appendRow(c, row)
	}
}

func appendRow(c *command.Call, row aggregate.Row) {
	c.Out = resp.AppendMap(c.Out, 2)
	name(c, "extra_attributes")
	c.Out = resp.AppendMap(c.Out, len(row))
	for _, p := range row {
		c.Texts(p.Name)
		appendValue(c, p.Value)
	}
	endRow(c)
}

// results yields the rows of the last step.
func (a *aggregator) results(yield func(aggregate.Row) bool) { a.steps.Results(&a.env, a.rows)(yield) }

// rows yields the first row of each match.
func (a *aggregator) rows(yield func(aggregate.Row) bool) {
	c := a.call
	for matches := range a.found.Batches() {
		for i := range matches {
			row, held := a.holdRow(&matches[i])
			more := c.Spend(work.Entry*(1+len(a.found.Distances))) && yield(row)
			c.Budget.Free(held)
			if !more {
				return
			}
		}
	}
}

// holdRow is firstRow, but frees all other memory that the reading of the document has taken.
func (a *aggregator) holdRow(m *index.Match) (row aggregate.Row, held int) {
	c := a.call
	if !c.Has(release.StreamedQueries) {
		return a.firstRow(m)
	}
	c.Budget.Enter()
	row, held = a.firstRow(m)
	c.Budget.Leave()
	c.Budget.Hold(held)
	return row, held
}

// firstRow loads the row of a match, and holds the memory of its texts.
func (a *aggregator) firstRow(m *index.Match) (row aggregate.Row, held int) {
	c := a.call
	row = make(aggregate.Row, 0, len(a.columns)+2)
	for k, name := range a.found.Distances {
		if x, ok := a.found.Distance(k, m); ok {
			row = append(row, aggregate.Property{Name: name, Value: aggregate.NumberOf(x)})
		}
	}
	if a.request.Scores {
		row = row.With(scoreProperty, aggregate.NumberOf(m.Score))
	}
	var doc *document
	if a.needsDocument {
		doc = a.reading.open(m.Key)
	}
	row, held = a.reading.load(row, m, doc, a.columns, a.dialect)
	if !a.steps.LoadAll {
		return row, held
	}
	for field, value := range doc.all(a.dialect) {
		if c.Spend(work.Entry+4*len(row)+len(value)) && row.Get(string(field)).Kind == aggregate.Null && c.Budget.Hold(len(value)) {
			held += len(value)
			row = append(row, aggregate.Property{Name: string(field), Value: aggregate.TextOf(string(value))})
		}
	}
	return row, held
}

// load adds the columns to a row, and holds the memory of their texts.
func (r *reading) load(row aggregate.Row, m *index.Match, doc *document, columns []column, dialect int) (loaded aggregate.Row, held int) {
	for i := range columns {
		text, numeric, ok := m.Key, false, true
		if columns[i].field != keyProperty {
			text, numeric, ok = doc.get(&columns[i], dialect)
		}
		if !r.call.Spend(work.Entry+4*len(row)+len(text)) || !ok || !r.call.Budget.Hold(len(text)) {
			continue
		}
		held += len(text)
		row = row.With(columns[i].name, valueOf(text, numeric))
	}
	return row, held
}

func appendValue(c *command.Call, v aggregate.Value) {
	switch v.Kind {
	case aggregate.Null:
		c.Null()
	case aggregate.List:
		c.Array(len(v.List))
		for _, element := range v.List {
			appendValue(c, element)
		}
	default:
		c.Texts(v.String())
	}
}
