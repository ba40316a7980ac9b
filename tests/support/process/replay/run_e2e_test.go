//go:build e2e

package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// oneKill returns the options of a run with one fault, which only a violation ends early.
func oneKill(t *testing.T) Options {
	t.Helper()
	return Options{
		Dir: filepath.Join(t.TempDir(), "run"), Scenario: "kills", Members: 3, Clients: 8, Duration: process.Patience, Log: t.Output(),
		Plan: []Fault{{N: 1, Kind: "kill", Count: 1, Seed: 5}},
	}
}

// The test changes keys without the knowledge of the clients. The run must end at once, and
// save everything for an analysis and a replay.
func TestViolationIsFoundAndSaved(t *testing.T) {
	t.Parallel()
	o := oneKill(t)
	o.tamper = func(r *run) {
		c := process.Client(t, r.cluster.Addrs())
		for n := 1; n < 240; n += 7 {
			_ = c.Put(r.ctx, fmt.Sprint("log-", n), []byte("tampered"))
		}
	}
	result, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.ErrorContains(t, result.Violation, "key log-")
	require.Less(t, result.Took, o.Duration)
	for _, name := range []string{reportName, pageName, pictureName, "members/member-0.log", "members/member-1/IDENTITY"} {
		require.FileExists(t, filepath.Join(o.Dir, name))
	}
	details, err := os.ReadFile(filepath.Join(o.Dir, violationName))
	require.NoError(t, err)
	require.Contains(t, string(details), `get -> "tampered`)

	history, err := ReadHistory(o.Dir)
	require.NoError(t, err)
	require.NotNil(t, workload.Check(history[result.Violation.Ops[0].Key]))

	again, err := ReadOptions(o.Dir)
	require.NoError(t, err)
	want := o.Plan[0]
	want.After, want.Members = result.Faults[0].From, result.Faults[0].Members
	require.Len(t, want.Members, 1)
	require.Equal(t, Options{Scenario: "kills", Members: 3, Clients: 8, Duration: o.Duration, Plan: []Fault{want}}, again)
}

func TestEndOfAHealthyProcessIsAViolation(t *testing.T) {
	t.Parallel()
	o := oneKill(t)
	o.tamper = func(r *run) { assert.NoError(t, r.cluster.Members()[1].Signal(os.Interrupt)) }
	result, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.ErrorContains(t, result.Violation, "process: the process has ended")
	require.ErrorContains(t, result.Violation, "member-1.log")
}

func TestImpossibleRunIsRefused(t *testing.T) {
	for want, change := range map[string]func(o *Options){
		"exists: name a new directory": func(o *Options) { o.Dir = t.TempDir() },
		"impossible with 3 members":    func(o *Options) { o.Plan[0].Count = 2 },
		"Kind:flood":                   func(o *Options) { o.Plan[0].Kind = "flood" },
		"start member-0":               func(o *Options) { o.Binary = "/nowhere/diskvd" },
	} {
		o := oneKill(t)
		change(&o)
		_, err := Run(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
}
