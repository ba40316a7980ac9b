package conf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/input"
)

// Parse returns the directives of a config file, without following includes. After an error it returns the sound ones.
func Parse(file, content string) ([]Directive, error) { return parse(file, content, false) }

// ParseUsers is Parse for an ACL file. There a quote within a word is an ordinary character, as in
// Redis, because it may be part of a password. The result has lines of users, and of the roles of Valkey.
func ParseUsers(file, content string) ([]Directive, error) {
	all, err := parse(file, content, true)
	var problems Problems
	problems.Add(err)
	all = slices.DeleteFunc(all, func(d Directive) bool {
		if d.Name != "user" && d.Name != "role" {
			problems.Add(d.Errorf("a line of an ACL file begins with the word user: write each user on one line"))
		}
		return d.Name != "user" && d.Name != "role"
	})
	return all, problems.Err()
}

func parse(file, content string, bare bool) (all []Directive, _ error) {
	lines, err := input.Lines(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	var problems Problems
	for i, line := range lines {
		d := Directive{File: file, Line: i + 1}
		if strings.ContainsRune(line, 0) {
			return nil, d.Errorf("this is no text file: save it as UTF-8")
		}
		if line == "" || line[0] == '#' {
			continue
		}
		words, comment, err := split(line, bare)
		if err != nil {
			problems.Add(d.Errorf("%w", err))
			continue
		}
		d.Name, d.Args = strings.ToLower(words[0]), words[1:]
		d.comment = comment
		all = append(all, d)
	}
	return all, problems.Err()
}

var (
	errQuote = errors.New("a quote is not closed, or no space follows it: write \\\" for a quote within double quotes")
	errBlank = errors.New("the line has a no-break space: replace it with a plain space, or put the value in quotes")
	errCurly = errors.New("a value begins with a typographic quote: use \" or ', and put the value in them if it has that character")
)

const blanks = " \t\v\f"

// split returns the words of a line that is not empty. A lone # after a value begins a comment.
func split(line string, bare bool) (words []string, comment string, err error) {
	if end := strings.IndexFunc(line, unicode.IsSpace); end > 0 { // a web page has a no-break space there
		line = line[:end] + " " + strings.TrimLeftFunc(line[end:], unicode.IsSpace)
	}
	for ; line != ""; line = strings.TrimLeft(line, blanks) {
		quoted := !bare || line[0] == '"' || line[0] == '\''
		word := line[:wordEnd(line, quoted)]
		line = line[len(word):]
		switch {
		case word == "#" && len(words) > 1:
			return words, " #" + line, nil
		case strings.ContainsRune("“”„‘’", []rune(word)[0]):
			return nil, "", errCurly
		case word[0] != '"' && word[0] != '\'' && strings.ContainsFunc(word, isWideBlank):
			return nil, "", errBlank
		case quoted:
			parts, ok := resp.SplitInline([]byte(word))
			if !ok || len(parts) != 1 {
				return nil, "", errQuote
			}
			word = string(parts[0])
		}
		words = append(words, word)
	}
	return words, "", nil
}

// isWideBlank reports whether a character looks like a blank, but would join two words.
func isWideBlank(r rune) bool { return r > unicode.MaxASCII && unicode.IsSpace(r) }

// wordEnd returns the length of the first word. If quoted is set, quotes protect blanks.
func wordEnd(line string, quoted bool) int {
	var quote byte // the open one
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case quote == 0 && strings.IndexByte(blanks, c) >= 0:
			return i
		case quote == 0 && quoted && (c == '"' || c == '\''):
			quote = c
		case c == '\\' && (quote == '"' || quote == '\'' && strings.HasPrefix(line[i+1:], "'")):
			i++
		case c == quote:
			quote = 0
		}
	}
	return len(line)
}

// Quote returns a word in a form that both kinds of files read back.
func Quote(word string) string {
	if word != "" && word != "#" && !strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\'' }) {
		return word
	}
	out := []byte{'"'}
	for _, c := range []byte(word) {
		switch {
		case c == '"' || c == '\\':
			out = append(out, '\\', c)
		case c < ' ' || c > '~':
			out = fmt.Appendf(out, `\x%02x`, c)
		default:
			out = append(out, c)
		}
	}
	return string(append(out, '"'))
}
