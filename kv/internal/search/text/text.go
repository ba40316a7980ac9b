// Package text splits texts into words, and compares words with the patterns of a query.
//
// A script can store what it finds, so all rules of this package belong to the log format: the separators, the stop words,
// the stemmers and the table of cases. The table of package unicode would not do, because it changes with the release of Go.
package text

import (
	"sort"
	"strings"
	"unicode/utf8"
)

// InWord reports whether a byte belongs to a word: a letter, a digit, an underscore, or any byte beyond ASCII.
func InWord(c byte) bool { return classes[c] != separator }

// Escapable reports whether a backslash before a byte makes it a part of a word.
func Escapable(c byte) bool {
	return c >= ' ' && c < 0x7f && (!InWord(c) || c == '_') || c >= '\t' && c <= '\r'
}

const (
	separator = iota
	plain     // needs no change
	cased     // may have a lower case
)

var classes = func() (all [256]uint8) {
	for c := range all {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '_':
			all[c] = plain
		case c >= 'A' && c <= 'Z', c >= utf8.RuneSelf:
			all[c] = cased
		}
	}
	return all
}()

// Next appends the first word of s to dst, in lower case, and returns the text after it. It appends nothing if s has no word.
func Next(dst, s []byte) (out, rest []byte) {
	start := len(dst)
	for i := 0; i < len(s); {
		switch c := s[i]; {
		case classes[c] == plain:
			from := i
			for i++; i < len(s) && classes[s[i]] == plain; {
				i++
			}
			dst = append(dst, s[from:i]...)
		case classes[c] == cased:
			var size int
			dst, size = appendFirstLower(dst, s[i:])
			i += size
		case c == '\\' && i+1 < len(s) && Escapable(s[i+1]):
			dst, i = append(dst, s[i+1]), i+2
		case len(dst) > start:
			return dst, s[i+1:]
		default:
			i++
		}
	}
	return dst, nil
}

// AppendLower appends s in lower case. Bytes that are not UTF-8 stay as they are.
func AppendLower(dst, s []byte) []byte {
	for len(s) > 0 {
		size := 1
		if classes[s[0]] == cased {
			dst, size = appendFirstLower(dst, s)
		} else {
			dst = append(dst, s[0])
		}
		s = s[size:]
	}
	return dst
}

// Lower returns s in lower case.
func Lower(s string) string { return string(AppendLower(nil, []byte(s))) }

// appendFirstLower appends the first character of s, which is of the class cased, and returns its size in s.
func appendFirstLower(dst, s []byte) (out []byte, size int) {
	if s[0] < utf8.RuneSelf {
		return append(dst, s[0]+'a'-'A'), 1
	}
	r, size := utf8.DecodeRune(s)
	i := sort.Search(len(upperCases), func(i int) bool { return upperCases[i].last >= r })
	if i == len(upperCases) || r < upperCases[i].first || (r-upperCases[i].first)%upperCases[i].stride != 0 {
		return append(dst, s[:size]...), size
	}
	return utf8.AppendRune(dst, r+upperCases[i].shift), size
}

// StopWords are words that an index leaves out. The zero value has none.
type StopWords struct {
	words   map[string]bool
	lengths [256]uint8 // for each first byte, a bit for each length modulo 8; saves most look-ups
}

// DefaultStopWords are those of Redis.
var DefaultStopWords = NewStopWords(strings.Fields(
	"a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with"))

// NewStopWords returns a set of words.
func NewStopWords(words []string) *StopWords {
	s := &StopWords{words: make(map[string]bool, len(words))}
	for _, w := range words {
		w = Lower(w)
		if w != "" {
			s.words[w] = true
			s.lengths[w[0]] |= 1 << (len(w) % 8)
		}
	}
	return s
}

// Has reports whether a word in lower case is in the set.
func (s *StopWords) Has(word []byte) bool {
	return len(word) > 0 && s.lengths[word[0]]>>(len(word)%8)&1 != 0 && s.words[string(word)]
}
