package index

import (
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/work"
)

// Words returns the words of the index for which the query has looked: those with its stems, and those that its patterns stand for.
func (r *Result) Words(b *work.Budget) map[string]bool {
	words := map[string]bool{}
	var add func(p *plan)
	add = func(p *plan) {
		for i := 0; i < len(p.lists) && p.Kind == query.Word; i++ {
			if word := p.lists[i].term[spaceBytes:]; b.Spend(nextWork+len(word)) && b.Hold(listMemory+len(word)) {
				words[string(word)] = true
			}
		}
		for i := 0; i < len(p.parts) && p.Kind != query.Not; i++ {
			add(p.parts[i])
		}
	}
	add(r.root)
	return words
}
