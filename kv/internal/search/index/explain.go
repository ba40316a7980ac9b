package index

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// Explain returns the tree of a query as lines, in about the notation of Redis. It plans on an empty index, so it tells nothing about any key.
func (ix *Index) Explain(req Request, b *work.Budget) ([]string, error) {
	req.Language = cmp.Or(req.Language, ix.Def.Language)
	x := explainer{search: search{ix: &Index{Def: ix.Def, DocumentMemory: ix.DocumentMemory}, req: req, budget: b}}
	root := x.planFilter()
	if n := req.Query.Nearest; n != nil {
		x.plan(n)
		x.block("VECTOR {", root)
		x.annotate(fmt.Sprintf("K=%d nearest vectors in @%s, yields distance as `%s`", n.Count, n.Fields[0], n.As))
	} else {
		x.node(root)
	}
	return x.lines, x.err
}

type explainer struct {
	search
	lines []string
	depth int
}

func (x *explainer) linef(format string, args ...any) {
	line := strings.Repeat("  ", x.depth) + fmt.Sprintf(format, args...)
	x.budget.Spend(stemWork + byteWork*len(line))
	x.budget.Hold(listMemory + 2*len(line))
	x.lines = append(x.lines, line)
}

// annotate adds attributes to the last line.
func (x *explainer) annotate(s string) { x.lines[len(x.lines)-1] += " => {" + s + "}" }

func (x *explainer) block(head string, parts ...*plan) {
	x.linef("%s", head)
	x.depth++
	for i := 0; i < len(parts) && !x.budget.Overdrawn(); i++ {
		x.node(parts[i])
	}
	x.depth--
	x.linef("}")
}

func (x *explainer) node(p *plan) {
	switch p.Kind {
	case query.All:
		x.linef("<WILDCARD>")
	case query.Word:
		x.word(p)
	case query.Tags:
		x.linef("TAG:@%s {", p.Fields[0])
		for i := 0; i < len(p.Terms) && !x.budget.Overdrawn(); i++ {
			x.linef("  "+termFormats[p.Terms[i].Match], p.Terms[i].Text)
		}
		x.linef("}")
	case query.Range:
		signs := map[bool]string{false: "<=", true: "<"}
		x.linef("NUMERIC {%s %s @%s %s %s}", formatBound(p.Min), signs[p.Excluded[0]], p.Fields[0], signs[p.Excluded[1]], formatBound(p.Max))
	case query.Circle:
		x.linef("GEO %s:{%f,%f --> %f m}", p.Fields[0], p.Centre.Longitude, p.Centre.Latitude, p.Radius)
	case query.Near:
		x.linef("VECTOR {Vectors within the distance %g in @%s}", p.Radius, p.Fields[0])
	case query.Missing:
		x.linef("ISMISSING{%s}", p.Fields[0])
	case query.And, query.Or, query.Not, query.Optional:
		x.operator(p)
	}
	if p.Weight != 1 {
		x.annotate(fmt.Sprintf(" $weight: %g; ", p.Weight))
	}
}

var (
	operatorHeads = map[query.Kind]string{query.And: "INTERSECT {", query.Or: "UNION {", query.Not: "NOT{", query.Optional: "OPTIONAL{"}
	termFormats   = [...]string{query.Stemmed: "%s", query.Exact: "%s", query.Prefix: "PREFIX{%s*}", query.Suffix: "SUFFIX{*%s}",
		query.Infix: "INFIX{*%s*}", query.Wildcard: "WILDCARD{%s}", query.Fuzzy: "FUZZY{%s}"}
)

func (x *explainer) operator(p *plan) {
	switch {
	case len(p.parts) == 0:
		x.linef("<empty>")
	case p.Kind == query.And && p.Slop == 0 && p.InOrder:
		x.block("EXACT {", p.parts...)
	default:
		x.block(operatorHeads[p.Kind], p.parts...)
		if p.Slop >= 0 || p.InOrder {
			x.annotate(fmt.Sprintf(" $slop: %d; $inorder: %t; ", p.Slop, p.InOrder))
		}
	}
}

func (x *explainer) word(p *plan) {
	match, word, fields := p.Terms[0].Match, text.Lower(p.Terms[0].Text), ""
	if len(p.Fields) > 0 {
		fields = "@" + strings.Join(p.Fields, "|") + ":"
	}
	if match != query.Stemmed || x.req.Verbatim {
		x.linef("%s"+termFormats[match], fields, word)
		return
	}
	x.linef("%sUNION {", fields)
	x.linef("  %s%s", fields, word)
	x.linef("  %s+%s(expanded)", fields, x.stemsOf(word)[0])
	x.linef("}")
}

func formatBound(x float64) string {
	switch {
	case x >= math.MaxFloat64:
		return "inf"
	case x <= -math.MaxFloat64:
		return "-inf"
	}
	return fmt.Sprintf("%f", x)
}
