// Package schema has the definition of an index, as FT.CREATE gives it.
//
// The words of that command are also its stored form. So every later release must accept all words that this one accepts,
// with the same meaning.
package schema

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/data/vector"
	"diskv/internal/release"
	"diskv/kv/internal/search/text"
)

// The limits of a definition. They belong to the log format.
const (
	MaxFields     = 1024
	MaxBytes      = 256 << 10 // of all words, with 4 bytes for each
	maxTextFields = 32        // without MAXTEXTFIELDS
	MaxDimensions = 32768
	maxWeight     = 1e6
)

// Definition describes the keys of an index, and their fields. It never changes.
type Definition struct {
	Words [][]byte // of FT.CREATE, after the name

	JSON       bool // the keys are JSON documents, and not hashes
	Prefixes   []string
	Language   text.Language
	Score      float64 // of a document that has none in ScoreField
	ScoreField string
	Filter     string // an expression of FT.AGGREGATE that a key must satisfy; empty: none
	// The fields that name the language of a document, and that WITHPAYLOADS returns.
	LanguageField, PayloadField string
	StopWords                   *text.StopWords
	OwnStops                    []string // nil: the default
	// Options has the options without arguments, such as NOFREQS.
	Options []string
	Fields  []Field

	byName map[string]int
}

// Type is the kind of a field.
type Type string

// The types.
const (
	Text    Type = "TEXT"
	Tag     Type = "TAG"
	Numeric Type = "NUMERIC"
	Geo     Type = "GEO"
	Vector  Type = "VECTOR"
)

// Field is an attribute of the documents.
type Field struct {
	Path string // the field of a hash, or a JSONPath
	Name string // in queries
	Type Type

	Sortable, Unnormalized, NoIndex bool
	IndexEmpty, IndexMissing        bool
	SuffixTrie                      bool // promises fast suffixes in Redis; they need no option here

	Weight float64 // of a text
	NoStem bool

	Separator     string // of tags: one byte, or none
	CaseSensitive bool

	Algorithm  string // of a vector: FLAT or HNSW
	Element    vector.Element
	Dimensions int
	Metric     vector.Metric
	Graph      Graph
}

// Graph has the parameters of HNSW.
type Graph struct {
	Links, Construction, Runtime int
	Epsilon                      float64
}

// HasGraph reports a vector field of the kind HNSW.
func (f *Field) HasGraph() bool { return f.Algorithm == "HNSW" }

// The names of the types of elements and of the metrics, by their numbers.
var (
	Elements = []string{vector.Float32: "FLOAT32", vector.Float64: "FLOAT64", vector.Float16: "FLOAT16", vector.BFloat16: "BFLOAT16", vector.Int8: "INT8", vector.Uint8: "UINT8"}
	Metrics  = []string{vector.L2: "L2", vector.IP: "IP", vector.Cosine: "COSINE"}
)

// Parse reads the words of FT.CREATE after the name. It copies them.
func Parse(words [][]byte) (*Definition, error) { return ParseAt(release.Current, words) }

// ParseAt is Parse at a feature level.
func ParseAt(l release.Level, words [][]byte) (*Definition, error) {
	d := &Definition{Language: text.English, Score: 1, StopWords: text.DefaultStopWords, byName: map[string]int{}}
	w := WordsAt(l, words)
	if Size(words) > MaxBytes {
		w.Failf("the definition of an index has at most %d bytes", MaxBytes)
	}
	for w.More() && !w.Take("SCHEMA") {
		d.readOption(w)
	}
	if !w.More() {
		w.Failf("Fields arguments are missing: name them after SCHEMA")
	}
	for texts := 0; w.More(); {
		f := d.readField(w)
		if f.Type == Text && !f.NoIndex {
			texts++
		}
		switch _, taken := d.byName[f.Name]; {
		case taken:
			w.Failf("Duplicate field in schema - %.64s", f.Name)
		case len(d.Fields) == MaxFields:
			w.Failf("Schema is limited to %d fields", MaxFields)
		case texts > maxTextFields && !d.Has("MAXTEXTFIELDS"):
			w.Failf("Schema is limited to %d TEXT fields; create the index with MAXTEXTFIELDS", maxTextFields)
		}
		d.byName[f.Name], d.Fields = len(d.Fields), append(d.Fields, f)
	}
	if w.Err() != nil {
		return nil, w.Err()
	}
	if len(d.Prefixes) == 0 {
		d.Prefixes = []string{""}
	}
	for _, word := range words {
		d.Words = append(d.Words, bytes.Clone(word))
	}
	return d, nil
}

