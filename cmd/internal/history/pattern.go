package history

import (
	"bytes"
	"strings"

	"diskv/kv"
)

// A pattern of KEYS cannot match user:7 without user:7:session. So --deleted also has placeholders, which diskvctl status
// prints. A pattern with one of them is matched segment by segment, and nothing in it matches a further colon.
const (
	anyNumber = "<n>"  // any digits
	anyID     = "<id>" // any bytes except a colon
)

// matchesPattern reports whether a key matches a value of --deleted.
func matchesPattern(pattern string, key []byte) bool {
	if !strings.Contains(pattern, anyNumber) && !strings.Contains(pattern, anyID) {
		return kv.Match([]byte(pattern), key)
	}
	if strings.Count(pattern, ":") != bytes.Count(key, []byte{':'}) {
		return false
	}
	for segment := range strings.SplitSeq(strings.ReplaceAll(pattern, anyID, "*"), ":") {
		text, rest, _ := bytes.Cut(key, []byte{':'})
		if !matchesSegment(segment, text) {
			return false
		}
		key = rest
	}
	return true
}

// matchesSegment reports whether a text matches a pattern of KEYS that may have anyNumber.
func matchesSegment(pattern string, text []byte) bool {
	head, tail, numbered := strings.Cut(pattern, anyNumber)
	if !numbered {
		return matchesGlob(pattern, text)
	}
	for from := range len(text) + 1 {
		if !matchesGlob(head, text[:from]) {
			continue
		}
		last := len(text) - len(bytes.TrimLeft(text[from:], "0123456789"))
		for to := last; to >= from; to-- {
			if matchesSegment(tail, text[to:]) {
				return true
			}
		}
	}
	return false
}

// matchesGlob is like [kv.Match], but * also matches an empty text.
func matchesGlob(pattern string, text []byte) bool {
	if len(text) == 0 {
		return strings.Trim(pattern, "*") == ""
	}
	return kv.Match([]byte(pattern), text)
}
