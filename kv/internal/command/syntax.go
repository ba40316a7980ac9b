package command

import (
	"fmt"
	"strings"
)

// parameter is an entry of "arguments" in COMMAND DOCS.
type parameter struct {
	name  string
	kind  string // a type of COMMAND DOCS
	token string // precedes the value; the whole argument of a pure token
	parts []parameter

	optional     bool
	multiple     bool
	repeatsToken bool
}

// The kinds that no sign selects.
const (
	pureToken = "pure-token"
	block     = "block"
	oneOf     = "oneof"
)

// kindsBySign has the kinds of values. A name without a sign is a string.
var kindsBySign = map[byte]string{'@': "key", '#': "integer", '%': "double", '^': "unix-time", '/': "pattern"}

// ExpirySyntax is the choice among the four ways to give an expiry, as a part of [Spec.Syntax].
const ExpirySyntax = "EX:#seconds|PX:#milliseconds|EXAT:^unix-time-seconds|PXAT:^unix-time-milliseconds"

// parseSyntax reads the arguments of a command. It panics on a mistake in the text.
//
//	name          a string; with a sign @key, #integer, %double, ^unix-time or /pattern
//	NX            a token: any other word
//	EX:#seconds   a value or a group after its token
//	(a b)  (a|b)  a group: all parts in order, or one of them
//	[a b]  [a|b]  an optional part or group
//	a...   T:a+   a repeated part; with + its token is repeated too
func parseSyntax(text string) []parameter {
	p := syntaxParser{text: text}
	var all []parameter
	for p.at < len(text) {
		all = append(all, p.parameter())
		p.take(" ")
	}
	return all
}

type syntaxParser struct {
	text string
	at   int
}

func (p *syntaxParser) take(prefix string) bool {
	found := strings.HasPrefix(p.text[p.at:], prefix)
	if found {
		p.at += len(prefix)
	}
	return found
}

func (p *syntaxParser) fail() {
	panic(fmt.Sprintf("command: mistake at byte %d of the syntax %+q", p.at, p.text))
}

func (p *syntaxParser) parameter() parameter {
	if p.take("[") {
		a := p.group("]")
		a.optional = true
		return a
	}
	a := p.value()
	if a.kind == pureToken && p.take(":") {
		token := a.token
		a = p.value()
		a.token = token
		if a.parts != nil {
			a.name = strings.ToLower(token)
		}
	}
	a.repeatsToken = p.take("+")
	a.multiple = a.repeatsToken || p.take("...")
	return a
}

// value reads a word or a group.
func (p *syntaxParser) value() parameter {
	if p.take("(") {
		return p.group(")")
	}
	word := p.text[p.at:]
	if end := strings.IndexAny(word, " |()[]:.+"); end >= 0 {
		word = word[:end]
	}
	if word == "" {
		p.fail()
	}
	p.at += len(word)
	switch kind, signed := kindsBySign[word[0]]; {
	case signed:
		return parameter{name: word[1:], kind: kind}
	case word[0] >= 'a' && word[0] <= 'z':
		return parameter{name: word, kind: "string"}
	case word == `""`:
		return parameter{name: "empty-string", kind: pureToken}
	}
	return parameter{name: strings.ToLower(word), kind: pureToken, token: word}
}

// group reads parts up to a closing bracket. A single part needs no group.
func (p *syntaxParser) group(closing string) parameter {
	first := p.parameter()
	if p.take(closing) {
		return first
	}
	g, separator := parameter{name: first.name + "-block", kind: block, parts: []parameter{first}}, " "
	if strings.HasPrefix(p.text[p.at:], "|") {
		g.name, g.kind, separator = first.name+"-choice", oneOf, "|"
	}
	for !p.take(closing) {
		if !p.take(separator) {
			p.fail()
		}
		g.parts = append(g.parts, p.parameter())
	}
	return g
}
