// Package aggregate has the steps of FT.AGGREGATE after its query: APPLY, FILTER, GROUPBY, SORTBY and LIMIT.
//
// Rows stream through the steps, and only groups and sorted rows stay in memory. The result follows from the rows and their
// order alone, on every processor, because a script can store it.
package aggregate

import (
	"cmp"
	"fmt"
	"iter"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// Pipeline is a row of steps. The zero value has none.
type Pipeline struct {
	// Loads are the properties that each row begins with, if its document has them. LoadAll adds all fields.
	Loads   []Load
	LoadAll bool

	steps   []step
	grouped bool
	sorting *sorting // the last step, if a LIMIT may still bound it
}

// Load takes an attribute, a field of a hash or a JSONPath into a property.
type Load struct{ From, As string }

type step struct {
	uses, sets []string
	groups     bool // only the properties in sets remain
	limits     bool
	sorting    *sorting // nil for other steps
	run        func(e *Env, rows iter.Seq[Row]) iter.Seq[Row]
}

// Env is the world of one run.
type Env struct {
	Budget *work.Budget
	Params map[string]string
	Chance func() *rand.Rand
	Level  release.Level
	// Total begins as the number of rows, and ends as that of the results without any limit.
	Total int

	err error
}

func (e *Env) failf(format string, args ...any) Value {
	if e.err == nil {
		e.err = quoted.Errorf(format, args...)
	}
	return Value{}
}

// Err returns the error that has ended the run.
func (e *Env) Err() error { return e.err }

// spend pays for work, and reports whether the run goes on.
func (e *Env) spend(units int) bool { return e.err == nil && e.Budget.Spend(units) }

// maxSteps bounds the nesting of the iterators, and maxName the time to find a property. The numbers belong to the log format.
const maxSteps, maxName = 1024, 1024

// Read consumes the arguments of an option, and reports whether the option is a step.
func (p *Pipeline) Read(option string, w *schema.Words) bool {
	switch option {
	case "LOAD":
		p.readLoad(w)
	case "APPLY":
		p.readApply(w)
	case "FILTER":
		p.readFilter(w)
	case "GROUPBY":
		p.steps = append(p.steps, readGroup(w))
		p.grouped = true
		p.sorting = nil
	case "SORTBY":
		p.readSort(w)
	case "LIMIT":
		p.readLimit(w)
	default:
		return false
	}
	if len(p.steps) > maxSteps {
		w.Failf("an aggregation has at most %d steps", maxSteps)
	}
	return true
}

func property(word string) string { return strings.TrimPrefix(word, "@") }

func (p *Pipeline) readLoad(w *schema.Words) {
	if p.grouped {
		w.Failf("LOAD cannot follow GROUPBY; put it before")
	}
	if w.Take("*") {
		p.LoadAll = true
		return
	}
	w.Counted(func(w *schema.Words) {
		for w.More() {
			l := Load{From: property(w.Text())}
			l.As = l.From
			if w.Take("AS") {
				l.As = w.Text()
			}
			p.Loads = append(p.Loads, l)
		}
	})
}

func (p *Pipeline) readApply(w *schema.Words) {
	source := w.Text()
	name := source
	if w.Take("AS") {
		name = w.Text()
	}
	x, uses := compile(source, w)
	p.steps = append(p.steps, step{uses: uses, sets: []string{name}, run: func(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
		return func(yield func(Row) bool) {
			for row := range rows {
				v := x(e, row)
				row = row.With(name, v)
				size := v.size()
				more := e.spend(work.Entry+4*len(row)+size/16) && e.Budget.Hold(size) && yield(row)
				e.Budget.Free(size)
				if !more {
					return
				}
			}
		}
	}})
}

func (p *Pipeline) readFilter(w *schema.Words) {
	x, uses := compile(w.Text(), w)
	p.steps = append(p.steps, step{uses: uses, run: func(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
		return func(yield func(Row) bool) {
			for row := range rows {
				switch passes := x(e, row).truth(); {
				case !e.spend(work.Step):
					return
				case !passes:
					e.Total--
				case !yield(row):
					return
				}
			}
		}
	}})
}

// defaultSorted is the number of rows that SORTBY passes on without MAX or LIMIT, as in Redis.
const defaultSorted = 10

type sorting struct {
	keys []sortKey
	max  int  // the rows that it passes on
	own  bool // max is from MAX
	at   int  // its place among the steps
}

type sortKey struct {
	name       string
	descending bool
}

func (p *Pipeline) readSort(w *schema.Words) {
	s := &sorting{max: defaultSorted, at: len(p.steps)}
	var uses []string
	w.Counted(func(w *schema.Words) {
		for w.More() {
			key := sortKey{name: property(w.Text())}
			key.descending = !w.Take("ASC") && w.Take("DESC")
			s.keys, uses = append(s.keys, key), append(uses, key.name)
		}
	})
	if w.Take("MAX") {
		if n := w.Count(); n > 0 {
			s.max, s.own = n, true
		}
	}
	if s.at > 0 && p.steps[s.at-1].limits && p.sorting == nil { // as in Redis, both make one step in either order
		s.at, s.max = s.at-1, unlimited
	}
	p.steps, p.sorting = slices.Insert(p.steps, s.at, step{uses: uses, sorting: s, run: s.run}), s
}

const unlimited = 1 << 30

// compareRows puts null last in both directions.
func compareRows(keys []sortKey, a, b Row) int {
	for _, key := range keys {
		x, y := a.Get(key.name), b.Get(key.name)
		if key.descending || x.Kind == Null || y.Kind == Null {
			x, y = y, x
		}
		if c := compare(x, y); c != 0 {
			return c
		}
	}
	return 0
}

func (s *sorting) run(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
	type numbered struct {
		Row
		n int
	}
	return func(yield func(Row) bool) {
		var best []numbered
		trim := func() {
			slices.SortFunc(best, func(a, b numbered) int {
				e.Budget.Pass(work.Step)
				return cmp.Or(compareRows(s.keys, a.Row, b.Row), a.n-b.n)
			})
			for ; len(best) > s.max; best = best[:len(best)-1] {
				e.Budget.Free(best[len(best)-1].size())
			}
		}
		n := 0
		for row := range rows {
			n++
			each := max(len(s.keys), 1) * (work.Step + len(row) + row.size()/16)
			if !e.spend(each*bits.Len(uint(min(n, 2*s.max)))) || !e.Budget.Hold(row.size()) {
				return
			}
			best = append(best, numbered{row, n})
			if len(best) > 2*s.max {
				trim()
			}
		}
		trim()
		for i := 0; i < len(best) && e.spend(work.Step); i++ {
			e.Budget.Free(best[i].size())
			if !yield(best[i].Row) {
				return
			}
		}
	}
}

func (p *Pipeline) readLimit(w *schema.Words) {
	offset := w.Count()
	end := offset + w.Count()
	switch s := p.sorting; {
	case s == nil || s.own:
	case s.at == len(p.steps)-1:
		s.max, s.own = min(end, unlimited), true
	default:
		s.max = unlimited // a filter may lie between
	}
	p.steps = append(p.steps, step{limits: true, run: func(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
		return func(yield func(Row) bool) {
			n := 0
			for row := range rows {
				n++
				if n > end || !e.spend(work.Step) || n > offset && !yield(row) {
					return
				}
			}
		}
	}})
}

// Bind checks that each step has its properties, and loads those that the documents can give. Each row begins with the given ones.
func (p *Pipeline) Bind(given []string, loadable func(name string) bool) error {
	has, longest := map[string]bool{}, 0
	for _, name := range given {
		has[name], longest = true, max(longest, len(name))
	}
	for _, l := range p.Loads {
		has[l.As], longest = true, max(longest, len(l.As))
	}
	grouped := false
	for _, s := range p.steps {
		for _, name := range s.uses {
			longest = max(longest, len(name))
			switch {
			case has[name]:
			case !grouped && loadable(name):
				p.Loads, has[name] = append(p.Loads, Load{name, name}), true
			case grouped || !p.LoadAll:
				return quoted.Errorf("the property %.64q is not loaded nor in the schema; LOAD it, or keep it in GROUPBY", name)
			}
		}
		if s.groups {
			grouped, has = true, map[string]bool{}
		}
		for _, name := range s.sets {
			has[name], longest = true, max(longest, len(name))
		}
	}
	if longest > maxName {
		return fmt.Errorf("the name of a property has at most %d bytes; give a shorter one after AS", maxName)
	}
	return nil
}

// Groups reports whether the pipeline has a GROUPBY, so that the number of its first rows does not matter.
func (p *Pipeline) Groups() bool { return p.grouped }

// HoldsRows reports whether some step keeps its results in memory. Any other pipeline gives the same results in each run.
func (p *Pipeline) HoldsRows() bool {
	return p.grouped || slices.ContainsFunc(p.steps, func(s step) bool { return s.sorting != nil })
}

// Top describes a pipeline that uses only the first rows in the order of one attribute.
type Top struct {
	Attribute  string
	Descending bool
	Rows       int
}

// Top returns false unless the first step is such a SORTBY.
func (p *Pipeline) Top() (_ Top, ok bool) {
	if len(p.steps) == 0 || p.steps[0].sorting == nil {
		return Top{}, false
	}
	s := p.steps[0].sorting
	if len(s.keys) != 1 || s.max >= unlimited {
		return Top{}, false
	}
	key := s.keys[0]
	renamed := slices.ContainsFunc(p.Loads, func(l Load) bool { return l.As == key.name && l.From != key.name })
	return Top{key.name, key.descending, s.max}, !renamed
}

// Results passes rows through the steps, which may change and keep them.
func (p *Pipeline) Results(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
	for _, s := range p.steps {
		rows = s.run(e, rows)
	}
	return rows
}

// Run collects the results. After an error or an overdrawn budget they have no meaning.
func (p *Pipeline) Run(e *Env, rows iter.Seq[Row]) (results []Row) {
	for row := range p.Results(e, rows) {
		if !e.spend(work.Step) || !e.Budget.Hold(valueMemory+row.size()) {
			break
		}
		results = append(results, row)
	}
	return results
}
