package index

import (
	"math"
	"slices"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
)

// token is a word of a document. As in Redis, stop words take no position, and the positions go on from field to field.
type token struct {
	word            span // in the text of all tokens
	field, position int
}

// valueGap separates the elements of an array, so that no phrase spans two.
const valueGap = 100

// passage has the words of one document.
type passage struct {
	values []Value
	text   []byte
	tokens []token
	held   int // working memory, for the longest document so far
}

const tokenMemory = 32

// keepClose leaves the hits of an And whose words have the order and the distance that it demands.
func (s *search) keepClose(p *plan, hits []hit) []hit {
	if !s.budget.Spend(s.recordsWork(len(hits))) {
		return nil
	}
	var doc passage
	docs, places := s.ix.records(), make([][]int, len(p.parts))
	return slices.DeleteFunc(hits, func(h hit) bool {
		if !s.budget.Spend(loadWork) {
			return true
		}
		s.readPassage(&doc, s.src.Open(docs.get(h.id).key))
		var found [][]int
		for i, part := range p.parts {
			places[i] = s.appendPlaces(places[i][:0], part, &doc)
			if len(places[i]) > 0 {
				slices.Sort(places[i])
				found = append(found, places[i])
				s.budget.Spend(hitWork * len(p.parts) * len(places[i]))
			}
		}
		if s.budget.Overdrawn() {
			return true
		}
		return !within(found, p.Slop, p.InOrder)
	})
}

func (s *search) readPassage(doc *passage, d Document) {
	doc.text, doc.tokens = doc.text[:0], doc.tokens[:0]
	position := 0
	for field := range s.ix.Def.Fields {
		if f := &s.ix.Def.Fields[field]; f.Type != schema.Text || f.NoIndex {
			continue
		}
		doc.values = d.AppendValues(doc.values[:0], field)
		for i, v := range doc.values {
			position += min(i, 1) * valueGap
			if !s.budget.Spend(valueWork + byteWork*len(v.Bytes)) {
				return
			}
			for rest := v.Bytes; len(rest) > 0 && s.budget.Pass(nextWork); {
				from := len(doc.text)
				doc.text, rest = text.Next(doc.text, rest)
				t := token{span{from, len(doc.text)}, field, position}
				if word := doc.text[from:]; s.ix.SplitsChinese() && text.HasChinese(word) {
					position = s.addChineseTokens(doc, t)
				} else if len(word) > 0 && !s.ix.Def.StopWords.Has(word) {
					doc.tokens = append(doc.tokens, t)
					position++
				}
				s.holdPassage(doc)
			}
		}
	}
}

func (s *search) holdPassage(doc *passage) {
	if size := len(doc.text) + tokenMemory*len(doc.tokens); size > doc.held {
		s.budget.Hold(size - doc.held)
		doc.held = size
	}
}

// appendPlaces appends the positions of the words that a plan looks for.
func (s *search) appendPlaces(dst []int, p *plan, doc *passage) []int {
	if s.budget.Spend(hitWork) && (p.Kind == query.And || p.Kind == query.Or) {
		for _, part := range p.parts {
			dst = s.appendPlaces(dst, part, doc)
		}
	}
	if p.Kind != query.Word || !s.budget.Spend(2*hitWork*len(doc.tokens)) {
		return dst
	}
	if p.words == nil {
		p.words = make(map[string]*list, len(p.lists))
		for i := range p.lists {
			p.words[string(p.lists[i].term[spaceBytes:])] = &p.lists[i]
		}
	}
	for _, t := range doc.tokens {
		if l := p.words[string(doc.text[t.word.from:t.word.to])]; l != nil && p.counts(l, s.ix.Def, t.field) {
			dst = append(dst, t.position)
		}
	}
	return dst
}

// within reports whether one position can be taken from each sorted list, with at most slop others between them. It shortens the lists.
func within(lists [][]int, slop int, inOrder bool) bool {
	if slop < 0 {
		slop = math.MaxInt
	}
	for len(lists) > 1 {
		first, last := 0, lists[0][0]
		for i := 1; i < len(lists); i++ {
			for inOrder && len(lists[i]) > 0 && lists[i][0] <= last {
				lists[i] = lists[i][1:]
			}
			if len(lists[i]) == 0 {
				return false
			}
			last = max(last, lists[i][0])
			if lists[i][0] < lists[first][0] {
				first = i
			}
		}
		if last-lists[first][0]-(len(lists)-1) <= slop {
			break
		}
		lists[first] = lists[first][1:]
		if len(lists[first]) == 0 {
			return false
		}
	}
	return true
}
