package schema

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/vector"
)

func parse(s string) (*Definition, error) { return Parse(bytes.Fields([]byte(s))) }

const example = `on json PREFIX 2 a: b: LANGUAGE German SCORE 0.5 STOPWORDS 1 Der NOFREQS SCHEMA $.t AS t TEXT WEIGHT 2 NOSTEM SORTABLE UNF
	$.g AS g TAG SEPARATOR | CASESENSITIVE INDEXMISSING weight NUMERIC v VECTOR hnsw 8 TYPE float16 DIM 3 DISTANCE_METRIC cosine M 4`

func TestParse(t *testing.T) {
	d, err := parse(example)
	require.NoError(t, err)
	require.Equal(t, []Field{
		{Path: "$.t", Name: "t", Type: Text, Weight: 2, NoStem: true, Sortable: true, Unnormalized: true},
		{Path: "$.g", Name: "g", Type: Tag, Weight: 1, Separator: "|", CaseSensitive: true, IndexMissing: true},
		{Path: "weight", Name: "weight", Type: Numeric, Weight: 1},
		{Path: "v", Name: "v", Type: Vector, Weight: 1, Algorithm: "HNSW", Element: vector.Float16, Dimensions: 3, Metric: vector.Cosine, Graph: Graph{4, 200, 10, 0.01}},
	}, d.Fields)
	require.True(t, d.JSON && d.Has("NOFREQS") && d.StopWords.Has([]byte("der")) && d.Covers([]byte("b:1")))
	require.False(t, d.Covers([]byte("b")))
	require.Equal(t, []int{1, -1}, []int{d.Find("g"), d.Find("$.g")})
}

func TestRefusals(t *testing.T) {
	for words, want := range map[string]string{
		"SCHEMA":                                    "Fields arguments are missing",
		"PREFIX 9 a SCHEMA t TEXT":                  "Bad arguments for PREFIX",
		"TEMPORARY 5 SCHEMA t TEXT":                 "does not support TEMPORARY",
		"LANGUAGE klingon SCHEMA t TEXT":            `LANGUAGE "klingon"`,
		"FAST SCHEMA t TEXT":                        `Unknown argument "FAST"`,
		"SCHEMA t TEXT PHONETIC dm:en":              "does not support PHONETIC",
		"SCHEMA t GEOSHAPE":                         "does not support GEOSHAPE",
		"SCHEMA t TEXT t TAG":                       "Duplicate field",
		"SCHEMA t TEXT u":                           `"u" does not have a type`,
		"SCHEMA t TAG SEPARATOR ab":                 "single character",
		"SCHEMA v VECTOR FLAT 2 DIM 3":              "needs DIM, TYPE",
		"SCHEMA v VECTOR FLAT 2 M 3":                `Unknown argument "M"`,
		"SCHEMA v VECTOR SVS-VAMANA 0":              `algorithm "SVS-VAMANA"`,
		"SCHEMA " + strings.Repeat("t", MaxBytes+1): "at most",
	} {
		_, err := parse(words)
		require.ErrorContains(t, err, want)
	}
}

func TestExtend(t *testing.T) {
	d, err := parse("PREFIX 1 SKIPINITIALSCAN SKIPINITIALSCAN SCHEMA t TEXT")
	require.NoError(t, err)
	next, err := d.Extend(bytes.Fields([]byte("n NUMERIC")))
	require.NoError(t, err)
	require.Equal(t, "PREFIX 1 SKIPINITIALSCAN SCHEMA t TEXT n NUMERIC", string(bytes.Join(next.Words, []byte(" "))))
	_, err = d.Extend([][]byte{[]byte("SORTABLE")})
	require.Error(t, err)
}

func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Fuzz(func(t *testing.T, words string) {
		if d, err := parse(words); err == nil {
			again, err := Parse(d.Words)
			require.NoError(t, err)
			require.Equal(t, d.Fields, again.Fields)
		}
	})
}
