package aggregate

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

func show(v Value) string {
	switch v.Kind {
	case Null:
		return "null"
	case List:
		var parts []string
		for _, e := range v.List {
			parts = append(parts, show(e))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	return v.String()
}

// run passes 12 rows through the steps in words: n counts from 0, and t is a, b or c in turn.
func run(words ...[]byte) string {
	var p Pipeline
	w := schema.NewWords(words)
	for w.More() {
		if !p.Read(w.Option(), w) {
			w.Unknown()
		}
	}
	if w.Err() != nil {
		return w.Err().Error()
	}
	if err := p.Bind([]string{"n", "t"}, func(name string) bool { return name == "absent" }); err != nil {
		return err.Error()
	}
	budget := work.Of(1 << 22)
	e := &Env{Budget: &budget, Params: map[string]string{"p": "7"}, Chance: func() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }}
	rows := p.Run(e, func(yield func(Row) bool) {
		for n := 0; n < 12 && yield(Row{{"n", NumberOf(float64(n))}, {"t", TextOf("abc"[n%3:][:1])}}); n++ {
			continue
		}
	})
	if err := e.Err(); err != nil {
		return err.Error()
	}
	var lines []string
	for _, row := range rows {
		var cells []string
		for _, p := range row {
			cells = append(cells, show(p.Value))
		}
		lines = append(lines, strings.Join(cells, " "))
	}
	return strings.Join(lines, "; ")
}

var expressions = map[string]string{
	"1+2*3^2^0-4/8": "6.5", "-2^2": "-4", "(1+2)%2": "1", "1/0": "nan", "1e3+1e-1": "1000.1", "1/3": "0.333333333333", "2^62": "4611686018427387904",
	"1<2 && 'a'!='b' || !1": "1", "'10'>9": "1", "'10'>'9'": "0", "2>=2 && 2<=2": "1", "$p*2": "14",
	"@absent+1": "null", "@absent==NULL": "1", "@absent<1": "0", "exists(@absent)": "0", "case(@n, 'x'*2, @t)": "a",
	"log2(8)+log(1)+floor(-0.5)+abs(-2)": "4", "sqrt(-1)": "nan", "exp(1)": "2.71828182846", "log(0)": "-inf",
	`upper(substr("he\"llo", -4, 3))`: `"LL`, "contains('aXa','a')+contains('é','')": "5", "startswith(lower('ÄB'),'ä')": "1",
	"format('%s%%%s', 1.5, @absent)": "1.5%(null)", "split(' a, b;c,,', ',;')": "[a,b,c]", "strlen(to_str(100))": "3",
	"timefmt(86399)": "1970-01-01T23:59:59Z", "parsetime('2020-03-01 12', '%F %H')": "1583064000", "month(1583064000)": "1583020800",
	"dayofyear(1583064000)+dayofweek(day(1583064000))": "60", "floor(geodistance('0,0', 0, 1))": "111226",
	"'x'*2": `Error converting "x" to a number`, "nope(1)": `diskv does not support the function "nope"`,
	"abs()": "the function abs cannot take 0 arguments", "1 2": `Syntax error at offset 2 of the expression "1 2": expected an operator`,
}

func apply(x string) string {
	return strings.TrimPrefix(run([]byte("LIMIT"), []byte("0"), []byte("1"), []byte("APPLY"), []byte(x)), "0 a ")
}

func TestExpressions(t *testing.T) {
	for x, want := range expressions {
		require.Equal(t, want, apply(x), x)
	}
	require.Contains(t, apply(strings.Repeat("(", 1e5)), "too many operands")
}

var pipelines = map[string]string{
	"SORTBY 2 @n DESC":                             "11 c; 10 b; 9 a; 8 c; 7 b; 6 a; 5 c; 4 b; 3 a; 2 c",
	"SORTBY 4 @t DESC @n ASC MAX 2":                "2 c; 5 c",
	"SORTBY 1 @t LIMIT 10 5":                       "8 c; 11 c",
	"LIMIT 1 1 SORTBY 2 @n DESC":                   "10 b",
	"SORTBY 1 @n FILTER @n>9 LIMIT 1 1":            "11 c",
	"GROUPBY 0 REDUCE COUNT 0 REDUCE SUM 1 @n":     "12 66",
	"GROUPBY 1 @absent REDUCE TOLIST 1 @t":         "null [a,b,c]",
	"GROUPBY 1 @t REDUCE MAX 1 n AS m FILTER @m>9": "b 10; c 11",
	"FILTER @t=='b' GROUPBY 0 REDUCE MIN 1 n REDUCE AVG 1 n REDUCE STDDEV 1 n REDUCE QUANTILE 2 n 0.5 REDUCE COUNT_DISTINCT 1 t " +
		"REDUCE FIRST_VALUE 4 n BY n DESC REDUCE RANDOM_SAMPLE 2 t 2": "1 5.5 3.87298334621 4 1 10 [b,b]",
	"APPLY split('x,y') AS l GROUPBY 1 @l REDUCE COUNT 0": "x 12; y 12",
	"GROUPBY 1 @t SORTBY 1 @n":                            `the property "n" is not loaded nor in the schema; LOAD it, or keep it in GROUPBY`,
	"GROUPBY 0 REDUCE HLL 1 n":                            "diskv does not support the reducer HLL",
}

func TestPipelines(t *testing.T) {
	for words, want := range pipelines {
		require.Equal(t, want, run(bytes.Fields([]byte(words))...), words)
	}
}

func FuzzExpression(f *testing.F) {
	for x := range expressions {
		f.Add(x)
	}
	f.Fuzz(func(t *testing.T, x string) {
		first := apply(x)
		require.Equal(t, first, apply(x))
	})
}

func FuzzPipeline(f *testing.F) {
	for words := range pipelines {
		f.Add([]byte(words))
	}
	f.Fuzz(func(t *testing.T, words []byte) {
		first := run(bytes.Fields(words)...)
		require.Equal(t, first, run(bytes.Fields(words)...))
	})
}
