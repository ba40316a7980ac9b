package indexdef

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

func is(word []byte, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(string(word), name) })
}

// withoutValkeyOptions rewrites the words after the name of an index, to the result of [ParseInfo] for a full copy. It drops the
// options of valkey-search that spell out a default. Those with another value stay, so that FT.CREATE refuses them by name.
func withoutValkeyOptions(words [][]byte) (kept [][]byte) {
	for len(words) > 1 && !is(words[0], "SCHEMA") {
		n := optionLength(words)
		switch name, value := words[0], string(words[1]); {
		case is(name, "NOSTOPWORDS"):
			kept = append(kept, Command("STOPWORDS", "0")...)
		case is(name, "WITHOFFSETS"), is(name, "MINSTEMSIZE") && value == usualStemSize, is(name, "PUNCTUATION") && isUsualPunctuation(value):
		default:
			kept = append(kept, words[:n]...)
		}
		words = words[n:]
	}
	for i, word := range words {
		inText := i > 2 && (is(words[i-1], "TEXT", "NOSTEM", "WITHSUFFIXTRIE") || is(words[i-2], "WEIGHT") && !is(words[i-1], "AS", "TAG", "NUMERIC"))
		if !inText || !is(word, "NOSUFFIXTRIE") {
			kept = append(kept, word)
		}
	}
	return kept
}

// optionLength returns the number of words of the first option, among at least two.
func optionLength(words [][]byte) int {
	switch {
	case is(words[0], "PREFIX", "STOPWORDS"):
		count, _ := resp.ParseInt(words[1])
		return 2 + int(min(max(count, 0), int64(len(words)-2)))
	case is(words[0], "ON", "FILTER", "LANGUAGE", "LANGUAGE_FIELD", "SCORE", "SCORE_FIELD", "PAYLOAD_FIELD", "MINSTEMSIZE", "PUNCTUATION"):
		return 2
	}
	return 1
}
