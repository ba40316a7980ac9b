package search

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/search/aggregate"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// searchOptions are the options of FT.SEARCH.
type searchOptions struct {
	options
	offset                        int
	noContent, sortKeys, payloads bool
	returns                       []aggregate.Load // nil: everything
	filters                       []*query.Node
	excerpts                      excerpts
}

func readSearch(c *command.Call) (*searchOptions, error) {
	const defaultLimit = 10
	o, w := &searchOptions{options: newOptions()}, schema.WordsAt(c.Level, c.Args[3:])
	o.request.Limit, o.request.ByScore = defaultLimit, true
	for w.More() {
		switch option := w.Option(); option {
		case "NOCONTENT":
			o.noContent = true
		case "WITHSCORES":
			o.request.Scores = true
		case "WITHSORTKEYS":
			o.sortKeys = true
		case "WITHPAYLOADS":
			o.payloads = true
		case "LIMIT":
			o.offset = w.Count()
			o.request.Limit = o.offset + w.Count()
		case "SORTBY":
			o.request.SortBy = strings.TrimPrefix(w.Text(), "@")
			o.request.Descending = !w.Take("ASC") && w.Take("DESC")
		case "RETURN":
			o.returns = []aggregate.Load{}
			w.Counted(o.readReturns)
		case "HIGHLIGHT":
			o.excerpts.readHighlight(w)
		case "SUMMARIZE":
			o.excerpts.readSummarize(w)
		case "FILTER", "GEOFILTER":
			o.readFilter(option, w)
		default:
			o.read(option, w)
		}
	}
	o.noContent = o.noContent || o.returns != nil && len(o.returns) == 0
	return o, w.Err()
}

func (o *searchOptions) readReturns(w *schema.Words) {
	seen := map[string]bool{}
	for w.More() {
		l := aggregate.Load{From: w.Text()}
		l.As = l.From
		if w.Take("AS") {
			l.As = w.Text()
		}
		if !seen[l.As] {
			seen[l.As], o.returns = true, append(o.returns, l)
		}
	}
}

func (o *searchOptions) readFilter(option string, w *schema.Words) {
	var n *query.Node
	var err error
	if option == "FILTER" {
		n, err = query.NewRange(w.Text(), w.Text(), w.Text())
	} else {
		n, err = query.NewCircle(w.Text(), w.Text(), w.Text(), w.Text(), w.Text())
	}
	o.filters = append(o.filters, n)
	if err != nil {
		w.Failf("%w", err)
	}
}

// addFilters joins FILTER and GEOFILTER with the parsed query.
func (o *searchOptions) addFilters() {
	if q := o.request.Query; o.filters != nil {
		q.Filter = query.New(query.And, append(o.filters, q.Filter)...)
	}
}

// search implements FT.SEARCH index query ...
func search(c *command.Call) {
	if !begin(c) || !payForArguments(c) {
		return
	}
	o, err := readSearch(c)
	if failed(c, err) {
		return
	}
	r := read(c)
	if r == nil || !o.parseQuery(c) {
		return
	}
	o.addFilters()
	r = r.covering(&o.request)
	if r == nil {
		return
	}
	var found *index.Result
	if !o.compute(c, func() (err error) {
		found, err = r.index.Search(o.request, r.source, c.Budget)
		return err
	}) {
		return
	}
	if x := &o.excerpts; x.wanted() && !o.noContent {
		x.words = found.Words(c.Budget)
		x.chinese = r.index.SplitsChinese()
		if failed(c, x.bind(r.index.Def, o.returns != nil && o.dialect < 3, c.Budget)) {
			return
		}
	}
	page := found.Matches[min(o.offset, len(found.Matches)):]
	content := newContent(r, o, found)
	beginResults(c, found.Total, len(page))
	for i := 0; i < len(page) && c.Going(); i++ {
		o.appendRow(c, &page[i], content)
	}
}

