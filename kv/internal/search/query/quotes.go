package query

import "strings"

// From dialect 2 on, quotes replace the escapes of a term, also in a pattern: "a-b"*, *"a-b", *"a-b"* and w"a-?".

// atQuotedTerm reports whether quotes follow, perhaps after a star or a w.
func (p *parser) atQuotedTerm() bool {
	if !p.strict {
		return false
	}
	rest := p.s[p.at:]
	if p.has("*") || p.has("w") {
		rest = rest[1:]
	}
	return strings.HasPrefix(rest, `"`) || strings.HasPrefix(rest, "'") && strings.Contains(rest[1:], "'")
}

// quotedTerm reads such a term. Its text still has its escapes.
func (p *parser) quotedTerm() Term {
	if p.take("w") {
		return p.wildcard()
	}
	before := p.takeStar()
	inner := p.quoted()
	after := p.takeStar()
	match := affix(before, after, Exact)
	pattern, isWildcard := strings.CutPrefix(inner, "w'") // the manual of Redis writes "w'a?'"
	if match == Exact && isWildcard && strings.HasSuffix(pattern, "'") {
		return p.wildcardOf(strings.TrimSuffix(pattern, "'"))
	}
	if match != Exact && inner == "" {
		p.fail("expected a text between the quotes")
	}
	return Term{Text: inner, Match: match}
}

func quotedTag(t Term) Term {
	if t.Match != Wildcard {
		t.Text = unescape(t.Text)
	}
	return t
}

// quotedWords returns the phrase of a quoted term. Its stars belong to the first and the last word.
func quotedWords(t Term, fields []string) *Node {
	if t.Match == Wildcard {
		return newWord(t, fields)
	}
	n := phrase(t.Text, fields)
	for i, word := range n.Children {
		word.Terms[0].Match = t.Match.ofPart(i, len(n.Children))
	}
	return n
}

// ofPart returns the match for the i-th of the n parts of a term.
func (m Match) ofPart(i, n int) Match {
	if m == Stemmed {
		return m
	}
	before := i == 0 && (m == Suffix || m == Infix)
	after := i == n-1 && (m == Prefix || m == Infix)
	return affix(before, after, Exact)
}
