//go:build packages

// Package packages follows docs/install.md with the packages in dist/. `make packages-test` runs it.
//
// It reads the commands from the manual, and runs them with podman in private namespaces. Without
// root or containers it checks only the contents of the packages. The compose file runs without
// Docker's engine. The chart runs with Helm, an API server, pods and probes, but without kubelet,
// scheduler, controllers and services.
package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const patience = 2 * time.Minute

var repository, _ = filepath.Abs("../..")

// blocks returns the n blocks of commands in a section of docs/install.md.
func blocks(t *testing.T, heading string, n int) []string {
	t.Helper()
	return blocksOf(t, "install.md", heading, n)
}

// blocksOf returns the n blocks of commands in a section of a page. They repeat a failed
// `diskvctl set`, which may time out on a busy machine.
func blocksOf(t *testing.T, name, heading string, n int) []string {
	t.Helper()
	page, err := os.ReadFile(repository + "/docs/" + name)
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = regexp.MustCompile(`(?m)^    (.*diskvctl set \w+ \w+)$`).ReplaceAllString(section, "    until $1; do sleep 1; done")
	found := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
	require.Len(t, found, n, "blocks of commands in %q", heading)
	return found
}

// shell runs scripts in a directory of this machine, or in a container.
type shell struct {
	t         *testing.T
	dir       string
	container string
	prelude   string // precedes each script
}

// newShell returns a shell in a new directory with a copy of packaging/.
func newShell(t *testing.T) shell {
	t.Helper()
	s := shell{t: t, dir: t.TempDir(), prelude: fmt.Sprintf("repository=%q; dist=$repository/dist", repository)}
	s.run(`cp -R "$repository/packaging" .; rm -rf packaging/compose/{secrets,.env}`)
	return s
}

// with returns a shell with a longer prelude.
func (s shell) with(prelude string) shell {
	s.prelude += "\n" + prelude
	return s
}

func (s shell) command(ctx context.Context, script string) *exec.Cmd {
	args := []string{"bash", "-euo", "pipefail", "-c", s.prelude + "\n" + script}
	if s.container != "" {
		args = append([]string{"podman", "exec", s.container}, args...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.WaitDelay = s.dir, 10*time.Second
	return cmd
}

// try returns the trimmed standard output of a script. An error has all its output.
func (s shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := s.command(ctx, script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	require.NoError(s.t, err, script)
	return out
}

// refuses checks that a script fails with a message.
func (s shell) refuses(script, message string) {
	s.t.Helper()
	_, err := s.try(script)
	require.ErrorContains(s.t, err, message, script)
}

// await repeats a script until it succeeds and prints a text.
func (s shell) await(script, want string) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(c *assert.CollectT) {
		out, err := s.try(script)
		require.NoError(c, err)
		require.Contains(c, out, want)
	}, patience, 200*time.Millisecond, script)
}

// background runs a program until the end of the test.
func (s shell) background(program string) {
	s.t.Helper()
	log := strings.Fields(program)[0] + ".log"
	cmd := s.command(s.t.Context(), "exec "+program+" &>"+log)
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() })
	s.onFailure("tail -5 " + log)
}

// onFailure logs the output of a script at the end of a failed test.
func (s shell) onFailure(script string) {
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(s.try(script))
		}
	})
}

// debianRoot has a minimal Debian with systemd. Each container gets an overlay of it.
const debianRoot = "/run/debian"

var unpackDebian sync.Once

// needContainers skips the test unless containers run here. It removes them after the test.
func (s shell) needContainers() {
	s.t.Helper()
	if os.Getenv("PACKAGES_ISOLATED") == "" {
		s.t.Skip("containers need root and namespaces")
	}
	s.run("podman --version")
	unpackDebian.Do(func() { s.run(`mkdir ` + debianRoot + `; tar -xf "$repository/bin/debian.tar" -C ` + debianRoot) })
	if _, err := s.try("podman run --rm --rootfs " + debianRoot + ":O true"); err != nil {
		s.t.Skipf("this machine runs no containers: %v", err)
	}
	s.t.Cleanup(func() {
		_, _ = s.try("podman ps -aq | xargs -rn1 podman rm -f -t0; podman volume prune -f; podman network prune -f")
	})
	s.onFailure("podman ps -a; podman ps -aq | xargs -rn1 podman logs --names --tail 20 2>&1")
}