// Size returns the bytes of some words, with 4 for the length of each.
func Size(words [][]byte) (n int) {
	for _, word := range words {
		n += 4 + len(word)
	}
	return n
}

func (d *Definition) readOption(w *Words) {
	switch option := w.Option(); option {
	case "ON":
		kind := w.Option()
		d.JSON = kind == "JSON"
		if !d.JSON && kind != "HASH" {
			w.Failf("Invalid index type %q: ON takes HASH or JSON", kind)
		}
	case "PREFIX":
		d.Prefixes = w.List()
	case "LANGUAGE":
		d.Language = w.Language()
	case "SCORE":
		d.Score = w.Float(0, 1)
	case "SCORE_FIELD":
		d.ScoreField = w.Text()
	case "LANGUAGE_FIELD":
		d.LanguageField = w.Text()
	case "PAYLOAD_FIELD":
		d.PayloadField = w.Text()
	case "FILTER":
		d.Filter = w.Text()
		if d.Filter == "" {
			w.Failf("Bad arguments for FILTER: the expression is empty")
		}
	case "STOPWORDS":
		d.OwnStops = w.List()
		d.StopWords = text.NewStopWords(d.OwnStops)
	case "MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "SKIPINITIALSCAN":
		if !d.Has(option) {
			d.Options = append(d.Options, option)
		}
	case "TEMPORARY", "INDEXALL", "ASYNC":
		w.Lacks(option)
	default:
		w.Unknown()
	}
}

func (d *Definition) readField(w *Words) Field {
	f := Field{Path: w.Text(), Weight: 1}
	f.Name = f.Path
	if w.Take("AS") {
		f.Name = w.Text()
	}
	if !w.More() {
		w.Failf("Field %.64q does not have a type", f.Name)
	}
	f.Type = Type(w.Option())
	switch f.Type {
	case Text, Numeric, Geo:
	case Tag:
		if !d.JSON {
			f.Separator = ","
		}
	case Vector:
		f.readVector(w)
	case "GEOSHAPE":
		w.Lacks("GEOSHAPE")
	default:
		w.Failf("Invalid field type %q for field %.64q", f.Type, f.Name)
	}
	for more := true; more; {
		more = f.readOption(w)
	}
	return f
}

