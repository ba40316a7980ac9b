// Package input reads values and files as people type and save them: with quotes, carriage
// returns, byte order marks, comments and units. Each function returns what the writer meant,
// or an error with the cause. The caller adds the name of the flag, variable or file.
//
// Blanks, line ends and a byte order mark around a value do not count, and neither does one pair of
// quotes. Everything within the quotes counts. Keys, values, prefixes, patterns and labels are data:
// they keep every byte, and do not pass through this package.
package input

import (
	"encoding/binary"
	"errors"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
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

// encodings lists the wide encodings. The mark of UTF-32 begins like that of UTF-16, so it
// comes first.
var encodings = []struct {
	mark  string
	width int
	order binary.ByteOrder
}{
	{"\xff\xfe\x00\x00", 4, binary.LittleEndian},
	{"\x00\x00\xfe\xff", 4, binary.BigEndian},
	{"\xff\xfe", 2, binary.LittleEndian},
	{"\xfe\xff", 2, binary.BigEndian},
}

// decode converts UTF-16 and UTF-32 to UTF-8, and returns other content unchanged. Without a
// byte order mark, it recognises them only if all characters are Latin-1.
func decode(content string) string {
	for _, e := range encodings {
		if len(content)%e.width != 0 {
			continue
		}
		var runes []rune
		var units []uint16
		for b := []byte(content); len(b) > 0; b = b[e.width:] {
			if e.width == 4 {
				runes = append(runes, rune(e.order.Uint32(b)))
			} else {
				units = append(units, e.order.Uint16(b))
			}
		}
		text := string(append(runes, utf16.Decode(units)...))
		if strings.HasPrefix(content, e.mark) || !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxLatin1 }) {
			return text
		}
	}
	return content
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
func Lines(content string) []string { return lines(decode(content)) }
