package aggregate

import (
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// reducer folds a property over the rows of a group.
type reducer struct {
	function string
	of, as   string
	quantile float64
	sample   int
	by       []sortKey // of FIRST_VALUE
}

// fold is the state of a reducer for one group.
type fold struct {
	n         int
	sum, mean float64 // sum also has the minimum, the maximum, or the squared deviations
	values    []Value
	seen      map[string]bool
	first     Row
}

const foldMemory = 96

type grouping struct {
	by       []string
	reducers []reducer
}

func readGroup(w *schema.Words) step {
	g := new(grouping)
	for _, name := range w.List() {
		g.by = append(g.by, property(name))
	}
	s := step{uses: slices.Clone(g.by), sets: slices.Clone(g.by), groups: true, run: g.run}
	for w.Take("REDUCE") {
		r := readReducer(w)
		g.reducers, s.sets = append(g.reducers, r), append(s.sets, r.as)
		if r.function != "COUNT" {
			s.uses = append(s.uses, r.of)
		}
		for _, key := range r.by {
			s.uses = append(s.uses, key.name)
		}
	}
	return s
}

func readReducer(w *schema.Words) reducer {
	const maxSample = 1000
	r := reducer{function: w.Option()}
	ahead := *w
	words := ahead.List()
	w.Counted(func(w *schema.Words) {
		if r.function != "COUNT" {
			r.of = property(w.Text())
		}
		switch r.function {
		case "COUNT", "COUNT_DISTINCT", "COUNT_DISTINCTISH", "SUM", "MIN", "MAX", "AVG", "STDDEV", "TOLIST":
		case "QUANTILE":
			r.quantile = w.Float(0, 1)
		case "RANDOM_SAMPLE":
			r.sample = w.Int(0, maxSample)
		case "FIRST_VALUE":
			if w.Take("BY") {
				key := sortKey{name: property(w.Text())}
				key.descending = !w.Take("ASC") && w.Take("DESC")
				r.by = []sortKey{key}
			}
		default:
			w.Failf("diskv does not support the reducer %s", r.function)
		}
	})
	for i := range words {
		words[i] = property(words[i])
	}
	r.as = text.Lower("__generated_alias" + r.function + strings.Join(words, ","))
	if w.Take("AS") {
		r.as = w.Text()
	}
	return r
}

type group struct {
	row   Row
	folds []fold
}

// run yields the groups in the order of their first rows.
func (g *grouping) run(e *Env, rows iter.Seq[Row]) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		var groups []*group
		var key []byte
		var chance *rand.Rand
		byKey, values := map[string]*group{}, make(Row, len(g.by))
		add := func(row Row) bool {
			size := values.size() // one large value may stand in it many times
			defer e.Budget.Free(size)
			if !e.Budget.Hold(size) || !e.spend(work.Entry+size) {
				return false
			}
			key = key[:0]
			for _, p := range values {
				key = p.Value.appendKey(key)
			}
			to := byKey[string(key)]
			if to == nil {
				to = &group{slices.Clone(values), make([]fold, len(g.reducers))}
				byKey[string(key)], groups = to, append(groups, to)
				e.Budget.Hold(valueMemory + len(key) + size + foldMemory*len(g.reducers))
			}
			for i := 0; i < len(g.reducers) && e.spend(work.Step+4*len(row)); i++ {
				if g.reducers[i].sample > 0 && chance == nil {
					chance = e.Chance()
				}
				g.reducers[i].add(e, &to.folds[i], row, chance)
			}
			return e.spend(0)
		}
		for row := range rows {
			if !g.combine(e, row, values, add) {
				return
			}
		}
		e.Total = len(groups)
		for _, each := range groups {
			for i := 0; i < len(g.reducers) && e.spend(4*len(each.row)); i++ {
				each.row = each.row.With(g.reducers[i].as, g.reducers[i].result(e, &each.folds[i]))
			}
			if !e.spend(work.Step) || !yield(each.row) {
				return
			}
		}
	}
}

