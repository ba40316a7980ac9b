package main

import (
	"errors"
	"math"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"diskv/tests/support/change"
)

// batch names some tests of one package.
type batch struct {
	dir   string
	names []string
}

// pattern returns the argument of -run that selects the tests.
func (b batch) pattern() string {
	var each []string
	for _, name := range b.names {
		each = append(each, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(each, "|")
}

// finder lists tests without compiling them, in one batch for each package.
type finder func(*search) ([]batch, error)

// suite is a list of tests that may not fit the budget.
type suite struct {
	find    finder
	command string // has {dir} and {run}, and prints as go test -v does
	chunk   int    // tests in one command
	workers int    // commands at a time; 0 means 1
	repeats bool   // the list begins again at its end
}

func (u suite) run(s *search) error {
	batches, err := s.batches(u.find, u.chunk)
	if err != nil {
		return err
	}
	n := len(batches)
	if u.repeats {
		n = math.MaxInt
	}
	return s.parts(n, max(u.workers, 1), func(i int) error {
		b := batches[i%len(batches)]
		pattern := b.pattern()
		if strings.HasPrefix(u.command, "make ") {
			pattern = strings.ReplaceAll(pattern, "$", "$$")
		}
		out, err := s.shell("%s", strings.NewReplacer("{dir}", b.dir, "{run}", "'"+pattern+"'").Replace(u.command))
		if err != nil {
			return err
		}
		return s.record(out, b.names)
	})
}

// batches sets the total, and divides the tests into batches of at most chunk, in the order of the seed.
func (s *search) batches(find finder, chunk int) ([]batch, error) {
	packages, err := find(s)
	if err != nil {
		return nil, err
	}
	var batches []batch
	for _, p := range packages {
		s.total += len(p.names)
		shuffle(s.seed, p.names)
		for names := range slices.Chunk(p.names, chunk) {
			batches = append(batches, batch{p.dir, names})
		}
	}
	if len(batches) == 0 {
		return nil, errors.New("no test is found: adapt tests/cmd/soak/steps.go")
	}
	shuffle(s.seed, batches)
	return batches, nil
}

func named(dir string, names ...string) finder {
	return func(*search) ([]batch, error) { return []batch{{dir, names}}, nil }
}

// inFiles finds tests, or the subtests of parent, by the first group of a regular expression.
func inFiles(dir, parent, expr string, globs ...string) finder {
	return func(*search) ([]batch, error) {
		var files []string
		for _, glob := range globs {
			matches, err := filepath.Glob(path.Join(dir, glob))
			if err != nil {
				return nil, err
			}
			files = append(files, matches...)
		}
		b := batch{dir: dir}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			for _, match := range regexp.MustCompile("(?m)"+expr).FindAllStringSubmatch(string(text), -1) {
				name := path.Join(parent, strings.ReplaceAll(match[1], " ", "_"))
				if slices.Contains(b.names, name) {
					name += "#01" // as go test names the second one
				}
				b.names = append(b.names, name)
			}
		}
		return []batch{b}, nil
	}
}

// inPackages finds the functions with a prefix, Test or Fuzz, in the packages that go list names for args.
// Unless imported is empty, it takes only the packages whose tests import that one.
func inPackages(prefix, args, imported string) finder {
	return func(s *search) ([]batch, error) {
		const format = `{{.ImportPath}};{{join .TestGoFiles " "}} {{join .XTestGoFiles " "}};{{.TestImports}}{{.XTestImports}}`
		out, err := s.shell("%s list -f '%s' %s", goTool, format, args)
		if err != nil {
			return nil, err
		}
		var all []batch
		for line := range strings.Lines(out) {
			fields := strings.Split(line, ";")
			if len(fields) != 3 || !strings.Contains(fields[2], imported) {
				continue
			}
			b := batch{dir: "." + strings.TrimPrefix(fields[0], "diskv")}
			for file := range strings.FieldsSeq(fields[1]) {
				names, err := declaredIn(path.Join(b.dir, file), prefix)
				if err != nil {
					return nil, err
				}
				b.names = append(b.names, names...)
			}
			all = append(all, b)
		}
		return all, nil
	}
}

// declaredIn returns the tests or fuzz targets of a file.
func declaredIn(file, prefix string) (names []string, _ error) {
	tests, err := change.ReadTests(file)
	if err != nil {
		return nil, err
	}
	for _, t := range tests {
		if strings.HasPrefix(t.Name, prefix) {
			names = append(names, t.Name)
		}
	}
	return names, nil
}
