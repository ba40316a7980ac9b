// Package change finds what the present change has touched, for make check and for the samples of CI.
//
// The change is all that differs from a base, also in files that are not yet committed. The base is the first of these:
//
//   - the commit that the variable BASE names;
//   - the last commit shared with the upstream branch, or else with the default branch of origin, if the checkout has anything that this branch lacks;
//   - the last commit that is older than four hours. A fresh clone cannot know where a submission begins.
package change

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// recent is the age up to which a commit belongs to the change, if nothing else tells.
const recent = "4 hours ago"

// Change is the difference between a checkout and its base.
type Change struct {
	Root  string   // of the checkout
	Base  string   // a commit
	Files []string // that are new, edited or deleted; sorted, and relative to Root
}

// Find returns the change of the checkout that contains a directory.
func Find(dir string) (*Change, error) {
	root, err := git(dir, "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	c := &Change{Root: strings.TrimSpace(root)}
	c.Base, err = c.findBase()
	if err != nil {
		return nil, err
	}
	c.Files, err = c.filesSince(c.Base)
	return c, err
}

func (c *Change) findBase() (string, error) {
	if name := os.Getenv("BASE"); name != "" {
		base, err := c.commit("rev-parse", "--verify", "--end-of-options", name+"^{commit}")
		if err != nil {
			return "", fmt.Errorf("BASE=%q: name a commit of this checkout, such as HEAD~3", name)
		}
		return base, nil
	}
	for _, branch := range []string{"@{upstream}", "origin/HEAD"} {
		shared, err := c.commit("merge-base", "HEAD", branch)
		if err != nil {
			continue
		}
		files, err := c.filesSince(shared)
		if err != nil || len(files) > 0 {
			return shared, err
		}
	}
	base, err := c.commit("rev-list", "-1", "--before", recent, "HEAD")
	if err != nil || base != "" {
		return base, err
	}
	return c.commit("rev-list", "-1", "--max-parents=0", "HEAD")
}

// commit runs a command of git that prints one commit.
func (c *Change) commit(args ...string) (string, error) {
	out, err := git(c.Root, args...)
	return strings.TrimSpace(out), err
}

func (c *Change) filesSince(base string) ([]string, error) {
	edited, err := git(c.Root, "diff", "-z", "--name-only", "--no-renames", base, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := git(c.Root, "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	files := strings.FieldsFunc(edited+untracked, func(r rune) bool { return r == 0 })
	slices.Sort(files)
	return slices.Compact(files), nil
}

// Touches reports whether the change has a file, whose path is relative to Root.
func (c *Change) Touches(file string) bool {
	_, found := slices.BinarySearch(c.Files, file)
	return found
}

// Tests returns the tests of a directory that are new or edited. The directory is relative to Root.
// A test that has only moved to another file of its directory is neither.
func (c *Change) Tests(dir string) ([]Test, error) {
	var present []Test
	former := map[string]bool{} // by their sources
	for _, file := range c.Files {
		if filepath.Dir(file) != dir || !strings.HasSuffix(file, "_test.go") {
			continue
		}
		tests, err := ReadTests(filepath.Join(c.Root, file))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		present = append(present, tests...)
		for _, t := range c.formerTests(file) {
			former[t.source] = true
		}
	}
	return slices.DeleteFunc(present, func(t Test) bool { return former[t.source] }), nil
}

// formerTests returns the tests that a file had at the base. It had none if it was absent, or could not be parsed.
func (c *Change) formerTests(file string) []Test {
	text, err := git(c.Root, "show", c.Base+":"+file)
	if err != nil {
		return nil
	}
	tests, _ := parseTests(file, []byte(text))
	return tests
}

func git(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GIT_OPTIONAL_LOCKS=0") // several tests may ask at once
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return string(out), nil
}
