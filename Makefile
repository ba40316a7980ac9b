# A bare `make` lists the targets.

GO      ?= go
BIN     := $(CURDIR)/bin
DIST    := $(CURDIR)/dist
ENGINE  ?= $(shell docker info >/dev/null 2>&1 && echo docker || command -v podman || command -v buildah || echo docker)
IMAGE   ?= localhost/diskv:$$(cat $(DIST)/version)
SEEDS   ?= 1000
FIRST   ?= 1
OPS     ?= 500
FUZZTIME ?= 10s
KILLS   ?= 3
TIMES   ?= 1
MINUTES ?= 30
DURATION ?= 2m
SCENARIO ?= mixed
ROUNDS  ?= 5
EACH    ?= 5s
CUTS    ?= 16
FILE_SYSTEMS ?= ext4,xfs,btrfs
OUT     ?= $(CURDIR)/docs

GOLANGCI_VERSION := 2.16.0
GOLANGCI_DIR     ?= $(BIN)/golangci-lint-$(GOLANGCI_VERSION)

APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF_DIR     := $(BIN)/apidiff-$(APIDIFF_VERSION)

# The commits of the releases 0.1 to 0.7.
RELEASES := 292a71a f3419843 db33644b 471a3376 74bfb2d1 c4864200 eb5f0121

# With TURN=n, the slow checks run a sample that rotates with n: see tests/support/turn.
ifneq ($(shell echo '$(TURN)' | grep -Ecx '(all|[0-9]{1,18})?'),1)
$(error TURN=$(TURN): give a whole number, or all)
endif

# The releases that tests/upgrade runs, and names too: 0.6 and 0.7, and outside a sample also 0.1.
BASELINES := $(if $(filter-out all,$(TURN)),,292a71a) c4864200 eb5f0121

# $(call sample,FLAGS) lets go test run this turn's sample of each package. It needs the target sampler.
sample = -exec "'$(BIN)/sample' $(1)"

# The S3 server of tests/compat.
MINIO_VERSION := 2025.01.20.14.49.07
MINIO_DIR     ?= $(BIN)/minio-$(MINIO_VERSION)

KVROCKS_VERSION := 2.14.0
KVROCKS_DIR     ?= $(BIN)/kvrocks-$(KVROCKS_VERSION)

# Valkey is the reference of tests/compat and of the benchmarks. All three are sources and targets of moves.
VALKEY_VERSION := 9.1.0
VALKEY_DIR     ?= $(BIN)/valkey-$(VALKEY_VERSION)
REDIS8_VERSION := 8.8.0
REDIS8_DIR     ?= $(BIN)/redis-$(REDIS8_VERSION)
REDIS6_VERSION := 6.2
REDIS6_DIR     ?= $(BIN)/redis-$(REDIS6_VERSION)

# The libraries of Python and Java for tests/compat, which looks for them in bin/.
PYTHON ?= python$(shell cat .python-version)
VENV   := $(BIN)/python
RUFF   := $(VENV)/bin/ruff

