package json

import (
	"math"
	"slices"
	"strconv"

	"diskv/internal/data/jsondoc"
	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/lua/portable"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
)

// exists fails the call for an absent key.
func (r request) exists() bool {
	if !r.Existed {
		r.C.Fail(errNoKey)
	}
	return r.Existed
}

// change is a command that edits each match of one kind, and has a result for it.
type change[R any] struct {
	wants     func(jsondoc.Node) bool
	complaint string // ends the error for a legacy path without such a match
	// refuse may return the error for a match. It sees all of them before the first edit.
	refuse func(match) string
	edit   func(match) R
	reply  func(R)
	listed bool // a legacy path gets all results too, and not only the last one
	// seed returns the value with which a missing match begins; see [request.withSeeds]. nil: none is created.
	seed func() jsondoc.Value
}

// resultBytes bounds the memory for the result of a match.
const resultBytes = 48

func (ch change[R]) run(r request) {
	c := r.C
	if !r.exists() {
		return
	}
	all, count := r.matches(r.path, ch.wants)
	if ch.seed != nil && c.DeepPaths != deeppaths.Off {
		all, count = r.withSeeds(ch.seed(), all, count)
	}
	if len(all) == 0 && r.path.Legacy() {
		c.Fail(errNoPath(r.pathText, ch.complaint))
		return
	}
	for i := 0; ch.refuse != nil && i < len(all) && c.Spend(work.Step); i++ {
		switch refusal := ch.refuse(all[i]); {
		case refusal != "" && r.Changed: // by its seeds
			c.Budget.Abandon(refusal)
			return
		case refusal != "":
			c.Fail(refusal)
			return
		}
	}
	if !c.Budget.Hold(count * resultBytes) {
		return
	}
	type result struct {
		value  R
		edited bool
	}
	results, last := make([]result, count), 0
	for _, m := range all {
		found := true
		if r.Changed {
			m.Node, found = r.Find(m.place)
		}
		if !found || !c.Going() {
			return
		}
		results[m.rank], last = result{ch.edit(m), true}, max(last, m.rank)
	}
	r.Save(c.Spec.Name)
	if r.path.Legacy() && !ch.listed {
		ch.reply(results[last].value)
		return
	}
	c.Array(count)
	for i := 0; i < count && c.Room(frameBytes); i++ {
		if results[i].edited {
			ch.reply(results[i].value)
		} else {
			c.Null()
		}
	}
}

const notAnArray = " or not an array"

// printerBytes is the memory of a printer besides its text.
const printerBytes = 192

// insert runs JSON.ARRAPPEND or JSON.ARRINSERT with the values from argument i on. position gives the index
// for a length.
func insert(c *command.Call, i int, seed func() jsondoc.Value, position func(length int) int) {
	const valueBytes = 32
	r, ok := begin(c, 2)
	var values []jsondoc.Value
	depth := 0
	for ; ok && i < len(c.Args); i++ {
		var v jsondoc.Value
		v, ok = parse(c, i)
		values, depth = draft.Append(c, values, v, valueBytes), max(depth, v.Depth())
	}
	if !ok {
		return
	}
	change[int]{
		wants: is(jsondoc.Array), complaint: notAnArray, reply: c.Number, seed: seed,
		refuse: func(m match) string {
			if length := m.Len(); position(length) < 0 || position(length) > length {
				return errBounds
			}
			if !admits([]match{m}, depth+1) {
				return errTooDeep
			}
			return ""
		},
		edit: func(m match) int {
			length := m.Len()
			r.Editor.Splice(m.place, position(length), position(length), values...)
			return length + len(values)
		},
	}.run(r)
}

func emptyArray() jsondoc.Value { return jsondoc.Empty(jsondoc.Array) }

// arrayAppend implements JSON.ARRAPPEND key path value [value ...].
func arrayAppend(c *command.Call) { insert(c, 3, emptyArray, func(length int) int { return length }) }

// arrayInsert implements JSON.ARRINSERT key path index value [value ...].
func arrayInsert(c *command.Call) {
	if index, ok := integer(c, 3, 0); ok && index < 0 {
		insert(c, 4, nil, func(length int) int {
			if length == 0 && c.FromValkey {
				return 0
			}
			return length + index
		})
	} else if ok && index == 0 {
		insert(c, 4, emptyArray, func(int) int { return 0 })
	} else if ok {
		insert(c, 4, nil, func(int) int { return index })
	}
}

// arrayPop implements JSON.ARRPOP key [path [index]].
func arrayPop(c *command.Call) {
	if !atMost(c, 4) {
		return
	}
	index, ok := integer(c, 3, -1)
	if !ok {
		return
	}
	if r, ok := begin(c, 2); ok {
		change[*jsondoc.Printer]{
			wants: is(jsondoc.Array), complaint: notAnArray,
			edit: func(m match) *jsondoc.Printer {
				i := clamp(index, m.Len())
				element, found := m.At(i)
				if !found {
					return nil
				}
				text := jsondoc.NewPrinter(jsondoc.Style{}, c.Budget)
				text.Value(element)
				c.Budget.Hold(printerBytes + min(text.Len(), command.PartBytes))
				r.Editor.Splice(m.place, i, i+1)
				return text
			},
			reply: func(text *jsondoc.Printer) {
				if text == nil {
					c.Null()
				} else {
					replyText(c, text)
				}
			},
		}.run(r)
	}
}

