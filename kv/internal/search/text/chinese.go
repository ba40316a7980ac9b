package text

import (
	"bytes"
	"iter"
	"unicode/utf8"
)

// Chinese has no spaces, so [Next] takes a whole sentence for one word. Without a dictionary nobody knows where its words end.
// So each character is a term, and so is each pair of neighbours. A query finds a longer word by its pairs.

func isHan(r rune) bool {
	return r >= 0x3005 && r <= 0x3007 || r >= 0x3400 && r <= 0x9fff || r >= 0xf900 && r <= 0xfaff || r >= 0x20000 && r <= 0x323af
}

// wideSeparators are the ranges of the spaces and punctuation marks that only East Asian text has.
var wideSeparators = [][2]rune{{0x3000, 0x3004}, {0x3008, 0x303f}, {0xfe30, 0xfe6f}, {0xff01, 0xff0f}, {0xff1a, 0xff20}, {0xff3b, 0xff40}, {0xff5b, 0xff65}}

func isWideSeparator(r rune) bool {
	for _, each := range wideSeparators {
		if r <= each[1] {
			return r >= each[0]
		}
	}
	return false
}

// separatesChinese adds the quotes, dashes and dots that other scripts have too.
func separatesChinese(r rune) bool {
	return isWideSeparator(r) || r == '·' || r >= 0x2000 && r <= 0x206f
}

// HasChinese reports whether a word of [Next] has Chinese characters or punctuation.
func HasChinese(word []byte) bool {
	return bytes.ContainsFunc(word, func(r rune) bool { return isHan(r) || isWideSeparator(r) })
}

// Part is a Chinese character, or a word of another script between such characters.
type Part struct {
	From, To int
	Han      bool
	// Left and Right are the pairs of the character with its neighbours; nil: it has no such neighbour.
	Left, Right []byte
}

// Parts yields the parts of a word that has Chinese.
func Parts(word []byte) iter.Seq[Part] {
	return func(yield func(Part) bool) {
		var left []byte
		for at := 0; at < len(word); {
			r, size := utf8.DecodeRune(word[at:])
			if separatesChinese(r) {
				at += size
				continue
			}
			p := Part{From: at, To: at + size, Han: isHan(r), Left: left}
			if !p.Han {
				p.To = at + otherScript(word[at:])
			} else if next, size := utf8.DecodeRune(word[p.To:]); isHan(next) {
				p.Right = word[at : p.To+size]
			}
			if !yield(p) {
				return
			}
			at, left = p.To, p.Right
		}
	}
}

// otherScript returns the number of bytes before the first Chinese character or separator.
func otherScript(s []byte) int {
	if n := bytes.IndexFunc(s, func(r rune) bool { return isHan(r) || separatesChinese(r) }); n >= 0 {
		return n
	}
	return len(s)
}

// ChinesePlaces is [Places] with a place for each part. Found neighbours share one, so that a word gets one pair of tags.
func ChinesePlaces(s []byte, found func(word []byte) bool) (all []Place) {
	var lower []byte
	for _, whole := range Places(s, found) {
		word := s[whole.From:whole.To]
		if !HasChinese(word) {
			all = append(all, whole)
			continue
		}
		for p := range Parts(word) {
			lower, _ = Next(lower[:0], word[p.From:p.To])
			isFound := found(lower) || p.Left != nil && found(p.Left) || p.Right != nil && found(p.Right)
			if isFound && p.Left != nil && all[len(all)-1].Found {
				all[len(all)-1].To = whole.From + p.To
			} else {
				all = append(all, Place{whole.From + p.From, whole.From + p.To, isFound})
			}
		}
	}
	return all
}
