package query

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/work"
)

func show(n *Node) string {
	var parts []string
	for _, c := range n.Children {
		parts = append(parts, show(c))
	}
	for _, t := range n.Terms {
		parts = append(parts, fmt.Sprintf([]string{"%s", "'%s'", "%s*", "*%s", "*%s*", "w'%s'", "%s%%" + fmt.Sprint(t.Distance)}[t.Match], t.Text))
	}
	s := map[Kind]string{
		All: "*", Word: strings.Join(parts, ""), Tags: "{" + strings.Join(parts, "|") + "}", Missing: "missing",
		Range: fmt.Sprintf("[%v %v]", n.Min, n.Max), Circle: fmt.Sprint(n.Centre, n.Radius), Near: fmt.Sprintf("near(%d %v %s %s)", n.Count, n.Radius, n.Vector, n.As),
		And: "(" + strings.Join(parts, " ") + ")", Or: "(" + strings.Join(parts, "|") + ")", Not: "-" + strings.Join(parts, ""), Optional: "~" + strings.Join(parts, ""),
	}[n.Kind]
	if n.Fields != nil {
		s = strings.Join(n.Fields, ",") + ":" + s
	}
	if n.Weight != 1 || n.Slop >= 0 {
		s += fmt.Sprintf("<%v %d %v>", n.Weight, n.Slop, n.InOrder)
	}
	return s
}

func parsed(s string, dialect int) string {
	q, err := Parse(s, dialect, release.Current, map[string]string{"n": "5", "w": "a-b", "v": "blob"}, new(work.Of(1<<30)))
	switch {
	case err != nil:
		return err.Error()
	case q.Nearest != nil:
		return show(q.Filter) + " => " + show(q.Nearest)
	}
	return show(q.Filter)
}

var examples = []struct{ query, first, second string }{
	{`a b | "c" d`, "(((a b)|('c')<1 0 true>) d)", "((a b)|(('c')<1 0 true> d))"},
	{`-a b`, "-(a b)", "(-a b)"},
	{`@f:a b | c`, "((f:a f:b)|f:c)", "((f:a b)|c)"},
	{`@f|g:(a ~b*) @h:*c`, "((f,g:a ~f,g:b*) h:*c)", ""},
	{`a b* *c* %%d%%`, "(a b* *c* d%2)", ""},
	{`it's x\-y,3.5 u-v`, "((it s x-y 3.5 u) -v)", "(it s x-y 3.5 u -v)"},
	{`@t:'Fly high'`, "(t:Fly t:high)", "(t:'fly' t:'high')<1 0 true>"},
	{`-@t:{ a\ b | New York |c\** | "x|y"} @n:[(1 +inf]`, "(-t:{'a b'|'New York'|c**|'x|y'} n:[1.0000000000000002 +Inf])", ""},
	{`@n:[(inf inf] @g:[1 2 3 KM]`, "(n:[1 0] g:{1 2} 3000)", ""},
	{`(a b)=>{$weight: 2; $slop:1; $inorder:true}`, "(a b)<2 1 true>", ""},
	{`@m.k:({a}|{b\-c}) @m.n:[1 2] @m\.t:x`, "((m.k:{'a'}|m.k:{'b-c'}) m.n:[1 2] m.t:x)", ""},
	{`(*)`, "a star in parentheses needs DIALECT 2", "*"},
	{`@t:(@n:[0 1])`, "n:[0 1]", "a field cannot stand within"},
	{`@m.:x`, "expected a word", ""},
	{`{a}`, "expected a word", ""},
	{` . `, "()", ""},
	{`@t:{$w} $w @n:[-$n $n] @n!=3`, "needs DIALECT 2", "(t:{'a-b'} a-b n:[-5 5] -n:[3 3])"},
	{`ismissing(@t) w'a?*' @t:""`, "Syntax error", "(t:missing w'a?*' t:'')"},
	{`(*)=>[KNN $n @v $v EF_RUNTIME 9]`, "KNN needs DIALECT 2", "* => v:near(5 0 blob __v_score)"},
	{`@t:(a|b) => [knn 2 @v $v AS d]`, "KNN needs DIALECT 2", "(t:a|t:b) => v:near(2 0 blob d)"},
	{`@v:[VECTOR_RANGE 0.5 $v]=>{$YIELD_DISTANCE_AS: d}`, "needs DIALECT 2", "v:near(0 0.5 blob d)"},
	{`a (b`, `Syntax error at offset 4 near "": expected )`, ""},
	{`a:b`, `Syntax error at offset 1 near ":b"`, ""},
	{`@t:{}`, "expected a tag", ""},
	{`@n:[a 1]`, "is no number", ""},
	{`@g:[1 99 1 m]`, "a geo filter needs", ""},
	{`@g:[WITHIN x]`, "does not support GEOSHAPE", ""},
	{`a=>{$phonetic:true}`, "does not support the attribute phonetic", ""},
	{`$x`, "needs DIALECT 2", `no such parameter "x"`},
	{strings.Repeat("(", 9999), "at most 512 levels", ""},
}

func TestParse(t *testing.T) {
	for _, e := range examples {
		if e.second == "" {
			e.second = e.first
		}
		for i, want := range []string{e.first, e.second} {
			if got := parsed(e.query, 1+i); strings.Contains(got, "Syntax") || strings.Contains(got, "diskv") || strings.Contains(got, "PARAMS") {
				require.Contains(t, got, want, "%.80s in dialect %d", e.query, 1+i)
			} else {
				require.Equal(t, want, got, "%.80s in dialect %d", e.query, 1+i)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, e := range examples {
		f.Add(e.query)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for dialect := 1; dialect <= 2; dialect++ {
			q, err := Parse(s, dialect, release.Current, map[string]string{"n": "5"}, new(work.Of(1<<30)))
			require.NotEqual(t, q == nil, err == nil)
		}
	})
}
