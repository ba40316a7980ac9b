package main

import (
	"cmp"
	"math"
	"os"
	"runtime"
	"strings"
	"time"
)

// step is one kind of search.
type step struct {
	name   string
	weight int      // about its seconds in a run of an hour
	least  int      // seconds; it would overdraw a smaller budget by far
	unit   string   // of what it searches
	tools  []string // programs that it needs
	run    func(*search) error
}

const (
	scenarios = "./tests/scenarios"
	compat    = "./tests/compat"
	// racePackages expands to the list in the Makefile.
	racePackages = `$(make -s --no-print-directory --eval 'list: ; @echo $(RACE_PACKAGES)' list)`
)

var (
	goTool      = cmp.Or(os.Getenv("GO"), "go")
	goTest      = goTool + " test -vet=off -count=1 -timeout 0 -v"
	cores       = runtime.GOMAXPROCS(0)
	compatTools = []string{"make", "npm", "micromamba", "redis-server"}
)

// steps begins with those whose parts are long. The last ones can stop at any second, so the run ends on time.
var steps = []step{
	// The full sizes of the default tests, with their bounds on CPU time. Their checks of coverage need the fixed seeds.
	{name: "full", weight: 330, least: 30, unit: "tests", run: suite{
		find: inPackages("Test", "./...", "diskv/tests/support/size"), chunk: 80, workers: cores,
		command: "TEST_SIZE=full SEED=1 GOGC=400 GOMEMLIMIT=2GiB " + goTest + " {dir} -run {run}",
	}.run},
	// Each feature during each event.
	{name: "pairs", weight: 70, least: 20, unit: "events", run: suite{
		find: inFiles("./cmd/diskvctl", "TestPairs", `^\t\{"(.+?)", \w+\},`, "pairs_events_test.go"), chunk: 100,
		command: goTest + " {dir} -pairs.all -run {run}",
	}.run},
	// Each damage of each kind of file, at each pair of members.
	{name: "damage", weight: 330, least: 60, unit: "kinds of file", run: suite{
		find: inFiles("./tests/damage", "TestDamage", `^\t\{"(\w+)", ".+", \w+\},`, "harm_test.go"), chunk: 1,
		command: goTest + " {dir} -damage.all -run {run}",
	}.run},
	// Damage at all members, whose snapshots differ.
	{name: "damage-crossed", weight: 135, least: 60, unit: "tests", run: suite{
		find: named("./tests/damage", "TestMembersWithOtherSnapshotsRepairEachOther", "TestLastIntactCopyComesFromALostDisk", "TestNewerSnapshotComesFromALostDisk"), chunk: 1,
		command: goTest + " {dir} -damage.all -run {run}",
	}.run},
	{name: "chart", weight: 200, least: 90, unit: "tests", tools: []string{"make", "podman", "mmdebstrap", "micromamba"}, run: suite{
		find: named("./tests/packages", "TestChartRunsAGroup"), chunk: 1,
		command: "make packages-test RUN={run}",
	}.run},
	{name: "kubernetes", weight: 440, least: 200, unit: "run", tools: []string{"make", "buildah", "nft", "micromamba"}, run: kubernetes},
	{name: "bench", weight: 100, least: 45, unit: "comparison", tools: []string{"make", "micromamba"}, run: bench},
	// diskvctl migrate from each release of Redis, with each kind of failure at each of its steps.
	{name: "moves", weight: 120, least: 45, unit: "moves", tools: compatTools, run: suite{
		find: named(compat, moves()...), chunk: cores,
		command: "make compat COMPAT_FLAGS=-moves.all RUN={run}",
	}.run},
	// Full members under overwrites. CGROUP may name a cgroup below which each gets one of the size of its limit.
	{name: "memory", weight: 50, least: 15, unit: "cases", run: suite{
		find: inFiles(scenarios, "TestMemoryLimitIsTrue", `^\tt\.Run\("(.+?)"`, "memory_test.go"), chunk: 1,
		command: goTest + ` -tags e2e {dir} -scenarios.memory=384 -scenarios.cgroup="$CGROUP" -run {run}`,
	}.run},
	// The smallest member that holds its limit, full and under deep pipelines.
	{name: "busy", weight: 20, least: 5, unit: "tests", run: suite{
		find: named(scenarios, "TestBusyClientsOfAFullMember"), chunk: 1,
		command: goTest + ` -tags e2e {dir} -scenarios.memory=128 -scenarios.cgroup="$CGROUP" -run {run}`,
	}.run},
	// Commands and bulk paths with ten times the memory limit in data, likewise. A case needs up to 6 GB of disk.
	{name: "values", weight: 150, least: 60, unit: "cases", run: suite{
		find: inFiles(scenarios, "TestValuesOnDisk", `^\tt\.Run\("(.+?)"`, "values_test.go"), chunk: 1,
		command: goTest + ` -tags e2e {dir} -scenarios.memory=128 -scenarios.cgroup="$CGROUP" -run {run}`,
	}.run},
	// Members crash and lose their disks in turn, with that much data. Their disks are 7 GB of tmpfs if the user may mount it.
	{name: "comeback", weight: 300, least: 60, unit: "groups", run: suite{
		find: named(scenarios, "TestMembersComeBack"), chunk: 1,
		command: goTest + " -tags e2e {dir} -scenarios.memory=128 -run {run}",
	}.run},
	// The race detector, on real sockets and at the full sizes.
	{name: "race", weight: 110, least: 30, unit: "tests", tools: []string{"make", "gcc"}, run: suite{
		find: inPackages("Test", "-tags e2e ./wal ./snapshot "+racePackages, ""), chunk: 15,
		command: "TEST_SIZE=full CGO_ENABLED=1 " + goTest + " -race -tags e2e {dir} -run {run}",
	}.run},
	{name: "explore", weight: 60, least: 15, unit: "deep searches", run: suite{
		find: inFiles("./tests/explore", "TestSearch", `name: "(.+?)", deep: true`, "explore_test.go"), chunk: 1, workers: 2,
		command: goTest + " {dir} -explore.deep -run {run}",
	}.run},
	// The NEON kernels under an emulator.
	{name: "arm64", weight: 30, least: 8, unit: "tests", tools: []string{"qemu-aarch64"}, run: suite{
		find: inPackages("Test", "./internal/data/vector", ""), chunk: 100,
		command: "GOARCH=arm64 GOGC=400 " + goTest + " -exec qemu-aarch64 {dir} -run {run}",
	}.run},
	{name: "scenarios", weight: 110, least: 20, unit: "scenarios", run: suite{
		find: inPackages("Test", "-tags e2e "+scenarios, ""), chunk: 3 * cores,
		command: goTest + " -tags e2e {dir} -scenarios.all -scenarios.kills=20 -run {run}",
	}.run},
	{name: "fuzz", weight: 110, least: 20, unit: "targets", run: fuzz},
	// The random commands whose replies are compared with those of real servers.
	{name: "compat", weight: 45, least: 10, unit: "tests", tools: compatTools, run: suite{
		find: inFiles(compat, "", `^func (Test\w*(OfARealRedis|OfRedis8))\(`, "*_test.go"), chunk: 6,
		command: "make compat RUN={run}",
	}.run},
	// The prices of commands and of Lua against CPU time, and against Valkey's. They need a quiet machine.
	{name: "prices", weight: 30, least: 6, unit: "loops", tools: compatTools, run: suite{
		find: inFiles(compat, "TestPricesOfLoops", `^([\w-]+).*\t`, "testdata/loops.txt"), chunk: 8,
		command: "make compat COMPAT_FLAGS=-compat.prices RUN={run}",
	}.run},
	// The price of SHA-1 is that of a CPU without instructions for it, because all members must charge the same.
	{name: "prices-lua", weight: 25, unit: "scripts", run: suite{
		find: inFiles("./internal/redis/script", "TestPrices", `^(\w.*?)\t`, "testdata/usual.txt", "testdata/hostile.txt"), chunk: 12,
		command: "GODEBUG=cpu.sha=off " + goTest + " {dir} -prices=300ms -run {run}",
	}.run},
	// A bubble fixes the time, but not the order of goroutines.
	{name: "bubbles", weight: 100, least: 10, unit: "tests, repeated", run: suite{
		find: inPackages("Test", "./...", "diskv/tests/support/bubble"), chunk: 60, workers: 2, repeats: true,
		command: goTest + " {dir} -shuffle on -run {run}",
	}.run},
	{name: "models", weight: 50, unit: "runs", run: models},
	{name: "crashstates", weight: 40, unit: "states", run: crashstates},
	{name: "nonsense", weight: 35, least: 5, unit: "seconds", run: nonsense},
	{name: "endurance", weight: 150, least: 30, unit: "seconds", run: endurance},
	{name: "powercut", weight: 240, least: 30, unit: "power cuts", tools: []string{"mkfs.ext4", "mkfs.xfs", "mkfs.btrfs"}, run: powercut},
	{name: "crashreplay", weight: 115, least: 20, unit: "seconds of faults", run: crashreplay},
	{name: "crashreplay-values", weight: 80, least: 20, unit: "seconds of faults", run: crashreplayValues},
	{name: "sim", weight: 50, unit: "seeds", run: sim("TestSim", 1000)},
	{name: "sim-groups", weight: 50, unit: "seeds", run: sim("TestGroups", 500)},
	{name: "sim-source", weight: 20, unit: "seeds", run: sim("TestSource", 500)},
	{name: "sim-members", weight: 30, unit: "seeds", run: sim("TestMembers", 500)},
	{name: "sim-changes", weight: 30, unit: "seeds", run: sim("TestChanges", 500)},
	{name: "sim-leases", weight: 30, unit: "seeds", run: sim("TestLeases", 500)},
	{name: "sim-proxy", weight: 10, unit: "seeds", run: sim("TestProxy", 500)},
	{name: "sim-scripts", weight: 10, unit: "seeds", run: sim("TestScripts", 500)},
	{name: "sim-values", weight: 40, unit: "seeds", run: sim("TestValues", 500)},
}

