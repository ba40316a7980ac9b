package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

// password is that of the groups with a cluster secret.
const password = "a-password"

// operator changes the members of a group with diskvctl and diskvd --join.
type operator struct {
	t         *testing.T
	g         *process.Group
	programs  process.Programs
	variables []string
}

func newOperator(t *testing.T, g *process.Group, password string) *operator {
	t.Helper()
	p, err := programs()
	require.NoError(t, err)
	return &operator{t: t, g: g, programs: p, variables: []string{"DISKV_PASSWORD=" + password}}
}

// try runs diskvctl with the addresses of the present members.
func (o *operator) try(format string, args ...any) (string, error) {
	line := fmt.Sprintf("diskvctl --timeout 1m --addr %s ", strings.Join(o.g.Public, ",")) + fmt.Sprintf(format, args...)
	return o.programs.RunWith(o.t.Context(), o.variables, line)
}

func (o *operator) do(format string, args ...any) string {
	o.t.Helper()
	out, err := o.try(format, args...)
	require.NoError(o.t, err)
	return out
}

// insist repeats a command that the group refuses while a member lags, as any may on a busy machine.
func (o *operator) insist(format string, args ...any) {
	o.t.Helper()
	require.NoError(o.t, process.Await(o.t.Context(), "a current majority", func() error {
		_, err := o.try(format, args...)
		if err != nil && !strings.Contains(err.Error(), "behind") {
			o.t.Fatal(err)
		}
		return err
	}))
}

func (o *operator) add(n int) []*process.Member {
	o.t.Helper()
	added, err := o.g.Add(o.t.Context(), n)
	require.NoError(o.t, err)
	return added
}

func (o *operator) replace(dead *process.Member) *process.Member {
	o.t.Helper()
	m, err := o.g.Replace(o.t.Context(), dead)
	require.NoError(o.t, err)
	require.Equal(o.t, dead.Index, m.Index)
	return m
}

// remove removes a member. A process that runs must then end.
func (o *operator) remove(m *process.Member) {
	o.t.Helper()
	ran := m.Running()
	o.insist("member remove %d", m.Index)
	o.g.Forget(m)
	if ran {
		require.NoError(o.t, m.Retired(o.t.Context()))
	}
}

func (o *operator) moveLeader(to *process.Member) {
	o.t.Helper()
	o.insist("leader move %d", to.Index)
}

// awaitVoters waits until every member knows that exactly the present ones count.
func (o *operator) awaitVoters(n int) {
	o.t.Helper()
	require.Len(o.t, o.g.Members, n)
	want := make(map[string]process.Place)
	for _, m := range o.g.Members {
		want[m.Public] = process.Place{ID: m.Index, State: "voter", Health: "current"}
	}
	require.EventuallyWithT(o.t, func(c *assert.CollectT) {
		for _, m := range o.g.Members {
			got, err := m.Places()
			require.NoError(c, err)
			require.Equal(c, want, got, m.Name)
		}
	}, patience, 20*time.Millisecond)
}

// recoverDisks starts members that have lost their disks, and waits until they vote again.
func recoverDisks(t *testing.T, members ...*process.Member) {
	t.Helper()
	startAll(t, members...)
	for _, m := range members {
		require.NoError(t, m.Readmitted(t.Context(), 0))
	}
}

// others returns the present members except some.
func others(g *process.Group, except ...*process.Member) []*process.Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *process.Member) bool { return slices.Contains(except, m) })
}
