//go:build e2e

package upgrade

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// Each build reads, edits and receives the value files of the other one.
func TestRollingUpgradeWithValuesOnDisk(t *testing.T) {
	b := withPrevious(t)
	g := startGroup(t, b, process.Options{})
	g.spill()
	g.roll(b)
}

func TestSingleNodeUpgradesWithValuesOnDisk(t *testing.T) {
	b := withPrevious(t)
	g := startGroup(t, b, process.Options{Size: 1, Alone: true})
	g.spill()
	g.rollAlone(b)
}

// coldKeys is the number of strings and of lists that spill. Together they exceed the group's --snapshot-min-bytes.
const coldKeys = 16

func coldValue(i int) string { return strings.Repeat(fmt.Sprintf("value %02d ", i), 400) }

// spill turns values-on-disk on, and lets each member move values into files.
func (g *group) spill() {
	g.t.Helper()
	require.NoError(g.t, g.Configure(g.t.Context(), "values-on-disk", "yes"))
	for i := range coldKeys {
		send(g.t, g.Members[0], "SET", fmt.Sprint("{app}string", i), coldValue(i))
		send(g.t, g.Members[0], "RPUSH", fmt.Sprint("{app}list", i), coldValue(i))
	}
	for _, m := range g.Members {
		require.Equal(g.t, coldValue(coldKeys-1), send(g.t, m, "LINDEX", fmt.Sprint("{app}list", coldKeys-1), "0")) // it has applied them all
		send(g.t, m, "SAVE")
	}
	g.spills = true
}

// useColdValues edits a list at a member that has started with all values in files. It reads all values at all members.
func (g *group) useColdValues(at *process.Member) {
	g.t.Helper()
	list, step := fmt.Sprint("{app}list", g.steps%coldKeys), strconv.Itoa(g.steps)
	send(g.t, at, "RPUSH", list, step)
	for _, m := range g.Members {
		require.Equal(g.t, step, send(g.t, m, "LINDEX", list, "-1"))
		for i := range coldKeys {
			require.Equal(g.t, coldValue(i), send(g.t, m, "GET", fmt.Sprint("{app}string", i)))
			require.Equal(g.t, coldValue(i), send(g.t, m, "LINDEX", fmt.Sprint("{app}list", i), "0"))
		}
	}
	reads, err := at.Number("values_cold_reads")
	require.NoError(g.t, err)
	require.NotZero(g.t, reads, "%s has read no value from a file", at.Name)
}
