//go:build e2e

package scenarios

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/process/replay"
)

// Each scenario of crashreplay runs for some seconds with a fixed seed. Real
// clients work under faults, and a checker verifies every history. The
// scenario mixed only combines the others; make crashreplay runs it.
func TestScenarios(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scenario string
		members  int
		lasts    time.Duration
		seed     uint64
	}{
		{"kills", 3, 7 * time.Second, 2},
		{"pauses", 5, 8 * time.Second, 3},
		{"partitions", 5, 10 * time.Second, 4},
		{"namespaces", 5, 8 * time.Second, 7},
		{"disks", 5, 8 * time.Second, 5},
		{"power", 5, 8 * time.Second, 8},
		{"io-errors", 5, 10 * time.Second, 9},
		{"sharded", 3, 8 * time.Second, 10},
		{"members", 5, 20 * time.Second, 11},
	} {
		t.Run(c.scenario, func(t *testing.T) {
			if c.scenario == "members" {
				extra(t)
			} else {
				t.Parallel()
			}
			reserveProcessor(t)
			result, err := replay.Run(t.Context(), replay.Options{
				Dir:      filepath.Join(t.TempDir(), c.scenario),
				Scenario: c.scenario, Members: c.members, Duration: c.lasts, Seed: c.seed, Clients: 8, Log: t.Output(),
			})
			if errors.Is(err, process.ErrNoNamespaces) && os.Getenv("CI") != "true" {
				t.Skip(err)
			}
			require.NoError(t, err)
			if os.Getenv("CI") == "true" {
				require.NoError(t, result.NoFUSE)
			}
			t.Log(result)
			require.Nil(t, result.Violation)
			require.Positive(t, result.Keys)
			require.Positive(t, result.Jobs())
			if result.NoFUSE != nil { // the run has omitted the faults of disks
				t.Skip(result.NoFUSE)
			}
			require.NotEmpty(t, result.Faults)
		})
	}
}