// combine sets the values of each group to which a row belongs, and calls add. A list puts it into a group for each element.
func (g *grouping) combine(e *Env, row, values Row, add func(Row) bool) bool {
	turns := make([]int, len(g.by))
	for {
		carry := true
		for i, name := range g.by {
			if !e.spend(4 * len(row)) {
				return false
			}
			v := row.Get(name)
			if list := v.List; len(list) > 0 {
				v = list[turns[i]]
				if carry {
					turns[i] = (turns[i] + 1) % len(list)
					carry = turns[i] == 0
				}
			}
			values[i] = Property{name, v}
		}
		if more := add(row); !more || carry {
			return more
		}
	}
}

func (r *reducer) add(e *Env, f *fold, row Row, chance *rand.Rand) {
	v := row.Get(r.of)
	switch r.function {
	case "COUNT":
		f.n++
	case "FIRST_VALUE":
		f.n++
		if e.spend(row.size()/16) && (f.n == 1 || compareRows(r.by, row, f.first) < 0) {
			e.Budget.Free(f.first.size())
			e.Budget.Hold(row.size())
			f.first = row
		}
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH":
		f.addDistinct(e, v)
	case "TOLIST":
		for _, element := range v.List {
			f.addDistinct(e, element)
		}
		if v.Kind != List {
			f.addDistinct(e, v)
		}
	case "RANDOM_SAMPLE":
		if v.Kind == Null || r.sample == 0 || !e.spend(4*len(v.List)) {
			return
		}
		f.n++
		if f.n <= r.sample {
			f.values = append(f.values, v)
			e.Budget.Hold(v.size())
		} else if i := chance.IntN(f.n); i < r.sample {
			e.Budget.Free(f.values[i].size())
			e.Budget.Hold(v.size())
			f.values[i] = v
		}
	default:
		if x, ok := v.number(); ok {
			r.addNumber(e, f, x)
		}
	}
}

func (f *fold) addDistinct(e *Env, v Value) {
	key := v.appendKey(nil)
	if e.spend(work.Entry+v.size()) && v.Kind != Null && !f.seen[string(key)] && e.Budget.Hold(2*v.size()) {
		if f.seen == nil {
			f.seen = map[string]bool{}
		}
		f.seen[string(key)], f.values = true, append(f.values, v)
	}
}

func (r *reducer) addNumber(e *Env, f *fold, x float64) {
	f.n++
	switch r.function {
	case "MIN", "MAX":
		if f.n == 1 || r.function == "MIN" && x < f.sum || r.function == "MAX" && x > f.sum {
			f.sum = x
		}
	case "STDDEV": // Welford's method
		deviation := x - f.mean
		f.mean += deviation / float64(f.n)
		f.sum += float64(deviation * (x - f.mean))
	case "QUANTILE":
		if e.spend(work.Order) && e.Budget.Hold(valueMemory) {
			f.values = append(f.values, NumberOf(x))
		}
	default:
		f.sum += x
	}
}

// withoutNumbers has the results of Redis 8 for a group that has no number.
var withoutNumbers = map[string]float64{"MIN": math.Inf(1), "MAX": math.Inf(-1), "SUM": math.NaN()}

func (r *reducer) result(e *Env, f *fold) Value {
	if x, ok := withoutNumbers[r.function]; ok && f.n == 0 && e.Level >= release.EmptyGroups {
		return NumberOf(x)
	}
	switch r.function {
	case "COUNT":
		return NumberOf(float64(f.n))
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH":
		return NumberOf(float64(len(f.values)))
	case "FIRST_VALUE":
		return f.first.Get(r.of)
	case "TOLIST", "RANDOM_SAMPLE":
		return Value{Kind: List, List: f.values}
	case "AVG":
		return NumberOf(f.sum / float64(f.n))
	case "STDDEV":
		return NumberOf(math.Sqrt(f.sum / float64(max(f.n-1, 1))))
	case "QUANTILE":
		if len(f.values) == 0 {
			return NumberOf(math.NaN())
		}
		slices.SortFunc(f.values, compare)
		return f.values[max(int(math.Ceil(r.quantile*float64(len(f.values))))-1, 0)]
	}
	return NumberOf(f.sum)
}
