package text

import (
	"strings"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/turkish"
)

// Language is the name of a stemmer, in lower case.
type Language string

// The languages with rules of their own.
const (
	English Language = "english" // the default
	Chinese Language = "chinese" // has no stemmer; see chinese.go
	Russian Language = "russian"
)

var stemmers = map[Language]func(*snowballstem.Env) bool{
	"arabic": arabic.Stem, "danish": danish.Stem, "dutch": dutch.Stem, English: english.Stem, "finnish": finnish.Stem,
	"french": french.Stem, "german": german.Stem, "hungarian": hungarian.Stem, "irish": irish.Stem, "italian": italian.Stem,
	"norwegian": norwegian.Stem, "portuguese": portuguese.Stem, "romanian": romanian.Stem, Russian: russian.Stem,
	"spanish": spanish.Stem, "swedish": swedish.Stem, "turkish": turkish.Stem,
}

// Known reports whether the language has a stemmer.
func (l Language) Known() bool { return stemmers[l] != nil }

// Fold returns one spelling for a word in lower case that has several. Russian writes е for ё at will.
func (l Language) Fold(word string) string {
	if l != Russian || len(word) > maxStemmed {
		return word
	}
	return strings.ReplaceAll(word, "ё", "е")
}

// maxStemmed is the size in bytes of the longest word that has a stem.
const maxStemmed = 64

// Stem returns the stem of a word in lower case, which may be the word itself.
func (l Language) Stem(word string) (stem string) {
	if !l.Known() || word == "" || len(word) > maxStemmed || word[len(word)-1] <= '9' || !utf8.ValidString(word) {
		return word
	}
	defer func() {
		if recover() != nil { // a fault of the library for one odd word would otherwise end all members, at each replay
			stem = word
		}
	}()
	env := snowballstem.NewEnv(word)
	stemmers[l](env)
	return env.Current()
}
