package input

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// almostURL matches the start of a URL, also with a missing colon or slash.
var almostURL = regexp.MustCompile(`(?i)^(s3a?|gs|https?|file)(:|//)`)

// Path reads the name of a file or a directory, and expands ~.
func Path(s string) (string, error) {
	if err := checkUnquoted(s); err != nil {
		return "", err
	}
	path := Clean(s)
	first, _ := utf8.DecodeRuneInString(path)
	switch {
	case almostURL.MatchString(path):
		return "", errors.New("looks like a URL: give the path of a file or directory")
	case first == '$':
		return "", errors.New("begins with a variable that no shell has expanded: write the path itself")
	case first == '~':
		return expandHome(path)
	}
	return path, nil
}

// checkUnquoted refuses characters that are part of a value only within quotes.
func checkUnquoted(s string) error {
	s, quoted := unquote(trim(s))
	first, _ := utf8.DecodeRuneInString(s)
	switch {
	case quoted:
	case comment.MatchString(s):
		return errors.New("has a # after a space: move a comment to a line of its own, or put the value in quotes")
	case quotes[first] != 0 || strings.HasSuffix(s, `"`):
		return errors.New("has a stray quote: remove it")
	case strings.ContainsFunc(s, unicode.IsControl):
		return errControl
	}
	return nil
}

func expandHome(path string) (string, error) {
	name, _, _ := strings.Cut(path[1:], "/")
	home := os.Getenv("HOME")
	if name != "" {
		u, err := user.Lookup(name)
		if err != nil {
			return "", fmt.Errorf("~%s is the home of no user: write the whole path", name)
		}
		home = u.HomeDir
	}
	if home == "" {
		return "", errors.New("begins with ~, but HOME is not set: write the whole path")
	}
	return home + path[1+len(name):], nil
}

// IsBucket reports whether a location is in S3.
func IsBucket(location string) bool { return strings.HasPrefix(location, "s3://") }

// Location reads a path or s3://BUCKET/PREFIX.
func Location(s string) (string, error) {
	switch location := Clean(s); {
	case IsBucket(location):
		return location, checkUnquoted(s)
	case almostURL.MatchString(location):
		return "", errors.New("must be a directory or s3://BUCKET/PREFIX, with a colon and two slashes")
	}
	return Path(s)
}

// InUse reports whether a path names a file, or a directory with entries. Release 0.1 took every
// path literally, so a path in use keeps that reading.
func InUse(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return err == nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return true // whoever opens it next reports the error
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1)
	return len(names) > 0
}
