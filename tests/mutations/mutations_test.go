package mutations

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/change"
	"diskv/tests/support/turn"
)

var runFlag = flag.Bool("mutations.run", false, "compile the mutations, and run their tests")

// mutation is an edit that breaks a rule.
type mutation struct {
	name     string
	file     string // from the root of the module
	old, new string // old occurs once in the file, and new contains MUTANT
	pkg      string // directory of the test, from the root of the module
	test     string // must fail; subtests follow after slashes, and flags after spaces
}

var mutations = slices.Concat(ofConsensus, ofRecovery, ofMembers, ofLeases, ofLeaps, ofFloor, ofCaches, ofHealing, ofValueFiles, ofStubs, ofFetching, ofRestores, ofPipelines, ofRuns, ofCallOffs, ofRiders, ofWaiters, ofMemory, ofComeback, ofBadSectors, ofRounds, ofUndo, ofScripts, ofRefusals, ofProxy, ofClusterClients, ofArchives)

const (
	root = "../.."
	// variable names the mutation of a process.
	variable = "DISKV_MUTATION"
	// switchFile is added to each edited package.
	switchFile = "package %s\n\nimport \"os\"\n\nvar mutation = os.Getenv(%q)\n"
	// patience limits a test. A mutation that makes it hang does not count as caught.
	patience = 5 * time.Minute
	// share says of how many tests a turn takes one, with its mutations.
	share = 4
)

// edit returns the files with all mutations, by their paths from the root.
func edit(t *testing.T, all []mutation) (map[string]string, error) {
	t.Helper()
	files := map[string]string{}
	for _, m := range all {
		if _, ok := files[m.file]; !ok {
			text, err := os.ReadFile(filepath.Join(root, m.file))
			require.NoError(t, err, m.name)
			dir := path.Dir(m.file)
			files[m.file] = string(text)
			files[path.Join(dir, "mutation_switch.go")] = fmt.Sprintf(switchFile, path.Base(dir), variable)
		}
		if n := strings.Count(files[m.file], m.old); n != 1 {
			return nil, fmt.Errorf("mutation %q: %s has %q %d times, want once: adapt the mutation to the code", m.name, m.file, m.old, n)
		}
		edited := strings.ReplaceAll(m.new, "MUTANT", fmt.Sprintf("(mutation == %q)", m.name))
		files[m.file] = strings.Replace(files[m.file], m.old, edited, 1)
	}
	return files, nil
}

func TestEditsApply(t *testing.T) {
	_, err := edit(t, mutations)
	require.NoError(t, err)
	names := map[string]bool{}
	for _, m := range mutations {
		require.Contains(t, m.new, "MUTANT", m.name)
		require.NotContains(t, names, m.name)
		names[m.name] = true
	}
}

func TestOutdatedEditFails(t *testing.T) {
	for old, want := range map[string]string{"no such text": "0 times", "func ": "times, want once"} {
		_, err := edit(t, []mutation{{name: "outdated", file: "paxos/core.go", old: old, new: "MUTANT"}})
		require.ErrorContains(t, err, want)
	}
}

func TestMutationsAreCaught(t *testing.T) {
	if !*runFlag {
		t.Skip("needs -mutations.run: make mutations")
	}
	chosen := ofThisTurn(t)
	programs := compile(t, chosen)
	seen := map[string]bool{}
	for _, m := range chosen {
		t.Run(m.name, func(t *testing.T) {
			// A test that several mutations share runs only once without them.
			key := m.pkg + " " + m.test
			first := !seen[key]
			seen[key] = true
			t.Parallel()
			if first {
				name, _, _ := strings.Cut(m.test, " ")
				out, err := m.run(t, programs[m.pkg], "")
				require.NoError(t, err, "%s fails without the mutation:\n%s", m.test, out)
				require.Contains(t, out, "--- PASS: "+name+" ", "%s has no such test", m.pkg)
			}
			out, err := m.run(t, programs[m.pkg], m.name)
			require.Error(t, err, "%s passes with the mutation", m.test)
			require.Contains(t, out, "--- FAIL: ", "the process ended, but no test failed")
		})
	}
}

// ofThisTurn returns this turn's sample of the mutations, and those whose rule or test the present change has touched.
func ofThisTurn(t *testing.T) []mutation {
	t.Helper()
	if _, sampled := turn.Number(); !sampled {
		return mutations
	}
	c, err := change.Find(root)
	require.NoError(t, err)
	changedTests := map[string][]change.Test{}
	var chosen []mutation
	for _, m := range mutations {
		if _, known := changedTests[m.pkg]; !known {
			changedTests[m.pkg], err = c.Tests(m.pkg)
			require.NoError(t, err)
		}
		if turn.Takes(m.pkg+" "+m.test, share) || c.Touches(m.file) || slices.ContainsFunc(changedTests[m.pkg], m.isCaughtBy) {
			chosen = append(chosen, m)
		}
	}
	t.Logf("this turn has %d of %d mutations", len(chosen), len(mutations))
	return chosen
}

func (m mutation) isCaughtBy(test change.Test) bool {
	name, _, _ := strings.Cut(strings.Fields(m.test)[0], "/")
	return name == test.Name
}

// compile builds the tests of some mutations with all edits, and returns the program of each package.
func compile(t *testing.T, chosen []mutation) map[string]string {
	t.Helper()
	files, err := edit(t, mutations)
	require.NoError(t, err)
	dir, replace := t.TempDir(), map[string]string{}
	for name, text := range files {
		edited := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		require.NoError(t, os.WriteFile(edited, []byte(text), 0o600))
		replace[name] = edited
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, text, 0o600))

	programs := map[string]string{}
	for _, m := range chosen {
		programs[m.pkg] = filepath.Join(dir, path.Base(m.pkg)+".test")
	}
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", dir + "/"}
	for pkg := range maps.Keys(programs) {
		args = append(args, "./"+pkg)
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "GOGC=400") // saves the compiler time
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return programs
}

// run runs the test of a mutation. active names the mutation of the process, if any.
func (m mutation) run(t *testing.T, program, active string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	words := strings.Fields(m.test)
	pattern := "^" + strings.ReplaceAll(words[0], "/", "$/^") + "$"
	cmd := exec.CommandContext(ctx, program, append([]string{"-test.v", "-test.failfast", "-test.run", pattern}, words[1:]...)...)
	cmd.Dir = filepath.Join(root, m.pkg)
	cmd.Env = append(os.Environ(), variable+"="+active, "TEST_SIZE=small")
	out, err := cmd.CombinedOutput()
	require.NoError(t, ctx.Err(), m.test)
	return string(out), err
}
