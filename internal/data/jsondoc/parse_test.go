package jsondoc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/golden"
)

func mustParse(tb testing.TB, text string) Value {
	tb.Helper()
	v, err := Parse([]byte(text), Free)
	require.NoError(tb, err, "%.200s", text)
	return v
}

func textOf(entries seq.Seq) string { return string(Root(entries, Free).AppendJSON(nil)) }

// counter is a budget with a limit.
type counter struct{ used, limit int }

func (c *counter) Spend(work int) bool { c.used += work; return c.used <= c.limit }
func (c *counter) Hold(int) bool       { return c.used <= c.limit }
func (c *counter) Pass(int) bool       { return c.used <= c.limit }

func TestTextsComeBackAsInRedis(t *testing.T) {
	for _, same := range strings.Fields(`null true 0 63 64 -1 -128 -129 1.0 -0.0 0.1 19.95 0.00001 1e-6 1.5e300 1e16 5e-324 0.30000000000000004
		9223372036854775807 -9223372036854775808 18446744073709551615 "" "é😀" "\"\\\b\f\n\r\t\u0000\u001f" [] {} {"b":1,"a":[{},[]],"":null}`) {
		require.Equal(t, same, textOf(Build(mustParse(t, same))))
	}
	for text, want := range map[string]string{
		" [ 1 ,\n\t2 ]\r": "[1,2]", "-0": "-0.0", "1E2": "100.0", "1.50": "1.5", "1e-999": "0.0", "18446744073709551616": "1.8446744073709552e19",
		"-9223372036854775809": "-9.223372036854776e18", `"\u00e9\ud83d\ude00\/"`: `"é😀/"`, `{"a":1,"b":2,"a":[3]}`: `{"a":[3],"b":2}`,
	} {
		require.Equal(t, want, textOf(Build(mustParse(t, text))), text)
	}
}

func TestFaultsHaveTheirPlace(t *testing.T) {
	for text, want := range map[string]string{
		"": "EOF while parsing a value at line 1 column 0", "x": "expected value at line 1 column 1", "nul!": "expected ident at line 1 column 4",
		"[1,\n2,]": "trailing comma at line 2 column 3", "[1 2]": "expected `,` or `]` at line 1 column 4", "{a:1}": "key must be a string at line 1 column 2",
		`{"a" 1}`: "expected `:`", "1 1": "trailing characters at line 1 column 3", "01": "invalid number at line 1 column 2", "1.e1": "invalid number",
		"1e999": "number out of range", "[": "EOF while parsing a list", `"a`: "EOF while parsing a string", "\"\n\"": "control character",
		`"\x"`: "invalid escape", `"\ud800"`: "unexpected end of hex escape", `"\udc00"`: "lone leading surrogate", "\"\xff\"": "invalid unicode code point",
		strings.Repeat("1", 5000): "more than 4096 characters",
	} {
		_, err := Parse([]byte(text), Free)
		require.ErrorContains(t, err, want, text)
	}
}

func TestDeepNestingIsRefusedAtOnce(t *testing.T) {
	require.Equal(t, MaxDepth, mustParse(t, strings.Repeat("[", MaxDepth)+strings.Repeat("]", MaxDepth)).Depth())
	_, err := Parse(bytes.Repeat([]byte("["), 1<<20), &counter{limit: 10_000})
	require.EqualError(t, err, "recursion limit exceeded at line 1 column 129")
}

func TestGoldenForm(t *testing.T) {
	small := Build(mustParse(t, `{"a":[null,false,true,5,-300,19.95,1e2,1e-1,18446744073709551615,"x"]}`))
	require.Equal(t, golden.Hex(`
		00 01 00 29             // form, count; lengths of key and value
		85 27 0161 84 23        // object, "a", array
		80 81 82 45 89d4fe      // null, false, true, 5, -300
		a2961f 860000c842       // 1995 with two places; 100 in four bytes
		879a9999999999b93f 90ffffffffffffffff 0178`), small.Pack(nil))

	large := Build(mustParse(t, `{"z":[1,"`+strings.Repeat("s", 8200)+`"],"a":2}`))
	var entries []string
	for _, e := range large.Forward(0, large.Len()) {
		entries = append(entries, fmt.Sprintf("%x:%.4x", e.Key, e.Value))
	}
	require.Equal(t, strings.Fields(`:9301  01:93 016500:017a9202 016501:016142 016e61:01 016e7a:00  02:92 0265:41 0265:9103
		03:91 0365:73737373 0365:73737373 0365:73737373`), entries)
}

