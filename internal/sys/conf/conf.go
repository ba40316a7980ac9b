// Package conf reads and writes files in the syntax of redis.conf, and ACL files. It knows the
// meaning of no directive but include and dir.
//
// A line has a name in any letter case, and values. "..." takes escapes such as \n and \x41, and '...'
// only \'. A # begins a comment at the start of a line, or between blanks after a value. An include
// takes a path or a pattern. A relative one starts at dir or the current directory, and then at the
// including file. The file may be UTF-8, or UTF-16 with a byte order mark, and have any line ends.
package conf

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/sys/input"
)

// Directive is a line of a file.
type Directive struct {
	File string
	Line int    // from 1
	Name string // in lower case
	Args []string

	comment string // at the end of the line, with the blank before it
}

// Errorf returns an error that names the place of the directive. No argument may be a secret.
func (d Directive) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", d.Place(), fmt.Errorf(format, args...))
}

// Place names the file and the line.
func (d Directive) Place() string { return fmt.Sprintf("%s:%d", d.File, d.Line) }

// Value returns the only argument.
func (d Directive) Value() (string, error) {
	switch len(d.Args) {
	case 0:
		return "", d.Errorf(`%s needs a value; "" is the empty one`, d.Name)
	case 1:
		return d.Args[0], nil
	}
	return "", d.Errorf("%s takes one value, not %d: put a value with spaces in quotes, and a comment on a line of its own", d.Name, len(d.Args))
}

// Limits against wrong files and endless includes.
const (
	maxFileBytes = 16 << 20
	maxFiles     = 10_000
)

// Read returns the directives of a file in order. Those of an included file replace its include.
// It goes on after a faulty line, and the error has all [Problems].
func Read(path string) ([]Directive, error) {
	var r reader
	content, err := readFile(path)
	if err != nil {
		return nil, err
	}
	r.add(path, content)
	return r.all, r.problems.Err()
}

// reader follows the includes of one file.
type reader struct {
	all      []Directive
	dir      string        // of the latest dir directive
	open     []fs.FileInfo // the chain of includes
	files    int
	problems Problems
}

func (r *reader) add(path, content string) {
	directives, err := Parse(path, content)
	r.problems.Add(err)
	info, _ := os.Stat(path) // nil equals no file
	r.open = append(r.open, info)
	for _, d := range directives {
		if d.Name == "include" {
			if r.files <= maxFiles {
				r.problems.Add(r.include(d))
			}
			continue
		}
		if d.Name == "dir" && len(d.Args) == 1 {
			r.dir = d.Args[0]
		}
		r.all = append(r.all, d)
	}
	r.open = r.open[:len(r.open)-1]
}

func (r *reader) include(d Directive) error {
	pattern, err := d.Value()
	if err != nil {
		return err
	}
	paths, err := expand(pattern, r.dir, filepath.Dir(d.File))
	if err != nil {
		return d.Errorf("include %s: %w", pattern, err)
	}
	for _, path := range paths {
		content, err := readFile(path)
		if err != nil {
			return d.Errorf("include: %w", err)
		}
		info, _ := os.Stat(path)
		r.files++
		if r.files > maxFiles || slices.ContainsFunc(r.open, func(open fs.FileInfo) bool { return os.SameFile(open, info) }) {
			return d.Errorf("include: %s includes itself, or more than %d files: remove this line", path, maxFiles)
		}
		r.add(path, content)
	}
	return nil
}

// expand returns the files of an include in the order of their names. A relative pattern starts at
// the first base where it matches. As in Redis, a pattern with wildcards may match nothing.
func expand(pattern string, bases ...string) (paths []string, err error) {
	pattern, err = input.Path(pattern)
	if err != nil {
		return nil, err
	}
	for _, base := range bases {
		path := Resolve(base, pattern)
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return []string{path}, nil
		}
		if _, err := os.ReadDir(filepath.Dir(path)); errors.Is(err, fs.ErrPermission) {
			return nil, err // Glob would find nothing, and so drop a password
		}
		paths, err = filepath.Glob(path)
		if err != nil || len(paths) > 0 {
			hidden := func(p string) bool { return filepath.Base(p)[0] == '.' && filepath.Base(pattern)[0] != '.' }
			return slices.DeleteFunc(paths, hidden), err
		}
	}
	if strings.ContainsAny(pattern, "*?[") {
		return nil, nil
	}
	return []string{pattern}, nil // reading it fails
}

// Resolve returns a path that starts at base if it is relative.
func Resolve(base, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(base, path)
}

func readFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(content) > maxFileBytes {
		return "", fmt.Errorf("%s has more than %d bytes: give the right file", path, maxFileBytes)
	}
	return string(content), err
}

// ReadUsers returns the lines of an ACL file.
func ReadUsers(path string) ([]Directive, error) {
	content, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return ParseUsers(path, content)
}
