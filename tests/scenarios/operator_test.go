//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/paxos"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// password is that of the groups with a cluster secret.
const password = "a-password"

// operator changes the members of a group with diskvctl and diskvd --join.
type operator struct {
	t         *testing.T
	g         *process.Group
	programs  process.Programs
	variables []string
	client    *client.Client // of the load
}

func newOperator(t *testing.T, g *process.Group, password string) *operator {
	t.Helper()
	p, err := programs()
	require.NoError(t, err)
	o := &operator{t: t, g: g, programs: p}
	if password != "" {
		o.variables = []string{"DISKV_PASSWORD=" + password}
	}
	return o
}

// startLoad starts a load whose client hears of new members at once. By itself it asks every 10
// seconds, and a test may remove all members that it knows within that time.
func (o *operator) startLoad() *workload.TestLoad {
	o.t.Helper()
	o.client = o.g.Client(o.t)
	return workload.StartTest(o.t, o.client, 8)
}

// introduce waits until the client of the load knows a new member.
func (o *operator) introduce(m *process.Member) {
	o.t.Helper()
	if o.client == nil {
		return
	}
	require.Eventually(o.t, func() bool {
		groups, _ := o.client.Groups(o.t.Context())
		return slices.ContainsFunc(groups, func(g client.Group) bool { return slices.Contains(g.Members, m.Public) })
	}, patience, 10*time.Millisecond)
}

// try runs diskvctl with the addresses of the present members. It repeats a command that a busy
// machine has not answered in time.
func (o *operator) try(format string, args ...any) (out string, err error) {
	line := fmt.Sprintf("diskvctl --timeout 1m --addr %s ", strings.Join(o.g.Public, ",")) + fmt.Sprintf(format, args...)
	_ = process.Await(o.t.Context(), "an answer", func() error { // err has the result
		out, err = o.programs.RunWith(o.t.Context(), o.variables, line)
		if err != nil && strings.Contains(err.Error(), context.DeadlineExceeded.Error()) {
			return err
		}
		return nil
	})
	return out, err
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
	for _, m := range added {
		o.introduce(m)
	}
	return added
}

// addAt adds a member with a free id. A group hands out the id that has been free for the longest time, so
// other members come and go first.
func (o *operator) addAt(id int) *process.Member {
	o.t.Helper()
	for range paxos.MaxReplicas {
		m := o.add(1)[0]
		if m.Index == id {
			return m
		}
		o.remove(m)
	}
	require.FailNow(o.t, "no new member gets the free id", "id %d", id)
	return nil
}

func (o *operator) replace(dead *process.Member) *process.Member {
	o.t.Helper()
	m, err := o.g.Replace(o.t.Context(), dead)
	require.NoError(o.t, err)
	require.Equal(o.t, dead.Index, m.Index)
	o.introduce(m)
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
