package work

import "math"

// Match reports whether s matches a pattern of Redis. * matches any bytes and ?
// any one byte. [abc], [a-z] and [^a] match one byte of a class. \ quotes the
// next byte.
func Match(pattern, s []byte) bool {
	g := Glob{Pattern: pattern, Budget: &Budget{Left: math.MaxInt}}
	return g.Match(s)
}

// maxStars is the number of separate stars above which a pattern matches nothing, as in Redis.
const maxStars = 1000

// Glob is a pattern, with a budget for the steps of its matches.
//
// A match usually takes time in proportion to the sum of the lengths, and at
// worst to their product. It retries only the last *, because the last * can
// take everything that an earlier one could.
type Glob struct {
	Pattern []byte
	Budget  *Budget
}

// RaiseMatchPrice makes the patterns of this command pay the price of [release.DearerPatterns].
func (b *Budget) RaiseMatchPrice() { b.dearMatches = true }

func (b *Budget) matchStep() int {
	if b.dearMatches {
		return 2 * MatchStep
	}
	return MatchStep
}

// Match pays for a match, and reports whether s matches the pattern. The answer has no meaning once
// the budget is overdrawn.
func (g *Glob) Match(s []byte) bool {
	matches, unpaid := g.match(s)
	g.Budget.Spend(unpaid)
	return matches
}

// match is Match, but leaves some work for the caller to pay. A step takes less time than a call of [Budget.Spend],
// so it pays only when the budget would pause or end. The outcome is that of a payment for each step.
func (g *Glob) match(s []byte) (matches bool, unpaid int) {
	pattern, step, credit := g.Pattern, g.Budget.matchStep(), g.Budget.credit()
	p, i, stars := 0, 0, 0
	star, from := -1, 0 // position after the last *, and the end of its match in s
	for i < len(s) || p < len(pattern) && pattern[p] == '*' {
		unpaid += step
		if unpaid > credit {
			if !g.Budget.Spend(unpaid) {
				return false, 0
			}
			unpaid = 0
			credit = g.Budget.credit()
		}
		if i == len(s) { // only stars can follow
			p++
			continue
		}
		if p < len(pattern) && pattern[p] == '*' {
			p++
			if p == len(pattern) {
				return true, unpaid
			}
			if star != p-1 {
				stars++
			}
			if stars > maxStars {
				return false, unpaid
			}
			star, from = p, i
			continue
		}
		if p < len(pattern) {
			c := pattern[p]
			ok, next := c == s[i] || c == '?', p+1 // saves the call for most elements
			if c == '[' || c == '\\' {
				ok, next = matchOne(pattern, p, s[i])
			}
			unpaid += (next - p) * step
			if ok {
				p = next
				i++
				continue
			}
		}
		if star < 0 {
			return false, unpaid
		}
		from++
		p, i = star, from
	}
	return p == len(pattern), unpaid
}

// matchOne matches one byte with the element of the pattern at p, which is not
// *. It returns the position of the next element.
func matchOne(pattern []byte, p int, b byte) (ok bool, next int) {
	switch c := pattern[p]; {
	case c == '?':
		return true, p + 1
	case c == '[':
		return matchClass(pattern, p+1, b)
	case c == '\\' && p+1 < len(pattern):
		return pattern[p+1] == b, p + 2
	default:
		return c == b, p + 1
	}
}

// matchClass matches b with the class whose [ is before p. As in Redis, an
// unclosed class ends with the pattern.
func matchClass(pattern []byte, p int, b byte) (ok bool, next int) {
	negated := p < len(pattern) && pattern[p] == '^'
	if negated {
		p++
	}
	found := false
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		switch {
		case pattern[p] == '\\' && p+1 < len(pattern):
			p++
			found = found || pattern[p] == b
		case p+2 < len(pattern) && pattern[p+1] == '-':
			low, high := pattern[p], pattern[p+2]
			p += 2
			found = found || b >= min(low, high) && b <= max(low, high)
		default:
			found = found || pattern[p] == b
		}
	}
	return found != negated, min(p+1, len(pattern))
}

// Match implements [acl.Matcher].
func (b *Budget) Match(pattern, name []byte) bool {
	g := Glob{Pattern: pattern, Budget: b}
	return g.Match(name) && !b.Overdrawn()
}

// Visit implements [acl.Matcher].
func (b *Budget) Visit(rules int) bool { return b.Spend(Rule * rules) }
