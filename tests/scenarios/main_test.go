//go:build e2e

package scenarios

import (
	"errors"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/seed"
)

var (
	kills = flag.Int("scenarios.kills", 3, "number of times that a test kills the leader")
	all   = flag.Bool("scenarios.all", false, "also run the scenarios that make test-e2e omits")
)

func TestMain(m *testing.M) {
	// The scenarios mostly wait for elections, so several can share a processor.
	_ = flag.Set("test.parallel", strconv.Itoa(min(3*runtime.GOMAXPROCS(0), 16)))
	dir, err := os.MkdirTemp("", "diskv-programs")
	if err != nil {
		log.Fatal(err)
	}
	programs = sync.OnceValues(func() (process.Programs, error) { return process.BuildPrograms(dir) })
	m.Run()
	_ = os.RemoveAll(dir)
}

// programs builds diskvctl and diskvlog for the first test that needs them.
var programs func() (process.Programs, error)

// processors has a token for each running test that keeps a processor busy.
var processors = make(chan struct{}, runtime.GOMAXPROCS(0))

// reserveProcessor limits the number of heavy tests, which would starve each other.
func reserveProcessor(t *testing.T) {
	t.Helper()
	processors <- struct{}{}
	t.Cleanup(func() { <-processors })
}

// extra marks a parallel scenario that only make scenarios runs.
func extra(t *testing.T) {
	t.Helper()
	if !*all {
		t.Skip("needs -scenarios.all, which make scenarios sets")
	}
	t.Parallel()
}

const patience = process.Patience

var patiently = process.Patiently

// newRandom returns a random source, and logs its seed.
func newRandom(t *testing.T) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(seed.Of(t), 0))
}

// below returns a random duration below a limit.
func below(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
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
