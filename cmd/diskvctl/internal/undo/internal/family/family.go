// Package family names the keys that differ only in their ids, such as user:<n>. Names do not tell what an id is, so there are
// several levels, from narrow families to wide ones.
package family

import "bytes"

// Level says how much of a name counts as an id.
type Level int

// The levels.
const (
	ByNumbers Level = iota // user:7 is user:<n>, and order7 is order<n>
	ByIDs                  // user:ann and user:3f9a are user:<id>
	ByPrefix               // user:ann:cart is user:*
	AsOne
	Levels // their number
)

// NameBytes is the length of the beginning of a key that decides its family.
const NameBytes = 100

// Append appends the family of a key at a level.
func Append(dst, key []byte, level Level) []byte {
	name := key[:min(len(key), NameBytes)]
	switch {
	case level == AsOne:
		return append(dst, '*')
	case level == ByPrefix:
		return append(append(dst, name[:bytes.IndexByte(name, ':')+1]...), '*')
	case level == ByIDs && !hasDigit(name):
		return append(append(dst, name[:bytes.LastIndexByte(name, ':')+1]...), "<id>"...)
	}
	for word := range bytes.SplitSeq(name, []byte{':'}) {
		stem := bytes.TrimRightFunc(word, isDigit)
		switch {
		case !hasDigit(word):
			dst = append(dst, word...)
		case len(stem) == 0 || level == ByNumbers && !hasDigit(stem):
			dst = append(append(dst, stem...), "<n>"...)
		default:
			dst = append(dst, "<id>"...)
		}
		dst = append(dst, ':')
	}
	return dst[:len(dst)-1]
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

func hasDigit(text []byte) bool { return bytes.ContainsFunc(text, isDigit) }