// arrayTrim implements JSON.ARRTRIM key path start stop. Both ends are inclusive.
func arrayTrim(c *command.Call) {
	var stop int
	start, ok := integer(c, 3, 0)
	if ok {
		stop, ok = integer(c, 4, 0)
	}
	if !ok {
		return
	}
	if r, ok := begin(c, 2); ok {
		change[int]{wants: is(jsondoc.Array), complaint: notAnArray, reply: c.Number, edit: func(m match) int {
			length := m.Len()
			from, to := clamp(start, length), clamp(stop, length)+1
			if c.FromValkey { // no index counts from the end
				from, to = max(start, 0), min(stop+1, length)
			}
			if start >= length || from >= to || length == 0 {
				r.Set(m.place, jsondoc.Empty(jsondoc.Array))
				return 0
			}
			r.Editor.Splice(m.place, to, length)
			r.Editor.Splice(m.place, 0, from)
			return to - from
		}}.run(r)
	}
}

// stringAppend implements JSON.STRAPPEND key [path] value.
func stringAppend(c *command.Call) {
	if !atMost(c, 4) {
		return
	}
	pathAt := 2
	if len(c.Args) == 3 {
		pathAt = 3 // absent
	}
	r, ok := begin(c, pathAt)
	if !ok {
		return
	}
	v, ok := parse(c, len(c.Args)-1)
	if !ok {
		return
	}
	text := v.Node(c.Budget).Text()
	change[int]{
		wants: is(jsondoc.String), complaint: " or not a string", reply: c.Number,
		seed: func() jsondoc.Value { return jsondoc.StringValue(nil) },
		refuse: func(m match) string {
			if c.FromValkey && (slices.Contains(text, 0) || slices.Contains(m.Text(), 0)) { // Valkey cuts both there
				return errValkeyMeaning
			}
			if v.Kind() != jsondoc.String {
				return errKind("string", v.Kind())
			}
			return ""
		},
		edit: func(m match) int {
			length := m.Len()
			r.Append(m.place, text)
			return length + len(text)
		},
	}.run(r)
}

// toggle implements JSON.TOGGLE key path.
func toggle(c *command.Call) {
	r, ok := begin(c, 2)
	if !ok {
		return
	}
	reply := c.Yes
	if r.path.Legacy() {
		reply = func(b bool) { c.Texts(strconv.FormatBool(b)) }
	}
	change[bool]{wants: is(jsondoc.Bool), complaint: " or not a bool", reply: reply, edit: func(m match) bool {
		next := !m.Bool()
		r.Set(m.place, jsondoc.BoolValue(next))
		return next
	}}.run(r)
}

// arithmetic is an operation on two integers, and on other numbers.
type arithmetic struct {
	exact func(a, b int64) (result int64, fits bool)
	float func(a, b float64) float64
}

func (op arithmetic) apply(a, b jsondoc.Node) (result jsondoc.Value, refusal string) {
	x, xExact := a.Int()
	if y, yExact := b.Int(); xExact && yExact {
		n, fits := op.exact(x, y)
		if !fits {
			return result, "ERR numeric overflow"
		}
		return jsondoc.IntValue(n), ""
	}
	f := op.float(a.Float(), b.Float())
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return result, errNotNumber
	}
	return jsondoc.FloatValue(f), ""
}

// compute implements a command with the arguments "key path number". A fraction has the digits of its JSON
// text, because the reply in RESP2 is made of them.
func compute(c *command.Call, apply func(a, b jsondoc.Node) (result jsondoc.Value, refusal string)) {
	r, ok := begin(c, 2)
	if !ok {
		return
	}
	v, ok := parse(c, 3)
	if !ok {
		return
	}
	operand := v.Node(c.Budget)
	var seed func() jsondoc.Value
	if c.Spec.Name == "json.numincrby" {
		seed = func() jsondoc.Value { return jsondoc.IntValue(0) }
	}
	change[jsondoc.Value]{
		wants: jsondoc.Node.IsNumber, complaint: " or does not contains a number", listed: true, seed: seed,
		refuse: func(m match) string {
			if !operand.IsNumber() {
				return "bad input number"
			}
			c.Spend(work.Score)
			_, refusal := apply(m.Node, operand)
			return refusal
		},
		edit: func(m match) jsondoc.Value {
			result, refusal := apply(m.Node, operand)
			if refusal != "" { // the path names this number more than once
				c.Budget.Abandon(refusal)
				return jsondoc.IntValue(0)
			}
			r.Set(m.place, result)
			return result
		},
		reply: func(result jsondoc.Value) {
			n := result.Node(c.Budget)
			if i, exact := n.Int(); exact {
				c.Out = resp.AppendInt(c.Out, i)
			} else {
				c.Out = append(n.AppendJSON(append(c.Out, ',')), "\r\n"...)
			}
		},
	}.run(r)
}

var addition = arithmetic{
	func(a, b int64) (int64, bool) { return a + b, a+b > a == (b > 0) },
	func(a, b float64) float64 { return a + b },
}

// increment implements JSON.NUMINCRBY key path value.
func increment(c *command.Call) {
	if c.FromValkey {
		compute(c, sumAsValkey)
		return
	}
	compute(c, addition.apply)
}

// multiply implements JSON.NUMMULTBY key path value.
func multiply(c *command.Call) {
	if c.FromValkey {
		compute(c, productAsValkey)
		return
	}
	compute(c, arithmetic{product, func(a, b float64) float64 { return a * b }}.apply)
}

// raise implements JSON.NUMPOWBY key path value.
func raise(c *command.Call) { compute(c, arithmetic{power, portable.Pow}.apply) }

func product(a, b int64) (int64, bool) {
	return a * b, a == 0 || a*b/a == b && (a != -1 || b != math.MinInt64)
}

func power(base, exponent int64) (result int64, fits bool) {
	if exponent > 2 && slices.Contains([]int64{-1, 0, 1}, base) {
		exponent = 2 - exponent%2
	}
	for result, fits = 1, exponent >= 0; fits && exponent > 0; exponent-- {
		result, fits = product(result, base)
	}
	return result, fits
}
