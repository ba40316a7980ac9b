package schema

import (
	"math"
	"strconv"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/search/text"
)

// Words reads the arguments of a command. After the first error it has no more words, and returns zero values.
type Words struct {
	rest   [][]byte
	option string // the last one, for messages
	err    error
	level  release.Level
}

// NewWords returns a reader of arguments.
func NewWords(args [][]byte) *Words { return WordsAt(release.Current, args) }

// WordsAt returns a reader that knows only the languages of a feature level.
func WordsAt(l release.Level, args [][]byte) *Words { return &Words{rest: args, level: l} }

// Err returns the first error.
func (w *Words) Err() error { return w.err }

// Failf ends the reading with an error.
func (w *Words) Failf(format string, args ...any) {
	if w.err == nil {
		w.rest, w.err = nil, quoted.Errorf(format, args...)
	}
}

// Lacks refuses an option that Redis has.
func (w *Words) Lacks(option string) { w.Failf("diskv does not support %.64s; leave it out", option) }

// Unknown refuses the last option.
func (w *Words) Unknown() { w.Failf("Unknown argument %.64q", w.option) }

// More reports whether a word is left.
func (w *Words) More() bool { return len(w.rest) > 0 }

// Peek returns the next word in upper case, as far as an option could be long, or "".
func (w *Words) Peek() string {
	const longest = 64
	if !w.More() {
		return ""
	}
	word := []byte(string(w.rest[0][:min(len(w.rest[0]), longest)]))
	for i, c := range word {
		if c >= 'a' && c <= 'z' {
			word[i] -= 'a' - 'A'
		}
	}
	return string(word)
}

// Option consumes the next word, and returns it in upper case.
func (w *Words) Option() string {
	option := w.Peek()
	w.Bytes()
	w.option = option
	return option
}

// Take consumes the next word if it is this option.
func (w *Words) Take(option string) bool { return w.Peek() == option && w.Option() != "" }

// Bytes consumes a word, which the result aliases.
func (w *Words) Bytes() (word []byte) {
	if !w.More() {
		w.Failf("Bad arguments for %s: an argument is missing", w.option)
		return nil
	}
	word, w.rest = w.rest[0], w.rest[1:]
	return word
}

// Text consumes a word.
func (w *Words) Text() string { return string(w.Bytes()) }

// Int consumes an integer within bounds.
func (w *Words) Int(least, most int) int {
	word := w.Bytes()
	n, ok := resp.ParseInt(word)
	if !ok || n < int64(least) || n > int64(most) {
		w.Failf("Bad arguments for %s: %.64q is no integer from %d to %d", w.option, word, least, most)
		return least
	}
	return int(n)
}

// Count consumes an integer that is not negative. The sum of two results cannot overflow.
func (w *Words) Count() int { return min(w.Int(0, math.MaxInt), math.MaxInt/4) }

// Float consumes a number within bounds.
func (w *Words) Float(least, most float64) float64 {
	word := w.Text()
	x, ok := ParseNumber(word)
	if !ok || x < least || x > most {
		w.Failf("Bad arguments for %s: %.64q is no number from %g to %g", w.option, word, least, most)
		return least
	}
	return x
}

// Counted consumes a count and as many words, and passes them to read, which must consume them all.
func (w *Words) Counted(read func(part *Words)) {
	n := w.Int(0, max(len(w.rest)-1, 0))
	part := &Words{rest: w.rest[:n], option: w.option, level: w.level}
	w.rest = w.rest[n:]
	read(part)
	if part.More() {
		part.Failf("Bad arguments for %s: too many arguments", w.option)
	}
	if part.err != nil {
		w.Failf("%w", part.err)
	}
}

// List consumes a count and as many words. The result is not nil.
func (w *Words) List() []string {
	all := []string{}
	w.Counted(func(part *Words) {
		for part.More() {
			all = append(all, part.Text())
		}
	})
	return all
}

// Language consumes the name of a language.
func (w *Words) Language() text.Language {
	l := text.Language(text.Lower(w.Text()))
	if !l.Known() && (l != text.Chinese || w.level < release.ChineseText) {
		w.Failf("diskv does not support the LANGUAGE %.64q; use another one, and NOSTEM", l)
	}
	return l
}

// ParseNumber reads a decimal number or an infinity.
func ParseNumber(s string) (x float64, ok bool) {
	const longest = 512
	if len(s) > longest || strings.ContainsAny(s, "_xX") {
		return 0, false
	}
	x, err := strconv.ParseFloat(s, 64)
	return x, err == nil && !math.IsNaN(x)
}
