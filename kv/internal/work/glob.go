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

// Match reports whether s matches the pattern. The answer has no meaning once
// the budget is overdrawn.
func (g *Glob) Match(s []byte) bool {
	pattern := g.Pattern
	p, i, stars := 0, 0, 0
	star, from := -1, 0 // position after the last *, and the end of its match in s
	for i < len(s) && g.Budget.Spend(MatchStep) {
		if p < len(pattern) && pattern[p] == '*' {
			p++
			if p == len(pattern) {
				return true
			}
			if star != p-1 {
				stars++
			}
			if stars > maxStars {
				return false
			}
			star, from = p, i
			continue
		}
		if p < len(pattern) {
			ok, next := matchOne(pattern, p, s[i])
			g.Budget.Spend((next - p) * MatchStep)
			if ok {
				p = next
				i++
				continue
			}
		}
		if star < 0 {
			return false
		}
		from++
		p, i = star, from
	}
	for p < len(pattern) && pattern[p] == '*' && g.Budget.Spend(MatchStep) {
		p++
	}
	return i == len(s) && p == len(pattern)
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
