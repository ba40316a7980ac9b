package text

import "unicode/utf8"

// Fuzzy finds the words within a Levenshtein distance of a pattern. Only one goroutine may use it.
type Fuzzy struct {
	pattern  []rune
	distance int
	row      []int
}

// NewFuzzy returns a matcher for the words that at most distance edits of characters turn into the pattern.
func NewFuzzy(pattern string, distance int) *Fuzzy {
	runes := []rune(pattern)
	return &Fuzzy{runes, distance, make([]int, len(runes)+1)}
}

// Match reports whether a word is near enough.
func (f *Fuzzy) Match(word []byte) bool {
	if n := utf8.RuneCount(word); n > len(f.pattern)+f.distance || n < len(f.pattern)-f.distance {
		return false
	}
	for i := range f.row {
		f.row[i] = i
	}
	for _, r := range string(word) {
		diagonal := f.row[0]
		f.row[0]++
		least := f.row[0]
		for i, p := range f.pattern {
			if p != r {
				diagonal++
			}
			diagonal, f.row[i+1] = f.row[i+1], min(diagonal, f.row[i]+1, f.row[i+1]+1)
			least = min(least, f.row[i+1])
		}
		if least > f.distance {
			return false
		}
	}
	return f.row[len(f.pattern)] <= f.distance
}

// Wildcard reports whether a word matches a pattern, in which * stands for any characters, ? for one, and a backslash
// makes the next byte literal. Its time is at most the product of both lengths.
func Wildcard(pattern string, word []byte) bool {
	p, w := 0, 0
	star, resume := -1, 0 // the pattern after the last *, and the word after the characters that it has taken
	for w < len(word) {
		literal := p
		if p+1 < len(pattern) && pattern[p] == '\\' {
			literal++
		}
		switch more := p < len(pattern); {
		case more && pattern[p] == '*':
			p++
			star, resume = p, w
		case more && pattern[p] == '?':
			_, size := utf8.DecodeRune(word[w:])
			p, w = p+1, w+size
		case more && pattern[literal] == word[w]:
			p, w = literal+1, w+1
		case star >= 0:
			_, size := utf8.DecodeRune(word[resume:])
			resume += size
			p, w = star, resume
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}
