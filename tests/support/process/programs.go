package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Programs is the absolute path of a directory with diskvd, diskvctl and diskvlog of one build.
type Programs string

// BuildPrograms builds the programs of this checkout into a directory, like [Binary].
func BuildPrograms(dir string) (Programs, error) {
	server, err := Binary()
	if err != nil {
		return "", err
	}
	root, err := goCommand("list", "-m", "-f", "{{.Dir}}", "diskv") // another module lacks their dependencies
	if err != nil {
		return "", err
	}
	p := Programs(dir)
	if _, err := goCommand("-C", root, "build", "-o", dir+"/", "./cmd/diskvctl", "./cmd/diskvlog"); err != nil {
		return "", err
	}
	return p, os.Symlink(server, p.Server())
}

// Server returns the path of diskvd.
func (p Programs) Server() string { return filepath.Join(string(p), "diskvd") }

// Run runs a command line such as "diskvlog verify", with more arguments, and returns its
// standard output. The error has the rest of the output.
func (p Programs) Run(ctx context.Context, line string, more ...string) (string, error) {
	return p.RunWith(ctx, nil, line, more...)
}

// RunWith is Run with environment variables.
func (p Programs) RunWith(ctx context.Context, variables []string, line string, more ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	words := append(strings.Fields(line), more...)
	cmd := exec.CommandContext(ctx, filepath.Join(string(p), words[0]), words[1:]...)
	var out, complaints strings.Builder
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), variables...), &out, &complaints
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s%s", strings.Join(words, " "), err, &out, &complaints)
	}
	return out.String(), nil
}
