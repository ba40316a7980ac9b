package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	seedFlag        = flag.Uint64("sim.seed", 0, "run this seed only")
	seedsFlag       = flag.Int("sim.seeds", defaultSeeds, "how many seeds to run")
	groupSeedsFlag  = flag.Int("sim.groupseeds", defaultGroups, "how many seeds to run that have several groups")
	lightSeedsFlag  = flag.Int("sim.lightseeds", defaultLight, "how many light seeds to run")
	sourceSeedsFlag = flag.Int("sim.sourceseeds", defaultSource, "how many seeds to run that follow a source")
	changeSeedsFlag = flag.Int("sim.changeseeds", defaultChanges, "how many short seeds to run whose members change")
	leaseSeedsFlag  = flag.Int("sim.leaseseeds", defaultLeases, "how many short seeds to run with leases")
	firstFlag       = flag.Uint64("sim.first", 1, "the first of them")
	opsFlag         = flag.Int("sim.ops", defaultOps, "client operations of a run")
	changingFlag    = flag.Bool("sim.changing", false, "skip the seeds whose members never change")
	allFlag         = flag.Bool("sim.all", false, "go on after a seed that failed")
	verboseFlag     = flag.Bool("sim.v", false, "with -sim.seed: tell everything that happens")
)

// The default runs are short, and still set every mark.
const (
	defaultSeeds   = 200
	defaultGroups  = 12
	defaultLight   = 600
	defaultSource  = 12
	defaultChanges = 400
	defaultLeases  = 100
	enoughGroups   = 300 // enough for every mark of runs with several groups
	defaultOps     = 500
)

// The marks that count changes of members.
const (
	changeChosen  = "changes: Change chosen"
	votersChanged = "changes: voters changed"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		*seedsFlag, *groupSeedsFlag, *lightSeedsFlag, *sourceSeedsFlag, *changeSeedsFlag = 3, 1, 10, 2, 10
		*leaseSeedsFlag = 10
	}
	// Runs allocate much and keep little. Fewer garbage collections make them a third
	// faster.
	debug.SetGCPercent(2000)
	os.Exit(m.Run())
}

// TestSim runs many seeds with one group each, and expects no violation.
func TestSim(t *testing.T) { run(t, Options{}, *seedsFlag) }

// TestGroups does the same with several groups, between which shards move.
func TestGroups(t *testing.T) { run(t, Options{Groups: true}, *groupSeedsFlag) }

// TestMembers does the same with light runs, which ambush the clients of all members.
func TestMembers(t *testing.T) { run(t, Options{Light: true}, *lightSeedsFlag) }

// TestSource does the same with a group that follows a source.
func TestSource(t *testing.T) { run(t, Options{Source: true}, *sourceSeedsFlag) }

// TestChanges does the same with short runs, in each of which the voters change.
func TestChanges(t *testing.T) { run(t, Options{Changes: true}, *changeSeedsFlag) }

// TestLeases does the same with both kinds of short runs, in which all members read under leases.
func TestLeases(t *testing.T) { run(t, Options{Leases: true}, *leaseSeedsFlag) }

func run(t *testing.T, o Options, seeds int) {
	t.Helper()
	o.Ops = *opsFlag
	if *seedFlag != 0 {
		o.Seed = *seedFlag
		if *verboseFlag {
			o.Trace = os.Stdout
		}
		res := Run(o)
		t.Logf("%s\n%v virtual, %d events, %d slots, trace %016x\n%v", res.Plan, res.Time, res.Events, res.Slots, res.Trace, res.Marks)
		require.NoError(t, res.Err)
		return
	}
	var (
		seen   = marks{}
		events int
		vtime  time.Duration
		slots  int
		faults int
		done   int
		traces uint64 // a change that keeps all behaviour keeps this sum
		mu     sync.Mutex
		next   atomic.Int64
		group  sync.WaitGroup
	)
	began, told := time.Now(), time.Now()
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for i := next.Add(1); i <= int64(seeds) && (*allFlag || !t.Failed()); i = next.Add(1) {
				o := o
				o.Seed = *firstFlag + uint64(i) - 1
				if w := (world{seed: o.Seed, light: o.Light, changes: o.Changes}); *changingFlag && !w.changesMembers() {
					continue
				}
				res := Run(o)
				if o.Changes && res.Err == nil && res.Marks[votersChanged] == 0 {
					res.Err = fmt.Errorf("seed %d: the voters have not changed", o.Seed)
				}
				if res.Err != nil {
					// The command reproduces the seed.
					t.Errorf("%v\n%s\nreplay: go test ./tests/sim -run '^%s$' -v -sim.seed=%d -sim.ops=%d -sim.v", res.Err, res.Plan, t.Name(), o.Seed, o.Ops)
				}
				mu.Lock()
				for m, n := range res.Marks {
					seen[m] += n
				}
				events += res.Events
				vtime += res.Time
				slots += res.Slots
				faults += res.Faults
				traces += res.Trace
				done++
				if time.Since(told) > 20*time.Second {
					told = time.Now()
					t.Logf("%d of %d seeds", i, seeds)
				}
				mu.Unlock()
			}
		})
	}
	group.Wait()
	took := time.Since(began)
	t.Logf("%d seeds of %d operations in %v (%.1f a second): %v virtual, %d events, %d slots\n%v",
		seeds, *opsFlag, took.Round(time.Millisecond), float64(seeds)/took.Seconds(), vtime.Round(time.Second), events, slots, seen)
	t.Logf("%d histories, %d changes of members (%d of the voters), %d faults (%d crashes, %d lost disks), traces %016x",
		done, seen[changeChosen], seen[votersChanged], faults, seen["crash"], seen["disk lost"], traces)
	enough := defaultSeeds
	if o.Groups {
		enough = enoughGroups
	} else if o.Light {
		enough = defaultLight
	} else if o.Changes {
		enough = defaultChanges
	} else if o.Source {
		enough = defaultSource
	} else if o.Leases {
		enough = defaultLeases
	}
	if seeds >= enough && *opsFlag >= defaultOps && !*changingFlag && !t.Failed() {
		require.Empty(t, missing(t, seen, o), "these events never happened in %d seeds", seeds)
	}
}

// missing returns the marks in the source that no run has set.
func missing(t *testing.T, seen marks, o Options) (absent []string) {
	t.Helper()
	const rare = "cluster: configs skipped" // in one or two of a thousand runs
	pattern, all := regexp.MustCompile(`\bmark\("([^"]+)"\)`), marks{}
	for _, file := range must(filepath.Glob("*.go")) {
		for _, match := range pattern.FindAllStringSubmatch(string(must(os.ReadFile(file))), -1) {
			name := match[1]
			all[mark(name)]++
			due := o.Light == strings.HasPrefix(name, "members: ") && (o.Groups || !strings.HasPrefix(name, "cluster: "))
			if sourced := strings.HasPrefix(name, "source: "); o.Source || sourced {
				due = o.Source && sourced
			}
			if changing := strings.HasPrefix(name, "changes: "); o.Changes || changing {
				due = o.Changes && changing
			}
			if leased := strings.HasPrefix(name, "leases: "); o.Leases || leased {
				due = o.Leases && leased
			}
			if seen[mark(name)] == 0 && name != rare && due {
				absent = append(absent, name)
			}
		}
	}
	for m := range seen {
		require.Contains(t, all, m, "a mark must be a literal")
	}
	return absent
}
