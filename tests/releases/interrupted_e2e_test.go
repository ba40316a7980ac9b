//go:build e2e

package releases

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
	"diskv/tests/support/turn"
)

// resumed is a running copy of an interrupted site.
type resumed struct {
	*process.Cluster
	t        *testing.T
	programs process.Programs
	content  []golden.Script
	written  int64
}

// nobody stands for the late member of a group that starts whole.
const nobody = -1

// resume checks that the files of a release are in the state of the site, and starts all members but a late one.
func resume(t *testing.T, releaseName string, s site.Interrupted, late int) *resumed {
	t.Helper()
	r := &resumed{t: t, programs: programs(t)}
	r.content = golden.ParseScripts(read(t, unpack(t, releaseName, "interrupted", s.Name), "content.txt"))
	require.NoError(t, s.Check(t.Context(), r.programs))
	o := s.Options(r.programs)
	o.Formed = true
	prepare := o.Prepare
	o.Prepare = func(m *process.Member) error {
		m.Late = m.Index == late
		return prepare(m)
	}
	r.Cluster = process.StartCluster(t, o)
	return r
}

// use compares the content at each running member with the recording, and writes there.
func (r *resumed) use() {
	r.t.Helper()
	for _, g := range r.Groups {
		for _, m := range g.Members {
			if m.Running() {
				r.useMember(m)
			}
		}
	}
}

func (r *resumed) useMember(m *process.Member) {
	r.t.Helper()
	for _, script := range r.content {
		today, err := site.Ask(m, script)
		require.NoError(r.t, err)
		require.Equal(r.t, script, today, m.Name)
	}
	c, err := m.Dial()
	require.NoError(r.t, err)
	defer c.Close()
	r.written++
	v, err := c.Do("INCR", site.Later)
	require.NoError(r.t, err)
	require.Equal(r.t, r.written, v.Int)
}

// finish raises the level from the floor to that of this release. Then it stops the members, whose files must be sound and agree.
func (r *resumed) finish() {
	r.t.Helper()
	ctx := r.t.Context()
	for _, g := range r.All() {
		require.NoError(r.t, g.AwaitField(ctx, "feature_level", release.Floor.String()))
	}
	if r.Masters != nil {
		r.run(site.Control(r.Shardmasters) + " option set forward yes")
	}
	for _, g := range r.All() {
		require.NoError(r.t, g.AwaitField(ctx, "feature_level_next", release.Current.String()))
		r.run(site.Control(g) + " upgrade finish")
		require.NoError(r.t, g.AwaitField(ctx, "feature_level", release.Current.String()))
	}
	r.use()
	for _, g := range r.All() {
		require.NoError(r.t, g.Converged(ctx))
		require.NoError(r.t, g.AwaitField(ctx, "state_differs", "0"))
	}
	for _, g := range r.All() {
		require.NoError(r.t, g.Stop(process.Patiently(r.t)))
		var dirs []string
		for _, m := range g.Members {
			dirs = append(dirs, m.Dir)
		}
		r.run("diskvlog verify", dirs...)
	}
}

func (r *resumed) run(line string, more ...string) {
	r.t.Helper()
	_, err := r.programs.Run(r.t.Context(), line, more...)
	require.NoError(r.t, err)
}

// Each majority serves every acknowledged write, and runs the entries that a majority has accepted with their old behaviour.
// The third member then joins with its older log.
func TestEveryMajorityOpensAnInterruptedGroup(t *testing.T) {
	for i, recording := range recorded {
		for _, s := range []site.Interrupted{site.Unchosen, site.Lagging} {
			for j, late := range []int{nobody, 0, 1, 2} {
				if !turn.TakesIndex(i+j, 8) {
					continue
				}
				name := fmt.Sprint("without-", late)
				if late == nobody {
					name = "whole"
				}
				t.Run(recording.name+"/"+s.Name+"/"+name, func(t *testing.T) {
					r := resume(t, recording.name, s, late)
					r.use()
					require.NoError(t, r.Groups[0].Start())
					require.NoError(t, r.Groups[0].Converged(t.Context()))
					r.use()
					r.finish()
				})
			}
		}
	}
}

func TestAnInterruptedMoveFinishes(t *testing.T) {
	for i, recording := range recorded {
		if !turn.TakesIndex(i, 4) {
			continue
		}
		t.Run(recording.name, func(t *testing.T) {
			r := resume(t, recording.name, site.Moving, nobody)
			require.NoError(t, r.Settled(t.Context(), 2))
			for _, g := range r.Groups {
				require.NoError(t, g.AwaitField(t.Context(), "shards_served", "8192"))
				require.NoError(t, g.AwaitField(t.Context(), "migrations_outgoing", "0"))
			}
			r.use()
			r.finish()
		})
	}
}
