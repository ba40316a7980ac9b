package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/size"
)

var (
	seedFlag        = flag.Uint64("sim.seed", 0, "run this seed only")
	seedsFlag       = flag.Int("sim.seeds", 0, "how many seeds to run; 0: by TEST_SIZE")
	groupSeedsFlag  = flag.Int("sim.groupseeds", 0, "how many seeds to run that have several groups; 0: by TEST_SIZE")
	lightSeedsFlag  = flag.Int("sim.lightseeds", 0, "how many light seeds to run; 0: by TEST_SIZE")
	sourceSeedsFlag = flag.Int("sim.sourceseeds", 0, "how many seeds to run that follow a source; 0: by TEST_SIZE")
	changeSeedsFlag = flag.Int("sim.changeseeds", 0, "how many short seeds to run whose members change; 0: by TEST_SIZE")
	leaseSeedsFlag  = flag.Int("sim.leaseseeds", 0, "how many short seeds to run with leases; 0: by TEST_SIZE")
	valueSeedsFlag  = flag.Int("sim.valueseeds", 0, "how many seeds to run with values on disk; 0: by TEST_SIZE")
	scriptSeedsFlag = flag.Int("sim.scriptseeds", 0, "how many short seeds to run with scripts that are tried as reads; 0: by TEST_SIZE")
	proxySeedsFlag  = flag.Int("sim.proxyseeds", 0, "how many light seeds to run with a proxy; 0: by TEST_SIZE")
	forFlag         = flag.Duration("sim.for", 0, "run seeds until this time is over, instead of a number of them")
	firstFlag       = flag.Uint64("sim.first", 1, "the first of them")
	opsFlag         = flag.Int("sim.ops", defaultOps, "client operations of a run")
	changingFlag    = flag.Bool("sim.changing", false, "skip the seeds whose members never change")
	allFlag         = flag.Bool("sim.all", false, "go on after a seed that failed")
	verboseFlag     = flag.Bool("sim.v", false, "with -sim.seed: tell everything that happens")
)

const defaultOps = 500

// seedCounts are the numbers of seeds for one kind of runs.
type seedCounts struct {
	small, full    int // by TEST_SIZE
	smallOps       int // client operations of a run at the small size; 0: as usual
	marked         int // so many from seed 1 on set every mark
	markedAnywhere int // so many set every mark, wherever they begin
}

// The marks that count changes of members.
const (
	changeChosen  = "changes: Change chosen"
	votersChanged = "changes: voters changed"
)

// proxySnapshot is a mark that only one of a hundred runs sets, so a test of its own searches for it.
const proxySnapshot = "proxy: snapshot replaces the state during a logged read"

