package search

import (
	"errors"
	"math"
	"slices"

	"diskv/internal/quoted"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// excerpts are HIGHLIGHT and SUMMARIZE, which show where a text has the words of a query. The index has no positions, so they split
// each text of the reply again. The zero value changes nothing.
type excerpts struct {
	style                   text.Style
	highlighted, summarized []string // attributes; nil: none, and empty: all texts

	styles  map[string]text.Style // by the field of a hash, or the attribute and the path in a JSON document
	words   map[string]bool
	chinese bool // the index splits Chinese text
}

func (x *excerpts) wanted() bool { return x.highlighted != nil || x.summarized != nil }

func readFields(w *schema.Words) []string {
	if w.Take("FIELDS") {
		return w.List()
	}
	return []string{}
}

func (x *excerpts) readHighlight(w *schema.Words) {
	x.highlighted = readFields(w)
	x.style.Open = "<b>"
	x.style.Close = "</b>"
	if w.Take("TAGS") {
		x.style.Open, x.style.Close = w.Text(), w.Text()
	}
}

func (x *excerpts) readSummarize(w *schema.Words) {
	x.summarized = readFields(w)
	x.style.Fragments = 3
	x.style.Length = 20
	x.style.Separator = "... "
	for {
		switch {
		case w.Take("FRAGS"):
			x.style.Fragments = w.Int(1, math.MaxInt16)
		case w.Take("LEN"):
			x.style.Length = w.Int(1, math.MaxInt16)
		case w.Take("SEPARATOR"):
			x.style.Separator = w.Text()
		default:
			return
		}
	}
}

var (
	errNoHighlights = errors.New("the index has NOOFFSETS or NOHL, which rule out HIGHLIGHT and SUMMARIZE: create it without them")
	errWholeJSON    = errors.New("HIGHLIGHT and SUMMARIZE cannot change JSON: name the texts after RETURN, in DIALECT 1 or 2")
)

// bind gives each text of a schema its style. plain says that the reply has single values of JSON documents.
func (x *excerpts) bind(def *schema.Definition, plain bool, b *work.Budget) error {
	switch {
	case def.Has("NOOFFSETS") || def.Has("NOHL"):
		return errNoHighlights
	case def.JSON && !plain:
		return errWholeJSON
	}
	names := slices.Concat(x.highlighted, x.summarized)
	for _, name := range names {
		if def.Find(name) < 0 {
			return quoted.Errorf("the property %.64q is not in the schema: FT.INFO lists the attributes of the index", name)
		}
	}
	x.styles = map[string]text.Style{}
	for i := 0; i < len(def.Fields) && b.Spend(work.Entry+work.Step*len(names)); i++ {
		f, st := &def.Fields[i], x.style
		among := func(names []string) bool { return names != nil && (len(names) == 0 || slices.Contains(names, f.Name)) }
		if !among(x.highlighted) {
			st.Open, st.Close = "", ""
		}
		if !among(x.summarized) {
			st.Fragments = 0
		}
		if f.Type != schema.Text || st.Fragments == 0 && !among(x.highlighted) {
			continue
		}
		x.styles[f.Path] = st
		if def.JSON {
			x.styles[f.Name] = st
		}
	}
	return nil
}

// The price of a byte of a text that gets a style, and its working memory. The numbers belong to the log format.
const excerptWork, excerptMemory = 64, 48

// apply returns the value of a field as the reply shows it, and holds its memory.
func (x *excerpts) apply(field, value []byte, b *work.Budget) []byte {
	st, ok := x.styles[string(field)]
	if !ok || !b.Spend(excerptWork*len(value)) || !b.Hold(excerptMemory*len(value)) {
		return value
	}
	defer b.Free(excerptMemory * len(value))
	split := text.Places
	if x.chinese {
		split = text.ChinesePlaces
	}
	places := split(value, func(word []byte) bool { return b.Pass(work.Step) && x.words[string(word)] })
	size := len(value) + st.Growth(places)
	if !b.Spend(size) || !b.Hold(size) {
		return value
	}
	return st.Append(make([]byte, 0, size), value, places)
}
