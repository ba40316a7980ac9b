package index

import (
	"bytes"

	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
)

// The tree stems knows only the language of the index. A document whose LANGUAGE_FIELD names another one also gets a term
//
//	foreignSpace, stem, 0, word
//
// for each word that has a stem in that language. Such a term lasts as long as some document has it, and leads a query from the stem to
// the word. The word is then found in all documents, whatever their language.

// readLanguage sets the language of the present document, and pays for its stems. Any unknown name stands for that of the index.
func (x *extract) readLanguage(def *schema.Definition, d Document, m *Meter) (valid bool) {
	const longestName = 16
	from := len(x.values)
	x.values = d.AppendValues(x.values, len(def.Fields)+schema.LanguageField)
	if len(x.values) == from {
		return true
	}
	name := x.values[from].Bytes
	l := text.Language(text.AppendLower(nil, name[:min(len(name), longestName)]))
	if !l.Known() || l == def.Language {
		return true
	}
	x.foreign = l
	for value := range x.stemmed(def) {
		if !m.Spend(stemWork * (1 + len(value)/(minStemmed+1))) {
			return false
		}
	}
	return true
}

// stemmed yields the texts whose words have stems.
func (x *extract) stemmed(def *schema.Definition) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for i := range def.Fields {
			if f := &def.Fields[i]; f.Type != schema.Text || f.NoIndex || f.NoStem {
				continue
			}
			for _, v := range x.of(i) {
				if !yield(v.Bytes) {
					return
				}
			}
		}
	}
}

func (w *Writer) foreignTerms(visit func(term []byte)) {
	var word []byte
	for s := range w.x.stemmed(w.x.def) {
		for len(s) > 0 && w.budget.Pass(stemWork) {
			word, s = text.Next(word[:0], s)
			if w.ix.Def.StopWords.Has(word) {
				continue
			}
			if stem := w.ix.stemOf(w.x.foreign, word); stem != string(word) {
				w.term = append(append(append(appendField(w.term[:0], foreignSpace), stem...), 0), word...)
				visit(w.term)
			}
		}
	}
}

// foreignWords yields the words that have a stem in the language of some document, but not in that of the index.
func (s *search) foreignWords(stem string, yield func(word []byte)) {
	prefix := append(append(appendField(nil, foreignSpace), stem...), 0)
	from, _, _ := s.ix.terms.Search(prefix)
	for _, e := range s.ix.terms.Forward(from, s.ix.terms.Len()) {
		if !s.budget.Spend(stemWork) || !bytes.HasPrefix(e.Key, prefix) {
			break
		}
		if word := e.Key[len(prefix):]; s.ix.stemOf(s.ix.Def.Language, word) != stem {
			yield(word)
		}
	}
}
