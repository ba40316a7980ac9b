package kv

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"diskv/internal/seq"
)

var sortCommands = []*Spec{
	{"sort", -2, Write | DenyOOM | MovableKeys | sortOptions | dangerous, 1, 1, 1, "RO access, OW update", manyValues, "generic", "1.0.0", "O(N*log(N))", "Return or store the elements of a collection in order", nil, sortElements},
	{"sort_ro", -2, ReadOnly | MovableKeys | sortOptions | dangerous, 1, 1, 1, "RO access", manyValues, "generic", "7.0.0", "O(N*log(N))", "SORT without STORE", nil, sortElements},
}

// sortPattern names a value for each element: "#", "before*after" or "before*after->field".
type sortPattern struct {
	itself, starred      bool
	before, after, field []byte
}

func parseSortPattern(text []byte) *sortPattern {
	p := &sortPattern{itself: is(text, "#")}
	p.before, p.after, p.starred = bytes.Cut(text, []byte("*"))
	if after, field, _ := bytes.Cut(p.after, []byte("->")); len(field) > 0 {
		p.after, p.field = after, field
	}
	return p
}

// follow returns the value that a pattern names. A key of another type counts as absent.
func (c *call) follow(p *sortPattern, element []byte) (value []byte, found bool) {
	if p.itself {
		return element, true
	}
	if size := len(p.before) + len(element) + len(p.after); !p.starred || size > MaxKey || !c.spend(size) {
		return nil, false
	}
	key := slices.Concat(p.before, element, p.after)
	if c.inScript && c.s.observer != nil && !c.spec.IsWrite() {
		c.s.observer.Read(key)
	}
	crossed := c.crossed
	c.crossed = true // the key may be in any shard
	it, found := c.get(key)
	switch c.crossed = crossed; {
	case found && p.field == nil && it.kind() == TypeString && c.spend(it.valueLen()):
		return it.value(), true
	case found && p.field != nil && it.kind() == TypeHash:
		h := dictionary{c.collectionOf(it)}
		return h.get(p.field)
	}
	return nil, false
}

// sortQuery has the options of SORT.
type sortQuery struct {
	window
	by                          *sortPattern
	get                         []*sortPattern
	descending, alpha, unsorted bool
	destination                 int // a position among the arguments, or 0
}

func (c *call) sortQuery() (q sortQuery, ok bool) {
	itself := &sortPattern{itself: true}
	q.count, q.by, ok = -1, itself, true
	for i := 2; i < len(c.args) && ok; i++ {
		switch arg, left := c.args[i], len(c.args)-i-1; {
		case is(arg, "ASC"), is(arg, "DESC"):
			q.descending = is(arg, "DESC")
		case is(arg, "ALPHA"):
			q.alpha = true
		case is(arg, "LIMIT") && left >= 2:
			q.window, ok = c.window(i + 1)
			q.offset, i = max(q.offset, 0), i+2
		case is(arg, "STORE") && left >= 1 && c.spec.IsWrite():
			i++
			q.destination = i
		case is(arg, "BY") && left >= 1:
			i++
			q.by = parseSortPattern(c.args[i])
			q.unsorted = q.unsorted || !q.by.starred
			ok = c.spend(workEntry+len(c.args[i])) && (!q.by.starred || c.mayFollow("BY"))
		case is(arg, "GET") && left >= 1:
			i++
			q.get = append(q.get, parseSortPattern(c.args[i]))
			ok = c.spend(workEntry+len(c.args[i])) && c.mayFollow("GET")
		default:
			c.fail(errSyntax)
			return q, false
		}
	}
	if q.unsorted {
		q.by = itself
	}
	if q.get == nil {
		q.get = append(q.get, itself)
	}
	return q, ok
}

