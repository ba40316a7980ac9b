//go:build !e2e

package server_test

import (
	"flag"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/everycommand"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/size"
	"diskv/tests/support/turn"
)

var (
	allCases       = flag.Bool("commands.all", false, "run all cases of TestEveryCommandMeetsEveryState, and not a sample")
	chosenCommands = flag.String("commands.run", "", "a regexp for the commands of that test")
)

// commandShare says of how many commands a turn of CI takes one, with all its cases.
const commandShare = 6

// Package everycommand explains this test.
func TestEveryCommandMeetsEveryState(t *testing.T) {
	t.Parallel()
	const parts = 4
	every := size.Pick(241, 61) // a prime, so that the sample has all ways and places
	if *allCases {
		every = 1
	}
	chosen := regexp.MustCompile(*chosenCommands)
	for part := range parts {
		t.Run(fmt.Sprint(part), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				reference := inproc.Start(t, 1, withoutFsync)
				target := inproc.Start(t, 1, withoutFsync, func(o *server.Options) { o.Listen = "127.0.0.1:0" })
				rig := everycommand.NewRig(t, startMovableGroup(t), reference.Nodes[0].Addr(), target.Nodes[0].Addr())
				for i, name := range rig.Commands() {
					inTurn := !*allCases || turn.TakesIndex(i/parts, commandShare)
					if i%parts == part && inTurn && chosen.MatchString(name) {
						rig.Run(name, every)
					}
				}
				t.Logf("%d cases, of which %d have cold values and %d wait", rig.Cases, rig.ColdCases, rig.Waits)
			})
		})
	}
}

// movableGroup implements [everycommand.Group].
type movableGroup struct {
	*inproc.Group
	t *testing.T
}

func startMovableGroup(t *testing.T) movableGroup {
	t.Helper()
	return movableGroup{inproc.StartSteady(t, 3, withoutFsync, func(o *server.Options) { o.Forward = true }), t}
}

// AwaitEven also waits until the followers run the commands of their clients themselves.
func (g movableGroup) AwaitEven() {
	g.Group.AwaitEven()
	for _, n := range g.Nodes {
		require.Eventually(g.t, n.Serves, patience, time.Millisecond, "the member serves")
	}
}

func (g movableGroup) Addrs() (addrs []string) {
	leader := g.Leader()
	for i := range g.Nodes {
		addrs = append(addrs, g.Nodes[(leader+i)%len(g.Nodes)].Addr())
	}
	return addrs
}

func (g movableGroup) Spill() {
	for _, n := range g.Nodes {
		require.Eventually(g.t, n.Spill, patience, time.Millisecond, "a spill")
	}
}

func (g movableGroup) Uncache(db int, keys []string) []int {
	members := make([]int, len(keys))
	for _, n := range g.Nodes {
		inFile, err := n.Uncache(uint8(db), keys)
		require.NoError(g.t, err)
		for i := range keys {
			if inFile[i] {
				members[i]++
			}
		}
	}
	return members
}

// withoutFsync saves most of the time of a test that has many small writes, and no power cut.
func withoutFsync(o *server.Options) { o.FS = volatileFS{vfs.OS} }

type (
	volatileFS   struct{ vfs.FS }
	volatileFile struct{ vfs.File }
)

func (fs volatileFS) OpenFile(path string, flag int) (vfs.File, error) {
	f, err := fs.FS.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	return volatileFile{f}, nil
}

func (volatileFS) SyncDir(string) error          { return nil }
func (volatileFile) Sync() error                 { return nil }
func (volatileFile) SyncData() error             { return nil }
func (volatileFile) StartFlush(_, _ int64) error { return nil }
