package text

import (
	"cmp"
	"slices"
)

// Place is the range of a word in a text.
type Place struct {
	From, To int
	Found    bool // the query has looked for it
}

// Places returns the places of all words of s. The function gets each word in lower case.
func Places(s []byte, found func(word []byte) bool) (all []Place) {
	var word, rest []byte
	for at := 0; at < len(s); at++ {
		if !InWord(s[at]) && (s[at] != '\\' || at+1 == len(s) || !Escapable(s[at+1])) {
			continue
		}
		end := len(s)
		word, rest = Next(word[:0], s[at:])
		if rest != nil {
			end -= len(rest) + 1
		}
		all, at = append(all, Place{at, end, found(word)}), end
	}
	return all
}

// Style says how a reply shows a text. The zero value leaves it as it is.
type Style struct {
	Open, Close string // around each found word

	// A summary has only some fragments, each of about Length words and with a separator after it.
	Fragments, Length int
	Separator         string
}

// Growth bounds the bytes that the style adds to a text.
func (st *Style) Growth(words []Place) (n int) {
	for _, w := range words {
		if w.Found {
			n += len(st.Open) + len(st.Close)
		}
	}
	return n + min(st.Fragments, len(words))*len(st.Separator)
}

// Append appends a text, whose places are given, in the style.
func (st *Style) Append(dst, s []byte, words []Place) []byte {
	if st.Fragments == 0 || len(words) == 0 {
		return st.mark(dst, s, 0, len(s), words)
	}
	best := st.fragments(words)
	if len(best) == 0 { // the beginning stands for the text
		if n := st.Fragments * st.Length; n < len(words) {
			s = s[:words[n-1].To]
		}
		return append(dst, s...)
	}
	free := 0 // the first word that no fragment has shown
	for i, f := range best {
		context, limit := (st.Length-(f.end-f.first))/2, len(words)
		if i+1 < len(best) {
			limit = best[i+1].first
		}
		first, end := max(f.first-context, free), min(f.end+context, limit)
		to := words[end-1].To
		if to == len(s) && end > f.end { // as in Redis, only a word with a separator after it is context
			to, end = words[end-1].From, end-1
		}
		dst, free = append(st.mark(dst, s, words[first].From, to, words[first:end]), st.Separator...), end
	}
	return dst
}

// mark appends a part of s, which has these words.
func (st *Style) mark(dst, s []byte, from, to int, words []Place) []byte {
	for _, w := range words {
		if w.Found {
			dst = append(append(dst, s[from:w.From]...), st.Open...)
			dst, from = append(append(dst, s[w.From:w.To]...), st.Close...), w.To
		}
	}
	return append(dst, s[from:to]...)
}

// fragment is a range of words that begins and ends with a found one.
type fragment struct{ first, end, found int }

// fragments returns those with the most found words, in the order of the text.
func (st *Style) fragments(words []Place) (all []fragment) {
	for i, w := range words {
		switch last := len(all) - 1; {
		case !w.Found:
		case last >= 0 && i-all[last].first < st.Length:
			all[last].end, all[last].found = i+1, all[last].found+1
		default:
			all = append(all, fragment{i, i + 1, 1})
		}
	}
	slices.SortFunc(all, func(a, b fragment) int { return cmp.Or(b.found-a.found, a.first-b.first) })
	all = all[:min(len(all), st.Fragments)]
	slices.SortFunc(all, func(a, b fragment) int { return a.first - b.first })
	return all
}