// mayFollow reports whether an option may read any key. If not, it fails the call.
func (c *call) mayFollow(option string) bool {
	switch {
	case c.s.group != 0:
		c.fail("ERR " + option + " option of SORT denied in Cluster mode.")
	case !c.mayReadAll():
		c.fail("ERR " + option + " option of SORT denied due to insufficient ACL permissions.")
	default:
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

// rows returns the elements to sort. If their own order stays, it returns only the window.
func (q *sortQuery) rows(v *collection) []sortRow {
	from, to, head := 0, v.len(), 0
	if v.kind == TypeZSet {
		from, head = firstRank(&v.entries), scoreBytes
	} else if v.kind == TypeSet && v.entries.Form == hashedForm {
		head = hashBytes
	}
	reverse := q.unsorted && q.descending && v.kind != TypeSet
	if q.unsorted {
		from, to = q.narrow(from, to, reverse)
	}
	if !v.c.spend(workEntry / 2 * (to - from)) {
		return nil
	}
	rows := make([]sortRow, 0, to-from)
	for i, e := range v.walk(from, to, reverse) {
		rows = append(rows, sortRow{element: e.Key[head:], arrival: i})
	}
	return rows
}

// sort returns the window of the sorted rows, or false if the command is finished.
func (q *sortQuery) sort(c *call, rows []sortRow) ([]sortRow, bool) {
	size := 0
	for i := 0; i < len(rows) && c.going(); i++ {
		row := &rows[i]
		weight, found := c.follow(q.by, row.element)
		if !q.alpha {
			number, clipped, ok := c.lenientDouble(weight)
			if !ok || clipped {
				c.fail("ERR One or more scores can't be converted into double")
				return nil, false
			}
			row.number, row.text = number, row.element
		} else if found {
			row.number, row.text = 1, weight
		}
		size += len(row.text)
	}
	if !c.spend(sortWork(len(rows), size)) {
		return nil, false
	}
	slices.SortFunc(rows, func(a, b sortRow) int {
		order := compareScored(scored{a.text, a.number}, scored{b.text, b.number})
		if q.descending {
			order = -order
		}
		return cmp.Or(order, a.arrival-b.arrival)
	})
	from, to := q.narrow(0, len(rows), false)
	return rows[from:to], true
}

// results yields the value of each GET for each row, and whether it exists.
func (q *sortQuery) results(c *call, rows []sortRow) iter.Seq2[[]byte, bool] {
	return func(yield func([]byte, bool) bool) {
		for i := range rows {
			for _, p := range q.get {
				if !c.spend(workStep) || !yield(c.follow(p, rows[i].element)) {
					return
				}
			}
		}
	}
}

// sortElements implements SORT and SORT_RO key [option ...].
func sortElements(c *call) {
	if c.checking() {
		return
	}
	q, ok := c.sortQuery()
	if !ok {
		return
	}
	v := c.collectionAmong(c.args[1], TypeList, TypeSet, TypeZSet)
	if q.unsorted && v.kind == TypeSet && (q.destination != 0 || c.inScript) {
		q.unsorted, q.alpha = false, true // as in Redis, whose sets have no fixed order
	}
	rows := q.rows(&v)
	if !q.unsorted {
		if rows, ok = q.sort(c, rows); !ok {
			return
		}
	}
	if q.destination != 0 {
		q.store(c, rows)
		return
	}
	c.array(len(rows) * len(q.get))
	for value, found := range q.results(c, rows) {
		if found {
			c.bytes(value)
		} else {
			c.null()
		}
	}
}

// store replaces the destination by a list of the results.
func (q *sortQuery) store(c *call, rows []sortRow) {
	n := len(rows) * len(q.get)
	out := newPrefixBuilder(seq.Seq{}, n)
	for value := range q.results(c, rows) {
		if e := (seq.Entry{Key: value}); c.spend(2*workStep + len(value)) {
			c.noteEntry(e, 0)
			out.add(e)
		}
	}
	result := c.replacement(c.args[q.destination], TypeList)
	result.entries = out.flush()
	result.save("sortstore")
	c.number(n)
}