// readOption reports whether the next word was an option of the field. Any other word begins the next field.
func (f *Field) readOption(w *Words) bool {
	words := f.Type == Text || f.Type == Tag
	switch {
	case f.Type != Vector && w.Take("SORTABLE"):
		f.Sortable = true
	case f.Sortable && w.Take("UNF"):
		f.Unnormalized = true
	case f.Type != Vector && w.Take("NOINDEX"):
		f.NoIndex = true
	case w.Take("INDEXMISSING"):
		f.IndexMissing = true
	case words && w.Take("INDEXEMPTY"):
		f.IndexEmpty = true
	case words && w.Take("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case f.Type == Text && w.Take("NOSTEM"):
		f.NoStem = true
	case f.Type == Text && w.Take("WEIGHT"):
		f.Weight = w.Float(0, maxWeight)
	case f.Type == Text && w.Take("PHONETIC"):
		w.Lacks("PHONETIC")
	case f.Type == Tag && w.Take("CASESENSITIVE"):
		f.CaseSensitive = true
	case f.Type == Tag && w.Take("SEPARATOR"):
		f.Separator = w.Text()
		if len(f.Separator) != 1 {
			w.Failf("Tag separator must be a single character. Got %.64q", f.Separator)
		}
	default:
		return false
	}
	return true
}

func (f *Field) readVector(w *Words) {
	f.Algorithm = w.Option()
	switch f.Algorithm {
	case "FLAT":
	case "HNSW":
		f.Graph = Graph{Links: 16, Construction: 200, Runtime: 10, Epsilon: 0.01}
	default:
		w.Failf("diskv does not support the vector algorithm %q; use FLAT or HNSW", f.Algorithm)
	}
	element, metric, graph := -1, -1, f.HasGraph()
	w.Counted(func(w *Words) {
		for w.More() {
			switch option := w.Option(); {
			case option == "TYPE":
				element = slices.Index(Elements, w.Option())
			case option == "DISTANCE_METRIC":
				metric = slices.Index(Metrics, w.Option())
			case option == "DIM":
				f.Dimensions = w.Int(1, MaxDimensions)
			case option == "INITIAL_CAP", option == "BLOCK_SIZE": // the trees grow by themselves
				w.Count()
			case graph && option == "M":
				f.Graph.Links = w.Count()
			case graph && option == "EF_CONSTRUCTION":
				f.Graph.Construction = w.Count()
			case graph && option == "EF_RUNTIME":
				f.Graph.Runtime = w.Count()
			case graph && option == "EPSILON":
				f.Graph.Epsilon = w.Float(0, maxWeight)
			default:
				w.Unknown()
			}
		}
	})
	if element < 0 || metric < 0 || f.Dimensions == 0 {
		w.Failf("the vector field %.64q needs DIM, TYPE (%s) and DISTANCE_METRIC (%s)", f.Name, strings.Join(Elements, ", "), strings.Join(Metrics, ", "))
	}
	f.Element, f.Metric = vector.Element(element), vector.Metric(metric)
}

// The fields that options name have numbers after those of the schema.
const (
	ScoreField = iota
	LanguageField
	PayloadField
	OptionFields // their count
)

// Path returns the field of a hash, or the JSONPath, for the number of a field. That of an absent option is empty.
func (d *Definition) Path(field int) string {
	if field < len(d.Fields) {
		return d.Fields[field].Path
	}
	return [OptionFields]string{d.ScoreField, d.LanguageField, d.PayloadField}[field-len(d.Fields)]
}

// Has reports whether the definition has an option without arguments.
func (d *Definition) Has(option string) bool { return slices.Contains(d.Options, option) }

// Find returns the number of the field with a name, or -1.
func (d *Definition) Find(name string) int {
	if i, ok := d.byName[name]; ok {
		return i
	}
	return -1
}

// Covers reports whether a key has one of the prefixes.
func (d *Definition) Covers(key []byte) bool {
	for _, p := range d.Prefixes {
		if len(key) >= len(p) && string(key[:len(p)]) == p {
			return true
		}
	}
	return false
}

// Extend returns the definition with further fields, as for FT.ALTER. It has no SKIPINITIALSCAN, because that command reads all keys.
func (d *Definition) Extend(fields [][]byte) (*Definition, error) {
	// Alone, the words cannot pass for options of the present last field.
	if _, err := Parse(append([][]byte{[]byte("MAXTEXTFIELDS"), []byte("SCHEMA")}, fields...)); err != nil {
		return nil, err
	}
	return Parse(append(d.ScanningWords(), fields...))
}

// Extends reports whether the definition begins with the fields of another one.
func (d *Definition) Extends(other *Definition) bool {
	return len(other.Fields) <= len(d.Fields) && slices.Equal(other.Fields, d.Fields[:len(other.Fields)])
}

// ScanningWords returns the words without SKIPINITIALSCAN.
func (d *Definition) ScanningWords() (words [][]byte) {
	w, scratch := NewWords(d.Words), new(Definition)
	for w.Peek() != "SCHEMA" {
		before, skipped := w.rest, w.Peek() == "SKIPINITIALSCAN"
		scratch.readOption(w)
		if !skipped {
			words = append(words, before[:len(before)-len(w.rest)]...)
		}
	}
	return append(words, w.rest...)
}