func (o *searchOptions) appendRow(c *command.Call, m *index.Match, content *content) {
	entries := 2
	for _, has := range []bool{o.request.Scores, o.payloads, o.sortKeys, !o.noContent} {
		if has {
			entries++
		}
	}
	c.Out = resp.AppendMap(c.Out, entries)
	name(c, "id")
	c.Bytes(m.Key)
	if o.request.Scores {
		name(c, "score")
		c.Out = resp.AppendDouble(c.Out, m.Score)
	}
	if o.payloads {
		name(c, "payload")
		content.appendPayload(c, m)
	}
	if o.sortKeys {
		name(c, "sortkey")
		appendSortKey(c, m.Sort)
	}
	if !o.noContent {
		content.append(c, m)
	}
	endRow(c)
}

func appendSortKey(c *command.Call, v index.Value) {
	switch {
	case v.Kind == index.None:
		c.Null()
	case v.Kind != index.Number:
		c.Bytes(append([]byte("$"), v.Bytes...))
	case math.IsInf(v.Number, 0):
		c.Texts("#" + aggregate.Format(v.Number))
	default:
		c.Texts("#" + strconv.FormatFloat(v.Number, 'g', 17, 64))
	}
}

// content selects the values of each document in a reply. As in Redis, the distances come first, and then the value of SORTBY.
type content struct {
	reading   *reading
	found     *index.Result
	excerpts  *excerpts
	dialect   int
	distances []aggregate.Load
	columns   []column
	all       bool
	pairs     [][]byte
}

func newContent(r *reading, o *searchOptions, found *index.Result) *content {
	t := &content{reading: r, found: found, excerpts: &o.excerpts, dialect: o.dialect, all: o.returns == nil}
	loads := o.returns
	if t.all {
		for _, name := range found.Distances {
			loads = append(loads, aggregate.Load{From: name, As: name})
		}
		if by := o.request.SortBy; by != "" && !slices.Contains(found.Distances, by) {
			loads = append(loads, aggregate.Load{From: by, As: by})
		}
	}
	for _, l := range loads {
		r.call.Spend(work.Step * len(found.Distances))
		if slices.Contains(found.Distances, l.From) {
			t.distances = append(t.distances, l)
		} else {
			t.columns = append(t.columns, r.entry.column(l.From, l.As, r.call.Budget))
		}
	}
	return t
}

func (t *content) appendPayload(c *command.Call, m *index.Match) {
	var values []index.Value
	if def := t.reading.index.Def; def.PayloadField != "" {
		values = t.reading.open(m.Key).AppendValues(nil, len(def.Fields)+schema.PayloadField)
	}
	if len(values) > 0 && (values[0].Kind == index.Raw || values[0].Kind == index.String) {
		c.Bytes(values[0].Bytes)
	} else {
		c.Null()
	}
}

func (t *content) append(c *command.Call, m *index.Match) {
	const pairMemory = 48
	doc, pairs := t.reading.open(m.Key), t.pairs[:0]
	for _, l := range t.distances {
		if x, ok := t.found.Distance(slices.Index(t.found.Distances, l.From), m); c.Spend(work.Score+work.Step*len(t.found.Distances)) && ok {
			pairs = append(pairs, []byte(l.As), []byte(aggregate.Format(x)))
		}
	}
	for i := 0; i < len(t.columns) && c.Spend(work.Step); i++ {
		if text, _, ok := doc.get(&t.columns[i], t.dialect); ok {
			pairs = append(pairs, []byte(t.columns[i].name), t.excerpts.apply([]byte(t.columns[i].field), text, c.Budget))
		}
	}
	if t.all {
		for field, value := range doc.all(t.dialect) {
			if len(t.columns) == 0 || t.columns[0].name != string(field) {
				pairs = append(pairs, field, t.excerpts.apply(field, value, c.Budget))
			}
		}
	}
	c.Budget.Hold(pairMemory * max(len(pairs)-len(t.pairs), 0))
	name(c, "extra_attributes")
	c.Out = resp.AppendMap(c.Out, len(pairs)/2)
	for _, b := range pairs {
		c.Bytes(b)
	}
	t.pairs = pairs[:max(len(pairs), len(t.pairs))]
}
