// Package input reads values and files as people type and save them: with quotes, carriage
// returns, byte order marks, comments and units. Each function returns what the writer meant,
// or an error with the cause. The caller adds the name of the flag, variable or file.
//
// Blanks, line ends and a byte order mark around a value do not count, and neither does one pair of
// quotes. Everything within the quotes counts. Keys, values, prefixes, patterns and labels are data:
// they keep every byte, and do not pass through this package.
package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const byteOrderMark = "\ufeff"

// isBlank reports whether a character is invisible at the edge of a value. Ctrl-Z ends
// some files of Windows.
func isBlank(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(byteOrderMark+"\u200b\u2060\x1a", r)
}

func trim(s string) string { return strings.TrimFunc(s, isBlank) }

// quotes has the closing quote for each opening one. Word processors insert the curly ones.
var quotes = map[rune]rune{'"': '"', '\'': '\'', '“': '”', '‘': '’', '„': '“'}

// unquote removes a pair of quotes that encloses all of s.
func unquote(s string) (inner string, ok bool) {
	opening, size := utf8.DecodeRuneInString(s)
	closing, ok := quotes[opening]
	if !ok {
		return s, false
	}
	inner, rest, closed := strings.Cut(s[size:], string(closing))
	if !closed || rest != "" {
		return s, false
	}
	return inner, true
}

// Clean removes the blanks and line ends around a value, and then one pair of quotes.
func Clean(s string) string {
	s, _ = unquote(trim(s))
	return s
}

// Word is [Clean] for a name or a keyword. It refuses a line end or another control character
// within the value.
func Word(s string) (string, error) {
	s = Clean(s)
	if strings.ContainsFunc(s, unicode.IsControl) {
		return "", errControl
	}
	return s, nil
}

var errControl = errors.New("has a control character: remove it")

// decode converts UTF-16 with a byte order mark to UTF-8, and drops the mark. Other bytes stay as they are, because
// a secret may be random. So it must refuse the other wide encodings, or their text would pass for such a secret.
func decode(content string) (string, error) {
	isUTF32 := strings.HasPrefix(content, "\xff\xfe\x00\x00") || strings.HasPrefix(content, "\x00\x00\xfe\xff")
	text, _, err := transform.String(utf.BOMOverride(transform.Nop), content)
	switch {
	case isUTF32 || text != "" && 2*strings.Count(text, "\x00") >= len(text):
		return "", errors.New("has the zero bytes of UTF-32, or of UTF-16 without a byte order mark: save it as UTF-8")
	case err != nil || strings.Count(text, "\ufffd") > strings.Count(content, "\ufffd"):
		return "", errors.New("begins as UTF-16, but continues otherwise: save it as UTF-8")
	}
	return text, nil
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// lines splits text at every kind of line end, and trims each line.
func lines(text string) []string {
	all := strings.Split(lineEnds.Replace(text), "\n")
	for i := range all {
		all[i] = trim(all[i])
	}
	return all
}

// comment matches a comment after a value, but not the # in "Disk #2" or "a #b/c".
var comment = regexp.MustCompile(`[ \t]#([ \t]|$|[^0-9/][^/]*$)`)

// Lines returns the lines of a text file in UTF-8, without the blanks around them.
func Lines(content string) ([]string, error) {
	text, err := decode(content)
	if err != nil {
		return nil, fmt.Errorf("the file %w", err)
	}
	return lines(text), nil
}