func TestMain(m *testing.M) {
	// Runs allocate much and keep little. Fewer garbage collections make them faster.
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// TestSim runs many seeds with one group each, and expects no violation.
func TestSim(t *testing.T) {
	run(t, Options{}, *seedsFlag, seedCounts{small: 3, full: 200, marked: 200, markedAnywhere: 2000})
}

// TestGroups does the same with several groups, between which shards move.
func TestGroups(t *testing.T) {
	run(t, Options{Groups: true}, *groupSeedsFlag, seedCounts{small: 1, smallOps: 150, full: 12, marked: 300, markedAnywhere: 600})
}

// The few seeds of TestGroups may miss the events that tests/mutations needs.
func TestGroupsMeetRareEvents(t *testing.T) {
	meet(t, Options{Groups: true, Ops: 60}, searchOrder(1, 50, 1, 1, 9), "cluster: member restored again", "cluster: pipeline stopped")
}

func TestOldGroupsRiseToTheFloor(t *testing.T) {
	meet(t, Options{Light: true}, searchOrder(1, 300, 1, 53), "members: a majority rises to the floor")
	meet(t, Options{Ops: defaultOps}, searchOrder(1, 200, 1, 127), "one group: back to the ancient build")
}

// meet runs seeds until each of some events has happened.
func meet(t *testing.T, o Options, seeds []uint64, wanted ...mark) {
	t.Helper()
	for _, seed := range seeds {
		o.Seed = seed
		res := Run(o)
		require.NoError(t, res.Err)
		wanted = slices.DeleteFunc(wanted, func(m mark) bool { return res.Marks[m] > 0 })
		t.Logf("seed %d leaves %q", seed, wanted)
		if len(wanted) == 0 {
			return
		}
	}
	t.Fatalf("no run has met %q", wanted)
}

// searchOrder returns the seeds from first up to end, in steps, for a search for rare events. At the small size the promising
// ones come first. A change of behaviour may move the events, which only makes the search longer: -v tells their new seeds.
func searchOrder(first, end, step uint64, promising ...uint64) []uint64 {
	seeds := size.Pick(promising, nil)
	for seed := first; seed < end; seed += step {
		if !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// TestMembers does the same with light runs, which ambush the clients of all members.
func TestMembers(t *testing.T) {
	run(t, Options{Light: true}, *lightSeedsFlag, seedCounts{small: 10, full: 1000, marked: 1000, markedAnywhere: 10000})
}

// TestSource does the same with a group that follows a source.
func TestSource(t *testing.T) {
	run(t, Options{Source: true}, *sourceSeedsFlag, seedCounts{small: 2, full: 12, marked: 12, markedAnywhere: 300})
}

// TestChanges does the same with short runs, in each of which the voters change.
func TestChanges(t *testing.T) {
	run(t, Options{Changes: true}, *changeSeedsFlag, seedCounts{small: 10, full: 400, marked: 400, markedAnywhere: 10000})
}

// TestLeases does the same with both kinds of short runs, in which all members read under leases.
func TestLeases(t *testing.T) {
	run(t, Options{Leases: true}, *leaseSeedsFlag, seedCounts{small: 10, full: 100, marked: 100, markedAnywhere: 10000})
}

// TestValues does the same with all kinds of runs, in which the members keep values on disk.
func TestValues(t *testing.T) {
	run(t, Options{Values: true}, *valueSeedsFlag, seedCounts{small: 4, smallOps: 150, full: 40, marked: 300, markedAnywhere: 1000})
}

// TestScripts does the same with short runs, in which members try scripts as reads.
func TestScripts(t *testing.T) {
	run(t, Options{Scripts: true}, *scriptSeedsFlag, seedCounts{small: 6, full: 120, marked: 120, markedAnywhere: 600})
}

// TestProxy does the same with light runs, in which applications use a proxy.
func TestProxy(t *testing.T) {
	run(t, Options{Proxy: true}, *proxySeedsFlag, seedCounts{small: 20, full: 150, marked: 150, markedAnywhere: 1000})
}

// The few seeds of TestValues may miss the rare ends of a repair.
func TestValuesMeetRareEvents(t *testing.T) {
	wanted := []mark{
		"values: value repaired", "values: changed value needs a snapshot", "values: file is missing", "values: snapshot serves a peer",
		"values: transfer with files", "values: log serves a peer",
		"values: block spilled", "values: block read from the disk", "values: block repaired",
	}
	for seed := uint64(8); len(wanted) > 0; seed += 8 { // see chooseKind
		require.Less(t, seed, uint64(800), "no run has met %q", wanted)
		res := Run(Options{Values: true, Seed: seed, Ops: 300})
		require.NoError(t, res.Err)
		wanted = slices.DeleteFunc(wanted, func(m mark) bool { return res.Marks[m] > 0 })
	}
}

// The rules of cramped.go are at stake only if a member that has the last intact copy of a value must give up its data.
func TestTheLastCopyOutlastsDamageAtAllMembers(t *testing.T) {
	met := 0
	for _, seed := range searchOrder(2, 1600, 8, 2, 34, 74) { // see chooseKind
		res := Run(Options{Values: true, Seed: seed, Ops: 100})
		require.NoError(t, res.Err)
		met += min(res.Marks["values: data given up after all members rot"], 1)
		t.Logf("%d runs have met it after seed %d", met, seed)
		if met == 3 {
			return
		}
	}
	t.Fatal("too few runs have met that")
}

func run(t *testing.T, o Options, seeds int, counts seedCounts) {
	t.Helper()
	o.Ops = *opsFlag
	if chosen := seeds != 0 || *seedFlag != 0 || *forFlag != 0 || o.Ops != defaultOps; !chosen && !size.Full() {
		o.Ops = cmp.Or(counts.smallOps, o.Ops)
	}
	seeds = cmp.Or(seeds, size.Pick(counts.small, counts.full))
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
	wanted := func(i int64) bool {
		if *forFlag > 0 {
			return i == 1 || time.Since(began) < *forFlag
		}
		return i <= int64(seeds)
	}
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for i := next.Add(1); wanted(i) && (*allFlag || !t.Failed()); i = next.Add(1) {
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
					t.Logf("%d seeds so far", done)
				}
				mu.Unlock()
			}
		})
	}
	group.Wait()
	took := time.Since(began)
	t.Logf("%d seeds of %d operations in %v (%.1f a second): %v virtual, %d events, %d slots\n%v",
		done, o.Ops, took.Round(time.Millisecond), float64(done)/took.Seconds(), vtime.Round(time.Second), events, slots, seen)
	t.Logf("%d histories, %d changes of members (%d of the voters), %d faults (%d crashes, %d lost disks), traces %016x",
		done, seen[changeChosen], seen[votersChanged], faults, seen["crash"], seen["disk lost"], traces)
	enough := counts.markedAnywhere
	if *firstFlag == 1 {
		enough = counts.marked
	}
	if done >= enough && o.Ops >= defaultOps && !*changingFlag && !t.Failed() {
		require.Empty(t, missing(t, seen, o), "these events never happened in %d seeds", done)
	}
}

