package conf

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"diskv/internal/sys/input"
)

// Change is the new value of a setting.
type Change struct {
	Names []string // the name, and its aliases
	Args  []string
}

// Rewrite puts changes into a config file, and keeps its other lines. A change takes the place of
// the last line of its setting. It goes to the end if there is none, or if an include follows.
func Rewrite(path string, changes []Change) error {
	content, err := readFile(path)
	if err != nil {
		return err
	}
	directives, err := Parse(path, content)
	if err != nil {
		return err
	}
	lines, _ := input.Lines(content) // Parse has read them
	if lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	const dropped = "\x00" // Parse refuses such a line
	for _, c := range changes {
		at, comment := -1, ""
		for _, d := range directives {
			switch {
			case slices.Contains(c.Names, d.Name):
				at, lines[d.Line-1] = d.Line-1, dropped
				comment += d.comment
			case d.Name == "include":
				at = -1
			}
		}
		if at < 0 {
			at, lines = len(lines), append(lines, "")
		}
		lines[at] = lineOf(c.Names[0], c.Args) + comment
	}
	end := "\n"
	if strings.Contains(content, "\r\n") {
		end = "\r\n"
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == dropped })
	return Replace(path, strings.Join(lines, end)+end)
}

func lineOf(name string, args []string) string {
	line := name
	for _, arg := range args {
		line += " " + Quote(arg)
	}
	return line
}

// Replace durably replaces the content of a file, or leaves it unchanged. The file keeps its
// permissions and the links to it, because it may hold passwords and belongs to the operator.
func Replace(path, content string) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(content)
	if old, missing := os.Stat(path); missing == nil && err == nil {
		err = inherit(f, old)
	}
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// inherit gives a new file the owner and the permissions of the old one. If it cannot have the
// group, its own group gets no access.
func inherit(f *os.File, old fs.FileInfo) error {
	mode, ids := old.Mode().Perm(), old.Sys().(*syscall.Stat_t)
	if f.Chown(int(ids.Uid), int(ids.Gid)) != nil && f.Chown(-1, int(ids.Gid)) != nil {
		mode &^= 0o070
	}
	return f.Chmod(mode)
}