JAVA_SOURCES := $(wildcard tests/compat/java/clients/*.java tests/compat/java/spring/shop/*.java)
JAVA_DRIVERS := $(BIN)/java/clients/classes $(BIN)/java/spring/classes
# A short run gains nothing from the optimising compiler.
SHORT_JVM    := -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
MAVEN        := MAVEN_OPTS="$(SHORT_JVM) $$MAVEN_OPTS" mvn --batch-mode --quiet
MAVEN_PLUGIN := org.apache.maven.plugins:maven-dependency-plugin:3.11.0

JAVA_FORMAT_VERSION := 2.0.0
JAVA_FORMAT_JAR     := $(BIN)/google-java-format-$(JAVA_FORMAT_VERSION)-all-deps.jar
JAVA_FORMAT         := java $(SHORT_JVM) -jar $(JAVA_FORMAT_JAR)

COMPAT_TOOLS := tests/compat/node/node_modules $(MINIO_DIR) $(VALKEY_DIR) $(REDIS8_DIR) $(REDIS6_DIR) $(RUFF) $(JAVA_DRIVERS)

# Prints a line every 20 seconds while a command runs.
PROGRESS := $(CURDIR)/tests/progress.sh

# Compilers allocate much and keep little. Servers must not inherit this.
ROOMY := GOGC=400 GOMEMLIMIT=2GiB

# A CPU profile guides the compiler, unless you set PGO=off. It is not named default.pgo, because go test would then
# compile everything twice. It serves only plain amd64: elsewhere, further inlining may fuse a multiplication with an
# addition, and members of different builds could round differently.
PROFILE := $(CURDIR)/cmd/diskvd/cpu.pgo
PGO     ?= $(if $(filter-out amd64 v1 v2,$(shell GOARCH=$(GOARCH) GOAMD64=$(GOAMD64) $(GO) env GOARCH GOAMD64)),off,$(PROFILE))

# Packages that start goroutines. The scenarios drive processes, which have no race detector.
RACE_PACKAGES := ./cmd/diskvctl ./server/... ./client/... ./datadir ./datadir/archive ./cmd/diskvd ./cmd/internal/cli \
	./internal/data/piece ./internal/sys/vfs/... ./tests/support/process ./tests/support/process/workload ./tests/support/process/replay

# The tag makes Go compile the server again, which is faster without inlining.
PORTABLE := -tags portable,e2e -gcflags='diskv/server/...=-l -dwarf=false'

# CI runs this in the idle time of other steps, so the limit covers those too.
# The race detector and the runtime keep their freed pages. To fault them in again would double the time of tests with large values.
RACE := CGO_ENABLED=1 GODEBUG=madvdontneed=0 GORACE="clear_shadow_mmap_threshold=268435456 $$GORACE" \
	$(PROGRESS) $(GO) test -vet=off -count=1 -race -timeout 90m

# A regexp for the tests of the poller, which serves only real sockets.
POLLER_TESTS = $(shell sed -n 's/^func \(Test[[:alnum:]_]*\).*/^\1$$/p' server/poller*_test.go | paste -sd '|' -)

# Modules of their own, which keep their dependencies out of go.mod.
MODULES := tests/compat tests/bench/load

.DEFAULT_GOAL := help
.PHONY: help build static deb release image packages-test test-kubernetes check regress regress-counts regress-record sampler test test-e2e test-cold test-commands test-lab soak soak-whole cross macos race race-e2e precompile tools fuzz sim sim-groups sim-members sim-changes sim-leases sim-scripts sim-proxy sim-values mutations explore scenarios crashreplay crashstates powercut nonsense endurance compat load load-test profile bench bench-apply bench-compare bench-commands bench-cache bench-search bench-build baseline apidiff lint lint-drivers fmt fmt-drivers tidy clean

help: ## print this list
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  make %-13s %s\n", $$1, $$2}'

build: ## build the programs into bin/; PGO=off compiles faster
	$(ROOMY) $(GO) build -pgo=$(PGO) -o $(BIN)/ ./cmd/...

static: ## build static programs, man pages and completions into dist/; GOARCH=arm64
	$(ROOMY) GO=$(GO) PGO=$(PGO) $(PROGRESS) packaging/static.sh $(DIST)

deb: static ## build the Debian package into dist/
	packaging/deb/build.sh $(DIST)

release: ## build packages and archives for amd64 and arm64, the chart and their checksums into dist/release/
	GO=$(GO) packaging/release.sh $(DIST)

image: static ## build the container image with docker, podman or buildah; ENGINE=program, IMAGE=name
	packaging/image/context.sh $(DIST)
	$(ENGINE) build --platform linux/$$(cat $(DIST)/architecture) --build-arg VERSION=$$(cat $(DIST)/version) \
		-f $(DIST)/image/Containerfile -t $(IMAGE) $(DIST)/image

test: ## run the default tests, which need only Go
	$(GO) test ./...

check: sampler $(GOLANGCI_DIR) ## lint and test what the present change touches, and repeat its new tests; BASE=commit
	@$(GO) build -o $(BIN)/ ./tests/cmd/check
	@GO=$(GO) TURN=$${TURN:-$$(tests/support/turn/of-commit.sh)} $(PROGRESS) $(BIN)/check -sample $(BIN)/sample -lint '$(LINT) --build-tags e2e,packages'

sampler:
	@$(GO) build -o $(BIN)/ ./tests/cmd/sample

# The releases with which make regress compares this checkout. None of the three builds uses a CPU profile.
COMPARED := 0.6=$(BIN)/release-c4864200 0.7=$(BIN)/release-eb5f0121
COMPARED_DIRS := $(foreach release,$(COMPARED),$(lastword $(subst =, ,$(release))))
REGRESS = $(ROOMY) $(GO) build -o $(BIN)/regress/ ./cmd/diskvd ./cmd/diskvctl ./cmd/diskvlog ./tests/cmd/regress && \
	exec $(BIN)/regress/regress -build $(BIN)/regress -run '$(value RUN)'

regress: $(COMPARED_DIRS) ## run ordinary programs on this checkout and the two releases before it, and name what has become worse; RUN=regexp
	$(REGRESS) $(COMPARED:%=-release %)

regress-counts: ## run them on this checkout alone, and compare only with the recorded counts; RUN=regexp
	$(REGRESS)

regress-record: $(COMPARED_DIRS) ## record the counts of those releases, after a program has been added or changed; RUN=regexp
	$(REGRESS) $(COMPARED:%=-release %) -record

test-e2e: sampler ## run the tests with real sockets, processes and earlier releases
	GO=$(GO) BASELINES='$(BASELINES)' $(PROGRESS) tests/e2e.sh $(call sample,-of 10 -e2e 3)

# These tests measure how values lie in memory, which only make test can show.
OF_THE_HEAP = ViewPinsEachLeaf|ViewsPinOnly|LeaveNoGarbage|CloseToTheHeap|Allocates|AppendGrowsInPlace|MemoryUsageApproximates|BackupMakesLittleGarbage
COLD ?= ./server ./kv/... ./tests/releases

test-cold: sampler ## run the tests of server, kv and the recorded logs with every value on disk; COLD=packages
	$(PROGRESS) $(GO) test -vet=off -count=1 -timeout 60m -tags allcold $(call sample,-of 8) -skip '$(OF_THE_HEAP)' $(COLD)

test-commands: ## run every command on every type, hot and cold, through a group; RUN=regexp selects commands
	$(ROOMY) $(PROGRESS) $(GO) test -vet=off -count=1 -timeout 60m ./server -run '^TestEveryCommandMeetsEveryState$$' -v -commands.all -commands.run '$(RUN)'

test-lab: ## run only the lab's scenarios, with real processes
	GO=$(GO) $(PROGRESS) tests/lab.sh

soak: ## search with random seeds for MINUTES (30); STEPS=names, SEED=n repeats a search
	GO=$(GO) MINUTES=$(MINUTES) tests/soak.sh $(STEPS)

soak-whole: ## before a release: all of CI without samples, make regress, and each list of the soak to its end; takes hours
	TURN=all .ci/run
	$(MAKE) regress
	WHOLE=yes $(MAKE) soak MINUTES=120

# Nothing runs this code, so it is not optimised.
cross: ## check that the programs compile for macOS
	$(ROOMY) GOOS=darwin GOARCH=arm64 $(PROGRESS) $(GO) build -gcflags='all=-N -l -dwarf=false' ./cmd/diskvd ./cmd/diskvctl ./cmd/diskvlog

macos: ## test the code for other systems than Linux
	$(PROGRESS) $(GO) test -vet=off $(PORTABLE) ./internal/sys/host
	$(PROGRESS) $(GO) test -vet=off $(PORTABLE) ./server -run '^Test(Blocking|EveryMember|Pipeline|Restart)'

race: sampler ## run the default tests of concurrent packages under the race detector; TEST_SIZE=full
	$(RACE) $(call sample,-of 16) $(RACE_PACKAGES) ./wal/... ./snapshot/...
	$(RACE) -run '^TestConcurrent' ./kv ./kv/internal/search/hnsw

# go list compiles, before any test watches the clock.
race-e2e: RACED = $(if $(RUN),$(RACE_PACKAGES),./server)
race-e2e: ## run the poller's tests under the race detector, on real sockets; RUN=regexp selects from all concurrent packages
	$(ROOMY) CGO_ENABLED=1 $(PROGRESS) $(GO) list -export -test -race -tags e2e $(RACED) >/dev/null
	$(RACE) -tags e2e -run '$(or $(RUN),$(POLLER_TESTS))' $(RACED)

precompile: ## compile the tests of make load-test, macos and race-e2e
	$(GO) -C tests/bench/load list -export -test -tags e2e ./... >/dev/null
	$(GO) list -export -test $(PORTABLE) ./internal/sys/host ./server >/dev/null
	CGO_ENABLED=1 $(GO) list -export -test -race -tags e2e ./server >/dev/null

fuzz: ## run every fuzz target for FUZZTIME (10s) each
	@GO=$(GO) $(PROGRESS) tests/fuzz.sh $(FUZZTIME)

sim: ## simulate SEEDS (1000) runs of OPS (500) client operations, from seed FIRST (1)
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestSim$$' -count=1 -v -timeout 60m -sim.seeds=$(SEEDS) -sim.first=$(FIRST) -sim.ops=$(OPS)

sim-groups: ## simulate SEEDS (1000) runs of several groups between which shards move
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestGroups$$' -count=1 -v -timeout 60m -sim.groupseeds=$(SEEDS) -sim.first=$(FIRST) -sim.ops=$(OPS)

sim-members: ## simulate SEEDS (1000) short runs that ambush the clients of all members
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestMembers$$' -count=1 -v -timeout 60m -sim.lightseeds=$(SEEDS) -sim.first=$(FIRST)

sim-changes: ## simulate SEEDS (1000) short runs in which the members change
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestChanges$$' -count=1 -v -timeout 120m -sim.changeseeds=$(SEEDS) -sim.first=$(FIRST)

sim-leases: ## simulate SEEDS (1000) short runs in which all members read under leases
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestLeases$$' -count=1 -v -timeout 120m -sim.leaseseeds=$(SEEDS) -sim.first=$(FIRST)

sim-values: ## simulate SEEDS (1000) runs of all these kinds with values on disk
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestValues$$' -count=1 -v -timeout 120m -sim.valueseeds=$(SEEDS) -sim.first=$(FIRST)

sim-proxy: ## simulate SEEDS (1000) light runs with applications behind diskvd proxy
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestProxy$$' -count=1 -v -timeout 120m -sim.proxyseeds=$(SEEDS) -sim.first=$(FIRST)

sim-scripts: ## simulate SEEDS (1000) short runs in which members try scripts as reads
	$(PROGRESS) $(GO) test ./tests/sim -run '^TestScripts$$' -count=1 -v -timeout 120m -sim.scriptseeds=$(SEEDS) -sim.first=$(FIRST)

mutations: ## break each safety rule in turn, and require that a test fails
	$(PROGRESS) $(GO) test ./tests/mutations -count=1 -timeout 60m -mutations.run

explore: ## search the consensus core exhaustively, deeper than the tests do
	$(PROGRESS) $(GO) test ./tests/explore -count=1 -v -timeout 60m -explore.deep

scenarios: ## run the scripted failures of real processes TIMES (1) times; RUN=regexp, KILLS=n, SEED=n
	$(PROGRESS) $(GO) test -tags e2e ./tests/scenarios -run '$(RUN)' -count=$(TIMES) -timeout 120m -scenarios.all -scenarios.kills=$(KILLS)

crashreplay: build ## run five real processes into every kind of fault for DURATION (2m), SEED=n repeats a schedule
	$(BIN)/crashreplay run --scenario $(SCENARIO) --members 5 --duration $(DURATION) $(if $(SEED),--seed $(SEED)) $(REPLAY_FLAGS)

crashstates: build ## start from every state that a power cut may leave of a disk (12,000 and more)
	$(BIN)/crashreplay enumerate

POWERCUT = $(BIN)/crashreplay powercut --file-systems $(FILE_SYSTEMS) $(if $(SEED),--seed $(SEED)) $(REPLAY_FLAGS)

# It builds without the CPU profile, so that the control shares most of the compiled packages.
powercut: ## cut the power on ext4, XFS and btrfs, then prove that a build without fdatasync fails (needs root); FILE_SYSTEMS=xfs, CUTS=n, SEED=n
	@[ "$$(uname -s)" = Linux ] || { echo "make powercut needs Linux: run it in a virtual machine" >&2; exit 1; }
	@[ "$$(id -u)" = 0 ] || { echo 'make powercut needs root, to mount file systems: run sudo env "PATH=$$PATH" make powercut' >&2; exit 1; }
	$(ROOMY) $(GO) build -o $(BIN)/ ./cmd/crashreplay ./cmd/diskvd ./cmd/diskvlog
	$(POWERCUT) --rounds $(CUTS)
	$(POWERCUT) --control --quiet

nonsense: ## send random commands and bytes to a group for DURATION (2m), SEED=n for other ones
	$(PROGRESS) $(GO) test -tags e2e ./tests/scenarios -run TestNonsense -count=1 -v -timeout 60m -scenarios.nonsense=$(DURATION)

endurance: build ## age a group under a mixed load and faults for DURATION (2m), and fail on a trend; the chart is bin/endurance.svg
	$(GO) run ./tests/cmd/endurance -diskvd $(BIN)/diskvd -duration $(DURATION) -chart $(BIN)/endurance.svg

compat: sampler $(COMPAT_TOOLS) ## try the users' clients on real processes (needs Debian's redis-tools, redis-server, ruby-sidekiq, php-redis, php-illuminate-queue, php-illuminate-redis, php-symfony-cache, haproxy, chromium, prometheus; Node.js 26; Python 3.14; Java 25; Maven 3.10; micromamba)
	cd tests/compat && PATH="$(MINIO_DIR)/bin:$$PATH" VALKEY_DIR=$(VALKEY_DIR) REDIS8_DIR=$(REDIS8_DIR) REDIS6_DIR=$(REDIS6_DIR) \
		$(PROGRESS) $(GO) test -vet=off -count=1 -timeout 30m -v $(call sample,-of 4) -run '$(RUN)' ./... $(COMPAT_FLAGS)

tools: $(GOLANGCI_DIR) $(COMPAT_TOOLS) $(JAVA_FORMAT_JAR) ## download ahead what make lint, lint-drivers, compat and packages-test install into bin/
	tests/packages/tools.sh

tests/compat/node/node_modules: tests/compat/node/package-lock.json
	cd tests/compat/node && npm ci --no-audit --no-fund && touch node_modules

$(RUFF): tests/compat/python/requirements.txt .python-version
	$(PYTHON) -m venv --clear $(VENV)
	$(VENV)/bin/pip install --quiet --no-compile --only-binary :all: --requirement $< || { rm -rf $(VENV); exit 1; }

.PRECIOUS: $(BIN)/java/%/lib
$(BIN)/java/%/lib: tests/compat/java/%/pom.xml
	rm -rf $@
	$(MAVEN) --file $< $(MAVEN_PLUGIN):copy-dependencies -DoutputDirectory=$@ || { rm -rf $@; exit 1; }

$(BIN)/java/%/classes: $(BIN)/java/%/lib $(JAVA_SOURCES)
	rm -rf $@
	javac $(SHORT_JVM:%=-J%) --release 25 -Xlint:all -Werror -parameters --class-path '$</*' -d $@ \
		$(filter tests/compat/java/$*/%,$^) || { rm -rf $@; exit 1; }

$(JAVA_FORMAT_JAR):
	$(MAVEN) $(MAVEN_PLUGIN):copy -Dartifact=com.google.googlejavaformat:google-java-format:$(JAVA_FORMAT_VERSION):jar:all-deps -DoutputDirectory=$(BIN)

packages-test: deb ## follow docs/install.md in containers (needs the tools in docs/dev/testing.md); RUN=regexp, SKIP=regexp
	GO=$(GO) $(PROGRESS) tests/packages/run.sh -run '$(RUN)' -skip '$(SKIP)' -count=$(TIMES)

test-kubernetes: static $(BIN)/release-471a3376 $(BIN)/release-eb5f0121 ## follow docs/kubernetes.md on three kubelets (needs root and the tools in docs/dev/testing.md); RUN=regexp
	GO=$(GO) $(PROGRESS) tests/kubernetes/run.sh -test.run '$(RUN)'

COMPARE = cd tests/bench/load && PATH="$(VALKEY_DIR)/bin:$(KVROCKS_DIR)/bin:$$PATH" $(PROGRESS) $(GO) run ./compare --diskvd $(BIN)/diskvd --out $(OUT) --dir $(CURDIR)

BASELINE ?= $(BIN)/release-$(lastword $(RELEASES))
# $(call measures,WORDS) is not empty if PARTS selects all parts, or contains one of the words.
measures = $(if $(PARTS),$(strip $(foreach word,$(1),$(findstring $(word),$(PARTS)))),all)

bench-compare: build $(VALKEY_DIR) $(if $(call measures,cold developers),$(KVROCKS_DIR)) $(if $(call measures,move bulk developers),$(BASELINE)) $(if $(call measures,shared bulk operators),tests/compat/node/node_modules) ## measure all tables of docs/performance.md and docs/dev/measurements.md, ROUNDS (5) times; PARTS=operators or valkey,rejoin; PROFILES=dir
	$(COMPARE) --baseline $(abspath $(BASELINE)) --rounds $(ROUNDS) --duration $(EACH) $(if $(PARTS),--parts $(PARTS)) $(COMPARE_FLAGS) $(if $(PROFILES),--profiles $(abspath $(PROFILES)))

# Both builds have the benchmark of this checkout, and no CPU profile.
APPLYCOST := tests/cmd/applycost

bench-apply: ## compare the store's CPU time for commands, scripts and transactions with the last release; BASE=commit, RUN=regexp, PROFILES=dir
	$(ROOMY) $(GO) build -o $(BIN)/applycost ./$(APPLYCOST)
	$(ROOMY) tests/releases/in-checkout.sh "$$(git rev-parse --short '$(or $(BASE),$(lastword $(RELEASES)))')" sh -c \
		'rm -rf $(APPLYCOST) && mkdir -p tests/cmd && cp -R "$(CURDIR)/$(APPLYCOST)" tests/cmd && $(GO) build -o "$(BIN)/applycost-base" ./$(APPLYCOST)'
	$(BIN)/applycost -base $(BIN)/applycost-base -run '$(value RUN)' -profiles '$(PROFILES)'

bench-cache: $(VALKEY_DIR) ## compare the hit ratios of each eviction policy with Valkey's
	PATH="$(VALKEY_DIR)/bin:$$PATH" $(PROGRESS) $(GO) test ./tests/bench -run '^$$' -bench HitRatio -benchtime 1x -timeout 30m

bench-commands: $(VALKEY_DIR) ## compare the CPU time of each command with Valkey's, on a small and on a large value
	PATH="$(VALKEY_DIR)/bin:$$PATH" $(PROGRESS) $(GO) test ./tests/bench -run '^$$' -bench Commands -benchtime 1x -timeout 30m

bench-search: $(REDIS8_DIR) ## measure an index of a million documents, a mixed load on it, and HNSW beside the vector sets of Redis
	REDIS8_DIR=$(REDIS8_DIR) $(PROGRESS) $(GO) test ./tests/bench -run '^$$' -bench 'Documents|Vectors' -benchtime 1x -timeout 30m

bench-build: ## compare the CPU time of a cold build, and of the default tests, with the last release; PARTS=build omits the tests
	GO=$(GO) $(PROGRESS) tests/bench/build.sh $(lastword $(RELEASES)) $(PARTS)

# $(call conda,PACKAGE,VARIABLE) installs a package into the target directory.
define conda
@command -v micromamba >/dev/null || { echo "install micromamba, or name a directory that has $(1): $(2)=/usr" >&2; exit 1; }
micromamba create -qy -p $@ -c conda-forge $(1) || { rm -rf $@; exit 1; }
endef

$(KVROCKS_DIR):
	$(call conda,kvrocks=$(KVROCKS_VERSION),KVROCKS_DIR)

$(MINIO_DIR):
	$(call conda,minio-server=$(MINIO_VERSION),MINIO_DIR)

$(VALKEY_DIR):
	$(call conda,valkey-server=$(VALKEY_VERSION),VALKEY_DIR)

$(REDIS8_DIR):
	$(call conda,redis-server=$(REDIS8_VERSION),REDIS8_DIR)

$(REDIS6_DIR):
	$(call conda,redis-server=$(REDIS6_VERSION),REDIS6_DIR)

profile: ## renew the CPU profile that guides make build and the packages (needs redis-benchmark and curl)
	GO=$(GO) $(PROGRESS) tests/bench/profile.sh $(PROFILE)

bench: ## run the Go benchmarks
	$(PROGRESS) $(GO) test -tags e2e -run '^$$' -bench . -benchmem ./wal ./snapshot ./kv ./internal/redis/resp ./server/... ./client

load: ## build the load program, bin/load
	cd tests/bench/load && $(GO) build -o $(BIN)/load .

load-test: ## run the tests of the load program and of bench-compare
	cd tests/bench/load && $(PROGRESS) $(GO) test -vet=off -tags e2e ./...

baseline: $(BASELINES:%=$(BIN)/release-%) ## build the programs of the earlier releases, for tests/upgrade

$(BIN)/release-%: tests/releases/in-checkout.sh
	$(ROOMY) tests/releases/in-checkout.sh $* $(GO) build -o $@.unfinished/ ./cmd/diskvctl ./cmd/diskvlog ./cmd/diskvd
	rm -rf $@
	mv $@.unfinished $@

apidiff: $(APIDIFF_DIR)/apidiff ## check that Go programs written for the last release still compile
	$(ROOMY) PATH="$(APIDIFF_DIR):$$PATH" $(PROGRESS) tests/releases/apidiff.sh $(lastword $(RELEASES))

$(APIDIFF_DIR)/apidiff:
	$(ROOMY) GOBIN=$(APIDIFF_DIR) $(PROGRESS) $(GO) install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)