// missing returns the marks in the source that no run has set.
func missing(t *testing.T, seen marks, o Options) (absent []string) {
	t.Helper()
	rare := []string{
		"cluster: configs skipped", // in one or two of a thousand runs
		proxySnapshot,
	}
	pattern, all := regexp.MustCompile(`\bmark\("([^"]+)"\)`), marks{}
	for _, file := range must(filepath.Glob("*.go")) {
		for _, match := range pattern.FindAllStringSubmatch(string(must(os.ReadFile(file))), -1) {
			name := match[1]
			all[mark(name)]++
			foreign := "cluster: " // the prefix of events that only the other kind of deployment has
			if o.Groups {
				foreign = "one group: "
			}
			due := o.Light == strings.HasPrefix(name, "members: ") && !strings.HasPrefix(name, foreign)
			if sourced := strings.HasPrefix(name, "source: "); o.Source || sourced {
				due = o.Source && sourced
			}
			if changing := strings.HasPrefix(name, "changes: "); o.Changes || changing {
				due = o.Changes && changing
			}
			if leased := strings.HasPrefix(name, "leases: "); o.Leases || leased {
				due = o.Leases && leased
			}
			if cold := strings.HasPrefix(name, "values: "); o.Values || cold {
				due = o.Values && cold
			}
			if scripted := strings.HasPrefix(name, "scripts: "); o.Scripts || scripted {
				due = o.Scripts && scripted
			}
			if proxied := strings.HasPrefix(name, "proxy: "); o.Proxy || proxied {
				due = o.Proxy && proxied
			}
			if seen[mark(name)] == 0 && !slices.Contains(rare, name) && due {
				absent = append(absent, name)
			}
		}
	}
	for m := range seen {
		require.Contains(t, all, m, "a mark must be a literal")
	}
	return absent
}
