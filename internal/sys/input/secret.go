package input

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Secret has the two readings of a password or a cluster secret.
type Secret struct {
	// Source is the file or the variable. It is empty if there is no secret.
	Source string
	// Meant has the values, one in each line. It is empty if Err is set.
	Meant string
	// Err is the reason why the content has no clear meaning. It quotes none of the content.
	Err error
	// Literal is the reading of release 0.1: every byte, except for the line ends at the end of
	// a file. Groups that began with it kept it up to release 0.7.
	Literal string
}

// SecretOfFile reads the content of a file with at most the given number of values.
func SecretOfFile(path, content string, most int) Secret {
	return newSecret(path, content, strings.TrimRight(content, "\r\n"), most)
}

// SecretOfVariable is like [SecretOfFile] for an environment variable.
func SecretOfVariable(name, content string, most int) Secret {
	return newSecret(name, content, content, most)
}

func newSecret(source, content, literal string, most int) Secret {
	s := Secret{Source: source, Literal: literal}
	var values []string
	text, err := decode(content)
	switch {
	case err != nil:
	case !strings.ContainsFunc(text, isControl):
		values, err = secretValues(text, most)
	case utf8.ValidString(text):
		err = errors.New("has a control character, such as a colour code or a zero byte: remove it")
	default:
		values = []string{literal} // random bytes, of which each one counts
	}
	s.Meant = strings.Join(values, "\n")
	if err != nil {
		s.Err = fmt.Errorf("%s %w", source, err)
	}
	return s
}

func isControl(r rune) bool { return r < ' ' && !isBlank(r) }

// isHidden reports whether a reader would take a character for a blank, or not see it.
func isHidden(r rune) bool { return r > unicode.MaxASCII && isBlank(r) }

// isProse reports whether a line may be a title, a rule, or a comment with another sign than #.
// Anybody could guess such a line, so it must not become a second secret by accident.
func isProse(line string) bool {
	isAlphanumeric := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	return strings.ContainsFunc(line, isBlank) || !strings.ContainsFunc(line, isAlphanumeric)
}

// secretValues returns the lines that are neither empty nor comments. A generated password may
// begin with #, so a single word with # is a value if the text has no other.
func secretValues(text string, most int) ([]string, error) {
	var values, words []string
	var lastValue, firstWord, prose int // numbers of lines
	for i, line := range lines(text) {
		value, quoted := unquote(line)
		switch {
		case value == "" || strings.Trim(line, "#") == "":
		case line[0] == '#' && strings.ContainsFunc(line, isBlank):
		case line[0] == '#':
			words = append(words, line)
			if firstWord == 0 {
				firstWord = i + 1
			}
		case !quoted && comment.MatchString(line):
			return nil, fmt.Errorf("has a # after a space in line %d: move a comment to a line of its own, or put the value in quotes", i+1)
		case !quoted && strings.ContainsFunc(line, isHidden):
			return nil, fmt.Errorf("has an invisible character in line %d, such as a no-break space: type the value again, or put it in quotes", i+1)
		default:
			values, lastValue = append(values, value), i+1
			if prose == 0 && !quoted && isProse(line) {
				prose = i + 1
			}
		}
		if len(values) > most {
			return nil, fmt.Errorf("has a value too many in line %d: remove the line, or begin it with # and a space", lastValue)
		}
	}
	switch {
	case len(values) == 0 && len(words) == 0:
		return nil, errors.New("is empty, or has only comments: put the value there")
	case len(values) == 0 && len(words) == 1:
		return words, nil
	case len(values) > 1 && prose > 0:
		return nil, fmt.Errorf("has a comment or a second value in line %d: begin a comment with # and a space, or put a value in quotes", prose)
	case len(values) < most && len(words) > 0:
		return nil, fmt.Errorf("has a comment or a value in line %d: put a space after the # of a comment, or put a value in quotes", firstWord)
	}
	return values, nil
}
