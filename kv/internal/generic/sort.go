package generic

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

var sortCommands = command.Group("generic", []command.Entry{
	{Name: "sort", Arity: -2, Flags: command.Write | command.DenyOOM | command.MovableKeys | command.InDangerous | command.ArityOnly, Keys: command.OneKey("RO access, OW update"),
		Run: sortElements, Reply: command.ManyValues, Layout: command.SortOptions,
		Syntax: "@key [BY:/by-pattern] [LIMIT:(#offset #count)] [GET:/get-pattern+] [ASC|DESC] [ALPHA] [STORE:@destination]",
		Since:  "1.0.0", Complexity: "O(N*log(N))", Summary: "Return or store the elements of a collection in order"},
	{Name: "sort_ro", Arity: -2, Flags: command.ReadOnly | command.MovableKeys | command.InDangerous | command.ArityOnly, Keys: command.OneKey("RO access"),
		Run: sortElements, Reply: command.ManyValues, Layout: command.SortOptions,
		Syntax: "@key [BY:/by-pattern] [LIMIT:(#offset #count)] [GET:/get-pattern+] [ASC|DESC] [ALPHA]",
		Since:  "7.0.0", Complexity: "O(N*log(N))", Summary: "SORT without STORE"},
})

// sortPattern names a value for each element: "#", "before*after" or "before*after->field".
type sortPattern struct {
	itself, starred      bool
	before, after, field []byte
}

func parseSortPattern(text []byte) *sortPattern {
	p := &sortPattern{itself: command.Is(text, "#")}
	p.before, p.after, p.starred = bytes.Cut(text, []byte("*"))
	if after, field, _ := bytes.Cut(p.after, []byte("->")); len(field) > 0 {
		p.after, p.field = after, field
	}
	return p
}

// follow returns the value that a pattern names, and the item that it has loaded. A key of another type counts as absent.
func follow(c *command.Call, p *sortPattern, element []byte) (value []byte, it keyspace.Item, found bool) {
	if p.itself {
		return element, it, true
	}
	if size := len(p.before) + len(element) + len(p.after); !p.starred || size > keyspace.MaxKey || !c.Spend(size) {
		return nil, it, false
	}
	key := slices.Concat(p.before, element, p.after)
	if c.InScript && !c.Spec.IsWrite() {
		c.Env.Read(key)
	}
	crossed := c.Crossed
	c.Crossed = true // the key may be in any shard
	it, found = c.Get(key)
	c.Crossed = crossed
	switch {
	case found && p.field == nil && it.Kind() == keyspace.TypeString && c.Spend(it.ValueLen()):
		if it.Paged() {
			return c.AppendRange(nil, it, 0, it.ValueLen()), it, true
		}
		return it.Flat(), it, true
	case found && p.field != nil && it.Kind() == keyspace.TypeHash:
		h := draft.AsHash(draft.Of(c, it))
		value, found = h.Get(p.field)
		return value, it, found
	}
	return nil, it, false
}

// sortQuery has the options of SORT.
type sortQuery struct {
	value.Window
	by                          *sortPattern
	get                         []*sortPattern
	descending, alpha, unsorted bool
	destination                 int // a position among the arguments, or 0
}

