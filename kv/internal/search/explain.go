package search

import (
	"strings"

	"diskv/kv/internal/command"
)

// explain implements FT.EXPLAIN index query ...
func explain(c *command.Call) {
	if lines := explanation(c); lines != nil {
		c.Texts(strings.Join(lines, "\n"))
	}
}

// explainInLines implements FT.EXPLAINCLI index query ...
func explainInLines(c *command.Call) {
	if lines := explanation(c); lines != nil {
		c.Array(len(lines))
		c.Texts(lines...)
	}
}

// explanation returns lines of which the last is empty, or nil if the call has ended. Clients send all options of FT.SEARCH.
func explanation(c *command.Call) []string {
	e := named(c)
	if e == nil || !payForArguments(c) {
		return nil
	}
	o, err := readSearch(c)
	if failed(c, err) || !o.parseQuery(c) {
		return nil
	}
	o.addFilters()
	lines, err := e.index.Explain(o.request, c.Budget)
	if failed(c, err) || !c.Going() {
		return nil
	}
	return append(lines, "")
}
