//go:build packages

package kubernetes

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// patience limits each script and each wait. It exceeds the five minutes after which Helm gives up, and tells why.
const patience = 6 * time.Minute

// shell runs scripts on the operator's workstation.
type shell struct {
	t       *testing.T
	dir     string
	prelude string // precedes each script
}

// try returns the trimmed standard output of a script. An error has all its output.
func (s shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", s.prelude+"\n"+script)
	cmd.Dir = s.dir
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second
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
	eventually(s.t, 3*time.Second, func() error {
		out, err := s.try(script)
		if err != nil {
			return fmt.Errorf("%s: %w", script, err)
		}
		if !strings.Contains(out, want) {
			return fmt.Errorf("%s does not print %q:\n%s", script, want, out)
		}
		return nil
	})
}

// eventually repeats a function until it succeeds.
func eventually(t *testing.T, pause time.Duration, f func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	err := f()
	for err != nil && time.Now().Before(deadline) {
		time.Sleep(pause)
		err = f()
	}
	require.NoError(t, err)
}
