package query

import (
	"slices"

	"diskv/internal/quoted"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// The price of a byte of a Chinese term, and the memory of its nodes. The numbers belong to the log format.
const chineseWork, chineseMemory = 256, 384

// SplitChinese returns a tree whose words are terms of an index that splits Chinese text; see [text.Parts].
//
// In a phrase, the characters must follow each other. Elsewhere each character must occur beside one of its two neighbours.
// So 北京天气 finds 北京的天气, as it would if a dictionary had split it into two words.
func SplitChinese(n *Node, b *work.Budget) (*Node, error) {
	s := splitter{budget: b}
	split := s.node(n)
	return split, s.err
}

type splitter struct {
	budget *work.Budget
	err    error
}

func isChinese(n *Node) bool { return n.Kind == Word && text.HasChinese([]byte(n.Terms[0].Text)) }

func (s *splitter) node(n *Node) *Node {
	if isChinese(n) {
		all := New(And, s.parts(n, false)...)
		all.Weight = n.Weight
		return all
	}
	split := *n
	split.Children = nil
	isPhrase := n.Kind == And && n.Slop == 0 && n.InOrder
	for _, child := range n.Children {
		if isPhrase && isChinese(child) {
			split.Children = append(split.Children, s.parts(child, true)...)
		} else {
			split.Children = append(split.Children, s.node(child))
		}
	}
	return &split
}

// parts returns a node for each part of a word.
func (s *splitter) parts(n *Node, inPhrase bool) (nodes []*Node) {
	t := n.Terms[0]
	if t.Match == Wildcard || t.Match == Fuzzy {
		s.err = quoted.Errorf("diskv does not support wildcards or fuzzy matching in the Chinese text %.32q; search for a part of it", t.Text)
		return nil
	}
	if !s.budget.Spend(chineseWork*len(t.Text)) || !s.budget.Hold(chineseMemory*len(t.Text)) {
		return nil
	}
	parts := slices.Collect(text.Parts([]byte(t.Text)))
	for i, p := range parts {
		var pairs []*Node
		for _, pair := range [][]byte{p.Left, p.Right} {
			if pair != nil && !inPhrase {
				pairs = append(pairs, newWord(Term{Text: string(pair), Match: Exact}, n.Fields))
			}
		}
		if pairs != nil {
			nodes = append(nodes, joined(Or, pairs))
			continue
		}
		alone := Term{Text: t.Text[p.From:p.To], Match: Exact}
		if !p.Han {
			alone.Match = t.Match.ofPart(i, len(parts))
		}
		nodes = append(nodes, newWord(alone, n.Fields))
	}
	return nodes
}