func moves() []string {
	var names []string
	for _, source := range []string{"Redis6.2", "Redis7.0", "Redis8.8", "Valkey9.1"} {
		for _, failure := range []string{"tool", "leader", "restart", "failover"} {
			names = append(names, "TestMoveInAndBack/"+source+"/"+failure)
		}
	}
	return names
}

// kubernetes runs all tests on one cluster of real kubelets, because they mostly wait, and do so side by side.
func kubernetes(s *search) error {
	s.deadline = time.Now().Add(15 * time.Minute) // a run cannot be shortened, and may have to build two releases first
	_, err := s.shell("make test-kubernetes")
	if err == nil {
		s.done.Add(1)
	}
	return err
}

// bench shows that the comparison with Valkey and etcd still runs. Its numbers mean nothing.
func bench(s *search) error {
	numbers, err := os.MkdirTemp("", "diskv-soak-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(numbers) }()
	_, err = s.shell("make bench-compare ROUNDS=1 EACH=200ms COMPARE_FLAGS='--scale 0.01 --warmup 100ms --keys 5000' OUT=%q", numbers)
	if err == nil {
		s.done.Add(1)
	}
	return err
}

func fuzz(s *search) error {
	batches, err := s.batches(inPackages("Fuzz", "./...", ""), 3)
	if err != nil {
		return err
	}
	return s.parts(len(batches), 1, func(i int) error {
		b := batches[i]
		remaining := time.Duration(s.total - int(s.done.Load()))
		each := max(s.left()/remaining, 3*time.Second).Truncate(time.Second)
		_, err := s.shell("tests/fuzz.sh %v %s '%s'", each, b.dir, strings.Join(b.names, " "))
		if err == nil {
			s.done.Add(int64(len(b.names)))
		}
		return err
	})
}

// models runs the models of the state machine, and the sweep of Lua's arguments, with ever new seeds.
func models(s *search) error {
	const stride = 100 // more than the seeds of one run
	all := [][2]string{
		{"TestMigrationLosesAndRepeatsNothing", "./kv -model.seeds=8"},
		{"TestAReplicaOfTheFeedHasTheSameData", "./kv -kv.feed-seeds=2"},
		{"TestMutatedCommandsKeepMembersEqual", "./kv -kv.rounds=160"},
		{"TestIndexAgreesWithScan", "./kv/internal/search -search.seeds=3"},
		{"TestDocumentsAgreeWithAPlainTree", "./kv/internal/types/json -json.seeds=10"},
		{"TestOddArguments", "./internal/redis/script -sweeps=10"},
	}
	shuffle(s.seed, all)
	return s.parts(math.MaxInt, cores, func(i int) error {
		name, args := all[i%len(all)][0], all[i%len(all)][1]
		out, err := s.shell("TEST_SIZE=full SEED=%d %s %s -run '^%s$'", s.seed+uint64(i+1)*stride, goTest, args, name)
		if err != nil {
			return err
		}
		return s.record(out, []string{name})
	})
}

func buildCrashreplay(s *search) error {
	_, err := s.shell("%s build -o bin/ ./cmd/crashreplay ./cmd/diskvd ./cmd/diskvlog", goTool)
	return err
}

func crashstates(s *search) error {
	if err := buildCrashreplay(s); err != nil {
		return err
	}
	const perSecond = 20 // states of each workload, on a slow machine
	return s.parts(math.MaxInt, 1, func(i int) error {
		states := perSecond * int(s.lasting(0).Seconds())
		out, err := s.shell("bin/crashreplay enumerate --quiet --seed %d --states %d", s.seed+uint64(i), states)
		s.count(out, "states recovered")
		return err
	})
}

// powercut cuts the power on ext4, XFS and btrfs, with ever new seeds. It needs root.
func powercut(s *search) error {
	if err := buildCrashreplay(s); err != nil {
		return err
	}
	return s.parts(math.MaxInt, 1, func(i int) error {
		out, err := s.shell("bin/crashreplay powercut --quiet --rounds 20 --seed %d", s.seed+uint64(i))
		s.count(out, "power cuts")
		return err
	})
}

// crashreplay spends two thirds of its time with local reads, and one third without.
func crashreplay(s *search) error {
	if err := buildCrashreplay(s); err != nil {
		return err
	}
	third := max(s.lasting(15*time.Second)/3, 5*time.Second).Round(time.Second)
	for i, d := range []time.Duration{2 * third, third} {
		_, err := s.shell("bin/crashreplay run --scenario mixed --members 5 --seed %d --duration %v --no-local-reads=%t", s.seed, d, i == 1)
		if err != nil {
			return err
		}
		s.done.Add(int64(d.Seconds()))
	}
	return nil
}

// crashreplayValues runs the scenarios that concern value files with values-on-disk, in a random order.
func crashreplayValues(s *search) error {
	if err := buildCrashreplay(s); err != nil {
		return err
	}
	names := []string{"mixed", "files", "power", "disks", "io-errors", "sharded-members"}
	shuffle(s.seed, names)
	d := max(s.lasting(time.Minute)/time.Duration(len(names)), 15*time.Second).Round(time.Second)
	return s.parts(len(names), 1, func(i int) error {
		_, err := s.shell("bin/crashreplay run --values-on-disk --scenario %s --members 3 --seed %d --duration %v", names[i], s.seed, d)
		if err == nil {
			s.done.Add(int64(d.Seconds()))
		}
		return err
	})
}

// compile compiles tests, so that the time for their search can follow from what is left.
func compile(s *search, args string) error {
	_, err := s.shell("GOGC=400 %s list -export -test %s", goTool, args)
	return err
}

func nonsense(s *search) error {
	if err := compile(s, "-tags e2e "+scenarios); err != nil {
		return err
	}
	d := max(s.lasting(8*time.Second), 4*time.Second)
	out, err := s.shell("%s -tags e2e %s -run '^TestNonsense$' -scenarios.nonsense=%v", goTest, scenarios, d)
	if strings.Contains(out, "--- PASS: TestNonsense ") {
		s.done.Add(int64(d.Seconds()))
	}
	return err
}

// endurance ages a group. It takes the two minutes that its search for trends needs, even with a smaller budget.
func endurance(s *search) error {
	if _, err := s.shell("%s build -o bin/ ./cmd/diskvd ./tests/cmd/endurance", goTool); err != nil {
		return err
	}
	d := max(s.lasting(10*time.Second), 2*time.Minute).Round(time.Second)
	_, err := s.shell("bin/endurance -diskvd bin/diskvd -duration %v -chart bin/endurance.svg", d)
	if err == nil {
		s.done.Add(int64(d.Seconds()))
	}
	return err
}

func sim(test string, ops int) func(*search) error {
	return func(s *search) error {
		if err := compile(s, "./tests/sim"); err != nil {
			return err
		}
		out, err := s.shell("%s ./tests/sim -run '^%s$' -sim.first=%d -sim.ops=%d -sim.for=%v", goTest, test, s.seed, ops, s.lasting(2*time.Second))
		s.count(out, "histories")
		return err
	}
}
