// Package lab runs the scenarios of the labs on which this project is based,
// with real diskvd processes. Eleven concern a group whose members crash and
// lose their disks, and five concern shards that move between groups. The tests
// use only the outside of the system: clients call Put, Append and Get, and
// processes and directories vanish.
package lab

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

var seed = flag.Uint64("lab.seed", 0, "of chance, in the tests and in the network; 0: another one each time")

// binary is the path of the tested diskvd.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(process.WithBinary(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// patience limits the wait for an event that must happen.
const patience = 60 * time.Second

func patiently(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// chance returns the test's random source, and a seed for its network.
func chance(t *testing.T) (*rand.Rand, uint64) {
	t.Helper()
	s := *seed
	if s == 0 {
		s = rand.Uint64()
	}
	t.Logf("chance: -lab.seed=%d", s)
	r := rand.New(rand.NewPCG(s, 0))
	return r, r.Uint64()
}

// showOutput logs the output of the members if the test has failed.
func showOutput(t *testing.T, name string, g *process.Group) {
	t.Helper()
	if t.Failed() {
		for _, m := range g.Members {
			t.Logf("%s member %d:\n%s", name, m.Index, m.Output())
		}
	}
}

// lab is a single group.
type lab struct{ *process.Group }

// newLab starts a group and waits until it is ready. All connections pass
// through the network, unless it is nil.
func newLab(t *testing.T, size int, network *process.Network) *lab {
	t.Helper()
	g, err := process.NewGroup(process.Options{Binary: binary, Dir: t.TempDir(), Size: size, Network: network})
	require.NoError(t, err)
	t.Cleanup(func() {
		g.Close()
		showOutput(t, "", g)
	})
	require.NoError(t, g.Start())
	require.NoError(t, g.Ready(patiently(t)))
	return &lab{g}
}

// unreliable returns a network that drops messages at the rate of the labs.
func unreliable(t *testing.T, seed uint64) *process.Network {
	t.Helper()
	n := process.NewNetwork(seed, process.Unreliable)
	t.Cleanup(func() {
		n.Close()
		requests, replies, _ := n.Discarded()
		t.Logf("the network discarded %d requests and %d replies", requests, replies)
	})
	return n
}

// restartAll kills every member and starts it again.
func (l *lab) restartAll(t *testing.T) {
	t.Helper()
	l.Close()
	require.NoError(t, l.Start())
}

// atOnce runs functions concurrently and returns their joined errors.
func atOnce(fs ...func() error) error {
	var running sync.WaitGroup
	errs := make([]error, len(fs))
	for i, f := range fs {
		running.Go(func() { errs[i] = f() })
	}
	running.Wait()
	return errors.Join(errs...)
}

func together(t *testing.T, fs ...func() error) {
	t.Helper()
	require.NoError(t, atOnce(fs...))
}
