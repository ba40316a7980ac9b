package index

import (
	"unicode/utf8"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/text"
)

// A removal must find the terms that were added, so an index keeps the rules for text with which it was built. One of level 0.3
// neither splits Chinese nor folds spellings.

func (ix *Index) builtAtThird() bool { return ix.DocumentMemory == 0 }

// HasOutdatedTerms reports whether a new index would give some documents other terms.
func (ix *Index) HasOutdatedTerms() bool {
	return ix.builtAtThird() && (ix.Def.Language == text.Russian || ix.Def.LanguageField != "")
}

// SplitsChinese reports whether the terms of Chinese text are its [text.Parts]. That holds for all documents if any may be
// Chinese, so that a query needs no language.
func (ix *Index) SplitsChinese() bool {
	return ix.Def.Language == text.Chinese || ix.Def.LanguageField != "" && !ix.builtAtThird()
}

func (ix *Index) fold(l text.Language, word string) string {
	if ix.builtAtThird() {
		return word
	}
	return l.Fold(word)
}

// stemOf returns the stem by which a word of a document is found, which may be the word itself.
func (ix *Index) stemOf(l text.Language, word []byte) string {
	folded := ix.fold(l, string(word))
	if utf8.RuneCount(word) < minStemmed {
		return folded
	}
	return l.Stem(folded)
}

// stemsOf returns the stems under which a query looks for a word.
func (s *search) stemsOf(word string) []string {
	l := s.req.Language
	folded := s.ix.fold(l, word)
	stem := l.Stem(folded)
	if l == text.Russian && !s.ix.builtAtThird() && stem != folded && utf8.RuneCountInString(word) < minStemmed {
		return []string{stem, folded}
	}
	return []string{stem}
}

// chineseTerms calls visit for the terms of a word that has Chinese.
func (w *Writer) chineseTerms(word []byte, visit func(term []byte)) {
	term := appendField(nil, wordSpace)
	for p := range text.Parts(word) {
		if !w.budget.Pass(2 * nextWork) {
			return
		}
		for _, part := range [...][]byte{word[p.From:p.To], p.Right} {
			if part != nil && !w.ix.Def.StopWords.Has(part) {
				term = append(term[:spaceBytes], part...)
				visit(term)
			}
		}
	}
}

// addChineseTokens adds the tokens of a word that has Chinese, and returns the position after it. A pair has the positions
// of both its characters, so that it touches the words on either side.
func (s *search) addChineseTokens(doc *passage, whole token) (position int) {
	from, position := whole.word.from, whole.position
	word := doc.text[from:whole.word.to]
	for p := range text.Parts(word) {
		start, end := from+p.From, from+p.To
		if p.Left != nil {
			doc.tokens = append(doc.tokens, token{span{end - len(p.Left), end}, whole.field, position})
		}
		if p.Right != nil {
			doc.tokens = append(doc.tokens, token{span{start, start + len(p.Right)}, whole.field, position})
		}
		if !s.ix.Def.StopWords.Has(word[p.From:p.To]) {
			doc.tokens = append(doc.tokens, token{span{start, end}, whole.field, position})
			position++
		}
		s.holdPassage(doc)
		if !s.budget.Spend(nextWork) {
			break
		}
	}
	return position
}

// planFilter plans the query without its KNN clause.
func (s *search) planFilter() *plan {
	filter := s.req.Query.Filter
	if s.ix.SplitsChinese() {
		filter, s.err = query.SplitChinese(filter, s.budget)
	} else if s.req.Language == text.Chinese {
		s.failf("the index does not split Chinese text: create it again with LANGUAGE chinese or a LANGUAGE_FIELD")
	}
	if p := s.plan(filter); p != nil {
		return p
	}
	return nothing()
}