# Each checkout has its own cache. In a shared one, findings keep the paths of the checkout that made them, and
# once that is gone the linter cannot read its exceptions.
LINT := GOLANGCI_LINT_CACHE=$(BIN)/lint-cache GOGC=400 GOMEMLIMIT=6GiB $(PROGRESS) $(GOLANGCI_DIR)/bin/golangci-lint run --allow-parallel-runners

lint: $(GOLANGCI_DIR) ## run golangci-lint
	for m in . $(MODULES); do (cd $$m && $(LINT) --build-tags e2e,packages ./...) || exit 1; done
	$(LINT) ./tests/support/bubble
	$(GO) test -vet=off ./tests -run OneEffect

# The linter must be built with the release of Go whose code it reads.
$(GOLANGCI_DIR):
	$(ROOMY) GOBIN=$@/bin $(PROGRESS) $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$(GOLANGCI_VERSION)

# javac checks the drivers while it compiles them.
lint-drivers: $(RUFF) $(JAVA_DRIVERS) $(JAVA_FORMAT_JAR) ## lint the Python, Java and PHP of tests/compat
	$(RUFF) check --no-cache tests/compat/python tests/compat/testdata
	$(RUFF) format --no-cache --diff --exclude '*.md' tests/compat/python tests/compat/testdata
	$(JAVA_FORMAT) --dry-run --set-exit-if-changed $(JAVA_SOURCES)
	phpcs --standard=tests/compat/php/phpcs.xml

fmt: ## format the Go code
	gofmt -w $$(git ls-files '*.go')

fmt-drivers: $(RUFF) $(JAVA_FORMAT_JAR) ## format the Python and Java of tests/compat
	$(RUFF) format --no-cache --exclude '*.md' tests/compat/python tests/compat/testdata
	$(JAVA_FORMAT) --replace $(JAVA_SOURCES)

tidy: ## tidy every go.mod and go.sum
	$(GO) mod tidy
	for m in $(MODULES); do (cd $$m && $(GO) mod tidy) || exit 1; done

clean: ## remove bin/ and dist/
	rm -rf $(BIN) $(DIST)