func TestDocumentsTakeAboutTheSizeOfTheirText(t *testing.T) {
	for text, share := range map[string]float64{
		`{"id":1234567,"name":"Ada Lovelace","tags":["a","b"],"price":19.95,"active":true,"address":{"city":"London"}}`: 0.8,
		`{"text":"some words","vector":[` + strings.Repeat("0.10000000149011612,-0.006929283,", 768) + `1]}`:            0.35,
		"[" + strings.Repeat(`{"id":1234567,"name":"Ada Lovelace"},`, 1000) + "1]":                                      0.9,
	} {
		entries := Build(mustParse(t, text))
		require.Less(t, float64(entries.Bytes()), share*float64(len(text)))
	}
}

func TestVectorsAreReadInAnyForm(t *testing.T) {
	for _, n := range []int{1, maxNumbers, maxNumbers + 1} {
		entries := Build(mustParse(t, "["+strings.Repeat("0.5,", n-1)+"2]"))
		require.Equal(t, n <= maxNumbers, entries.Len() == 1)
		floats, ok := Root(entries, Free).AppendFloats(nil)
		require.True(t, ok)
		require.Len(t, floats, n)
		require.InDelta(t, 2, floats[n-1], 0)
	}
	for _, other := range []string{`[1,"2"]`, "1", "{}"} {
		_, ok := mustParse(t, other).Node(Free).AppendFloats(nil)
		require.False(t, ok, other)
	}
}

// The standard library accepts more: any nesting, numbers of any size, and faulty Unicode.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"a":[1,-2.5e3,"\u00e9\n",null,true],"a":{"b":0.1}}`))
	f.Add([]byte(`{"k":["` + strings.Repeat("x", 9000) + `",1]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		v, err := Parse(text, Free)
		if err != nil {
			if json.Valid(text) {
				require.Regexp(t, "recursion|number o|unicode|hex escape", err.Error())
			}
			return
		}
		entries := Build(v)
		require.NoError(t, Check(&entries, 0, true))
		printed := textOf(entries)
		var want, got any
		require.NoError(t, json.Unmarshal(text, &want))
		require.NoError(t, json.Unmarshal([]byte(printed), &got))
		require.Equal(t, want, got)
		require.Equal(t, printed, textOf(Build(mustParse(t, printed))))
	})
}

func FuzzCheckedDocumentsCanBeUsed(f *testing.F) {
	f.Add(golden.Hex(`0002 9301  0101 01 93  0304 016500 017a9202  0301 016e7a 00  0101 02 92  0201 0265 41  0202 0265 9103  0101 03 91  0201 0365 73`))
	f.Add(golden.Hex(`000a 8508 0161 8404 a2961f 80`))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, _ := seq.Decode(b, 100)
		var s plainStore
		if s.Splice(0, 0, all...); Check(&s.entries, 0, true) != nil {
			return
		}
		require.NotEmpty(t, textOf(s.entries))
		e, z := Edit(&s.entries, &s, Free), Place{}.Name([]byte("z"))
		e.Append(z.Index(1), []byte("more"))
		e.Add(nil, []byte("new"), IntValue(1))
		e.Splice(z, 0, 1, BoolValue(true))
		e.Delete(z)
		require.NoError(t, Check(&s.entries, 0, true))
	})
}

func TestCheckMissesNoLostEntry(t *testing.T) {
	whole := Build(mustParse(t, `{"z":{"y":"`+strings.Repeat("s", 8200)+`"},"a":2}`))
	for n := 1; n <= whole.Len(); n++ {
		part := whole.Splice(n, whole.Len())
		require.NoError(t, Check(&part, n-1, n == whole.Len()))
	}
	for i := range whole.Len() - 3 { // a string without one of its pieces is another string
		rest := whole.Splice(i, i+1)
		require.Error(t, Check(&rest, 0, true), i)
	}
}
