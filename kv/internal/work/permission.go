package work

// Match implements [acl.Matcher].
func (b *Budget) Match(pattern, name []byte) bool {
	g := Glob{Pattern: pattern, Budget: b}
	return g.Match(name) && !b.Overdrawn()
}

// Visit implements [acl.Matcher].
func (b *Budget) Visit(rules int) bool { return b.Spend(Rule * rules) }
