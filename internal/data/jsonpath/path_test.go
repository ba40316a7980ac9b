package jsonpath

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/jsondoc"
)

const sample = `{"a":[0,1,2,3,4],"b c":{"a":1.0},"x:y":"^a.a$","u":[{"n":"Ada","age":36,"t":["x"]},{"n":"bob","age":7.5},{"n":"ana","t":["x"]}]}`

// counter is a budget with a limit.
type counter struct{ used, limit int }

func (c *counter) Spend(work int) bool { c.used += work; return c.used <= c.limit }
func (c *counter) Hold(int) bool       { return c.used <= c.limit }
func (c *counter) Pass(int) bool       { return c.used <= c.limit }

func rootOf(tb testing.TB, text string, b jsondoc.Budget) jsondoc.Node {
	tb.Helper()
	v, err := jsondoc.Parse([]byte(text), jsondoc.Free)
	require.NoError(tb, err)
	return jsondoc.Root(jsondoc.Build(v), b)
}

func TestMatches(t *testing.T) {
	for text, want := range map[string]string{
		"$.a[1]": "1", "a[-1]": "4", `.["b c"].a`: "1.0", `['b c']["\u0061"]`: "1.0", "$.x:y": `"^a.a$"`, "$.a[5]": "", "$.a[-6]": "", "$.a.b": "", "$a": "",
		"$.a[*]": "0 1 2 3 4", "$.a[3, 0,3]": "3 0 3", "$.a[1:3]": "1 2", "$.a[-2:]": "3 4", "$.a[::2]": "0 2 4", "$.a[::-2]": "4 2 0", "$.a[::0]": "",
		"$.a[:99999999999999999999]": "0 1 2 3 4", "$..a": "[0,1,2,3,4] 1.0", "$..t[0]": `"x" "x"`, "$.u.[1].*": `"bob" 7.5`, "..age": "36 7.5",
		"$.a[?(@>2)]": "3 4", "$.a[?@ <= 1.0]": "0 1", "$.a[?(@==$['b c'].a)]": "1", "$.u[?(@.age)].n": `"Ada" "bob"`, "$.u[?(!@.age)].n": `"ana"`,
		`$.u[?(@.n>"b" || @.age>30 && @.t)].n`: `"Ada" "bob"`, `$.u[?((@.n>"b" || @.age>30) && @.t)].n`: `"Ada"`, "$.u[?(@.age!=36)].n": `"bob" "ana"`,
		"$.u[?(@.t==$.u[0].t)].n": `"Ada" "ana"`, "$.u[?(@.p==@.q)]": "", `$.u[?(@.t[?(@=='x')])].age`: "36", `$.u[?(@.age<"9")]`: "",
		`$.u[?(@.n=~"(?i)^a")].n`: `"Ada" "ana"`, `$.u[?(@.n=~$.x:y)].n`: `"ana"`, `$.u[?(@.n=~"\bb\w")].n`: `"bob"`, `$.u[?(@.n=~"(")]`: "",
		`$.u[?(@.n=~"*b")]`: "", `$.u[?(@.n=~"é|^b|\Q\p")].n`: `"bob"`,
	} {
		path, err := Compile([]byte(text), jsondoc.Free)
		require.NoError(t, err, text)
		var got []string
		path.Each(rootOf(t, sample, jsondoc.Free), func(n jsondoc.Node) bool {
			got = append(got, string(n.AppendJSON(nil)))
			return true
		})
		require.Equal(t, want, strings.Join(got, " "), text)
	}
}

func TestFaultsHaveTheirPlace(t *testing.T) {
	for text, want := range map[string]string{
		"$.a[": `position 5, "$.a[ ---->>>> ", expected a quoted name`, "": "expected a name", "$..": "expected a name", "a b": "expected . or [",
		"$['a": "the end of the string", "$[1 2]": ", or ]", "$[?(@.a==x)]": "true, false or null", "$[?(@.a]": "an operator or )",
		"$[?" + strings.Repeat("(", 1000): "at most 64 filters", strings.Repeat(".a", MaxBytes): "more than 65536 bytes",
		`$[?@=~"` + strings.Repeat("a{1000}", 100) + `"]`:       "a smaller regular expression",
		`$[?@=~"[\\\\]` + strings.Repeat("a{1000}", 100) + `"]`: "a smaller regular expression",
		`$[?@=~"\Q[\E` + strings.Repeat("a{1000}", 100) + `"]`:  "a smaller regular expression",
		`$[?@=~"[a\pL]"]`: `without \p`, `$[?@=~"(?i)é"]`: "only ASCII", `$[?@=~"(?si:[a-\x{fff}])"]`: "only ASCII",
		"$.a\xff": "not valid UTF-8", "$['\xc3']": "not valid UTF-8",
	} {
		_, err := Compile([]byte(text), jsondoc.Free)
		require.ErrorContains(t, err, want)
	}
}

// Each of these would take years.
func TestWalksEndWithTheBudget(t *testing.T) {
	deep := strings.Repeat("[", 100) + strings.Repeat("]", 100)
	for _, text := range []string{"$" + strings.Repeat("..*", 20), "$" + strings.Repeat("[0,0]", 60), "$" + strings.Repeat("..[?$", 20) + ".a" + strings.Repeat("]", 20)} {
		path, err := Compile([]byte(text), jsondoc.Free)
		require.NoError(t, err)
		b := &counter{limit: 1 << 20}
		path.Each(rootOf(t, deep, b), func(jsondoc.Node) bool { return true })
		require.InDelta(t, b.limit, b.used, 1<<18, text)
	}
}

func FuzzPlacesLeadToTheirMatches(f *testing.F) {
	for _, text := range []string{"$..*", `u[?(@.n=~"a{2}[b-c]" || !(@.age<=1e1))]['n',"t"]`, "$.a[-1,1:4:2]"} {
		f.Add(text)
	}
	v, _ := jsondoc.Parse([]byte(sample), jsondoc.Free)
	entries := jsondoc.Build(v)
	f.Fuzz(func(t *testing.T, text string) {
		b := &counter{limit: 1 << 22}
		path, err := Compile([]byte(text), b)
		if err != nil {
			return
		}
		path.EachPlace(jsondoc.Root(entries, b), func(n jsondoc.Node, place jsondoc.Place) bool {
			there, found := jsondoc.Edit(&entries, nil, jsondoc.Free).Find(place)
			require.True(t, found)
			require.True(t, jsondoc.Equal(there, n, true) || !b.Spend(0))
			return true
		})
	})
}