func parseSortQuery(c *command.Call) (q sortQuery, ok bool) {
	itself := &sortPattern{itself: true}
	q.Count, q.by = -1, itself
	p := value.OptionsFrom(c, 2)
	for p.More() {
		switch {
		case p.Flag("ASC"):
			q.descending = false
		case p.Flag("DESC"):
			q.descending = true
		case p.Flag("ALPHA"):
			q.alpha = true
		case p.Takes("LIMIT", 2):
			q.Window = p.Window()
			q.Offset = max(q.Offset, 0)
		case c.Spec.IsWrite() && p.Takes("STORE", 1):
			q.destination = p.Skip(1)
		case p.Takes("BY", 1):
			text := p.Bytes()
			q.by = parseSortPattern(text)
			q.unsorted = q.unsorted || !q.by.starred
			p.Check(c.Spend(work.Entry+len(text)) && (!q.by.starred || mayFollow(c, "BY", q.by)))
		case p.Takes("GET", 1):
			text := p.Bytes()
			q.get = append(q.get, parseSortPattern(text))
			p.Check(c.Spend(work.Entry+len(text)) && mayFollow(c, "GET", q.get[len(q.get)-1]))
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if q.unsorted {
		q.by = itself
	}
	if q.get == nil {
		q.get = append(q.get, itself)
	}
	return q, p.OK()
}

// staysIn reports whether all keys of a pattern are in one shard, because a tag precedes the star.
func (p *sortPattern) staysIn(c *command.Call, id shard.ID) bool {
	return !p.starred || p.tagged() && c.Spend(work.Hash*len(p.before)) && shard.Of(p.before) == id
}

func (p *sortPattern) tagged() bool {
	_, rest, _ := bytes.Cut(p.before, []byte("{"))
	return bytes.IndexByte(rest, '}') > 0
}

// mayFollow reports whether an option may read the keys of its pattern. If not, it fails the call.
func mayFollow(c *command.Call, option string, p *sortPattern) bool {
	switch {
	case c.Env.Sharded() && !c.Has(release.TaggedSortPatterns):
		c.Fail("ERR " + option + " option of SORT denied in Cluster mode.")
	case c.Env.Sharded() && !p.staysIn(c, c.Shard):
		c.Fail("ERR " + option + " option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.")
	case !c.MayReadAll():
		c.Fail("ERR " + option + " option of SORT denied due to insufficient ACL permissions.")
	default:
		if p.starred && (!p.tagged() || shard.Of(p.before) != c.Shard) {
			c.Env.CountClusterRefusal(c, command.UntaggedPattern, p.before)
		}
		return true
	}
	return false
}

// sortRow is an element with its weight.
type sortRow struct {
	element []byte
	text    []byte  // decides between equal numbers
	number  float64 // with ALPHA: 1 if the weight exists
	arrival int     // decides between equal weights
}

// sortRowBytes is the memory of a row.
const sortRowBytes = 64

// span returns the range of the entries to sort, their direction, and the bytes before the element
// in each key. If their own order stays, it returns only the window.
func (q *sortQuery) span(v *draft.Collection) (from, to int, reverse bool, head int) {
	to = v.Len()
	if v.Kind == keyspace.TypeZSet {
		from, head = draft.FirstRank(&v.Entries), draft.ScoreBytes
	} else if v.Kind == keyspace.TypeSet && v.Entries.Form == draft.HashedForm {
		head = draft.HashBytes
	}
	reverse = q.unsorted && q.descending && v.Kind != keyspace.TypeSet
	if q.unsorted {
		from, to = q.Narrow(from, to, reverse)
	}
	return from, to, reverse, head
}

// elements returns the number of elements in the window, and yields them in their order. It
// returns nil if the command is finished.
func (q *sortQuery) elements(v *draft.Collection) (n int, elements iter.Seq[[]byte]) {
	from, to, reverse, head := q.span(v)
	partial := q.partial(v)
	if to-from > value.FewToSort && draft.MayBatch(v.C) && !partial {
		return q.manyElements(v)
	}
	if !v.C.Spend(work.Entry/2*(to-from)) || partial && !v.C.Budget.Hold(sortRowBytes*(to-from)) {
		return 0, nil
	}
	rows := make([]sortRow, 0, to-from)
	for i, e := range v.Walk(from, to, reverse) {
		rows = append(rows, sortRow{element: e.Key[head:], arrival: i})
		v.C.Budget.Pass(work.Step)
	}
	if !q.unsorted {
		var ok bool
		rows, ok = q.sort(v.C, rows, partial)
		if !ok {
			return 0, nil
		}
	}
	return len(rows), func(yield func([]byte) bool) {
		for i := range rows {
			if !yield(rows[i].element) {
				return
			}
		}
	}
}

// manyElements is elements in bulk. The key in the batch is the number and the text of the row.
// With ALPHA, one byte stands for the number, and the value is the element.
func (q *sortQuery) manyElements(v *draft.Collection) (n int, elements iter.Seq[[]byte]) {
	from, to, reverse, head := q.span(v)
	if q.unsorted {
		return to - from, func(yield func([]byte) bool) {
			v.Walk(from, to, reverse)(func(_ int, e seq.Entry) bool { return yield(e.Key[head:]) })
		}
	}
	batch, key, numberBytes := draft.NewBatch(v.C), []byte(nil), draft.ScoreBytes
	if q.alpha {
		numberBytes = 1
	}
	if q.descending {
		batch.NewestFirst() // so the reversed ranks keep the order of arrival
	}
	textIsElement := !q.alpha || q.by.itself
	for _, e := range v.Each(from, to) {
		row := sortRow{element: e.Key[head:]}
		if !q.weigh(v.C, &row) {
			return 0, nil
		}
		if q.alpha {
			key = append(key[:0], byte(row.number))
		} else {
			key = binary.BigEndian.AppendUint64(key[:0], draft.ScoreOrder(row.number))
		}
		key = v.C.Budget.Append(key, row.text)
		if textIsElement {
			row.element = nil
		}
		batch.Add(key, row.element)
	}
	from, to = q.Narrow(0, batch.Len(), q.descending)
	if !batch.Sort(from, to) {
		return 0, nil
	}
	return to - from, func(yield func([]byte) bool) {
		for e := range batch.Ranks(from, to, q.descending) {
			if textIsElement {
				e.Value = e.Key[numberBytes:]
			}
			if !yield(e.Value) {
				return
			}
		}
	}
}

// weigh gives a row its weight. It returns false if the call has failed.
func (q *sortQuery) weigh(c *command.Call, row *sortRow) bool {
	weight, it, found := follow(c, q.by, row.element)
	if !q.alpha {
		number, clipped, ok := value.LenientDouble(c, weight)
		if !ok || clipped {
			c.Fail("ERR One or more scores can't be converted into double")
			return false
		}
		row.number, row.text = number, row.element
		c.Unload(it)
	} else if found {
		row.number, row.text = 1, weight
	}
	return true
}

// sort returns the window of the sorted rows, or false if the command is finished.
func (q *sortQuery) sort(c *command.Call, rows []sortRow, partial bool) ([]sortRow, bool) {
	size := 0
	for i := 0; i < len(rows) && c.Going(); i++ {
		if !q.weigh(c, &rows[i]) {
			return nil, false
		}
		size += len(rows[i].text)
	}
	from, to := q.Narrow(0, len(rows), false)
	if partial {
		(&quicksort{c, rows, from, to, q.descending}).sort(0, len(rows))
		return rows[from:to], c.Going()
	}
	if !c.Spend(work.Sort(len(rows), size)) {
		return nil, false
	}
	slices.SortFunc(rows, func(a, b sortRow) int {
		order := draft.CompareScored(draft.Scored{Member: a.text, Score: a.number}, draft.Scored{Member: b.text, Score: b.number})
		if q.descending {
			order = -order
		}
		return cmp.Or(order, a.arrival-b.arrival)
	})
	return rows[from:to], true
}

// results yields the value of each GET for each element, and whether it exists.
func (q *sortQuery) results(c *command.Call, elements iter.Seq[[]byte]) iter.Seq2[[]byte, bool] {
	return func(yield func([]byte, bool) bool) {
		for element := range elements {
			for _, p := range q.get {
				if !c.Spend(work.Step) {
					return
				}
				text, it, found := follow(c, p, element)
				if !yield(text, found) {
					return
				}
				c.Unload(it)
			}
		}
	}
}

// sortElements implements SORT and SORT_RO key [option ...].
func sortElements(c *command.Call) {
	q, ok := parseSortQuery(c)
	if !ok {
		return
	}
	v := draft.OpenAmong(c, c.Args[1], keyspace.TypeList, keyspace.TypeSet, keyspace.TypeZSet)
	if q.unsorted && v.Kind == keyspace.TypeSet && (q.destination != 0 || c.InScript) {
		q.unsorted, q.alpha = false, true // as in Redis, whose sets have no fixed order
	}
	n, elements := q.elements(&v)
	if elements == nil {
		return
	}
	n *= len(q.get)
	if q.destination != 0 {
		q.store(c, n, elements)
		return
	}
	c.Array(n)
	for value, found := range q.results(c, elements) {
		if found {
			c.Bytes(value)
		} else {
			c.Null()
		}
	}
}

// store replaces the destination by a list of the n results.
func (q *sortQuery) store(c *command.Call, n int, elements iter.Seq[[]byte]) {
	result := draft.Replacement(c, c.Args[q.destination], keyspace.TypeList)
	if draft.MayBatch(c) {
		out := result.Insert(0)
		for value := range q.results(c, elements) {
			out.Add(value, nil)
		}
		out.Finish()
	} else {
		out := draft.NewPrefixBuilder(seq.Seq{}, n)
		for value := range q.results(c, elements) {
			if e := (seq.Entry{Key: value}); c.Spend(2*work.Step + len(value)) {
				draft.AdmitEntry(c, e, 0)
				out.Add(e)
			}
		}
		result.Entries = out.Flush()
	}
	result.Save("sortstore")
	c.Number(n)
}
