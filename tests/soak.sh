#!/usr/bin/env bash
# soak.sh [STEP...] runs the named searches, or all. They are too long or too random for CI. The variable
# SEED repeats a run. `.ci/run install` installs the system packages that some steps need.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/steps.sh
go=${GO:-go}
export SEED=${SEED:-$(($(od -An -N3 -tu4 /dev/urandom) + 1))}
echo "SEED=$SEED"
trap 'echo "SEED=$SEED"' EXIT

steps=(sim sim-groups sim-members sim-changes sim-leases sim-source explore models crashstates fuzz arm64 race scenarios memory nonsense crashreplay compat prices moves chart bench)

step_sim() { make sim FIRST="$SEED" SEEDS=2000 OPS=1000; }

step_sim-groups() { make sim-groups FIRST="$SEED" SEEDS=600; }

step_sim-members() { make sim-members FIRST="$SEED" SEEDS=10000; }

step_sim-changes() { make sim-changes FIRST="$SEED" SEEDS=10000; }

step_sim-leases() { make sim-leases FIRST="$SEED" SEEDS=10000; }

step_sim-source() { "$go" test ./tests/sim -run '^TestSource$' -count=1 -timeout 60m -sim.first="$SEED" -sim.sourceseeds=300; }

step_explore() { make explore; }

# More seeds of the models of the state machine, and of the arguments of Lua's functions.
step_models() {
  "$go" test ./kv -count=1 -timeout 60m -model.seeds=100 -kv.feed-seeds=10 -kv.rounds=1000
  "$go" test ./kv/internal/types/json -count=1 -timeout 60m -json.seeds=200
  "$go" test ./internal/script -run '^TestOddArguments$' -count=1 -timeout 60m -sweeps=100
}

step_crashstates() { make crashstates; }

step_fuzz() { make fuzz; }

# The NEON kernels under an emulator, from the package qemu-user.
step_arm64() { GOARCH=arm64 "$go" test -exec qemu-aarch64 ./internal/vector -count=1; }

step_race() { make race SWEEPS=all; }

step_scenarios() { make scenarios KILLS=20; }

# Full members under overwrites. CGROUP may name a cgroup below which each gets one of the size of its limit.
step_memory() {
  "$go" test ./tests/process/scenarios -run '^TestMemoryLimitIsTrue$' -count=1 -v -scenarios.memory=384 -scenarios.cgroup="${CGROUP:-}"
}

step_nonsense() { make nonsense; }

step_crashreplay() {
  make crashreplay DURATION=10m
  make crashreplay DURATION=5m REPLAY_FLAGS=--no-local-reads
}

# The random commands whose replies are compared with those of real servers.
step_compat() { make compat RUN='OfARealRedis|OfRedis8'; }

# The prices of Lua and of commands against processor time, and against the time of Valkey. They need a quiet machine.
step_prices() {
  "$go" test ./internal/script -run '^TestPrices$' -count=1 -v -prices 300ms
  make compat RUN='^TestPricesOfLoops$' COMPAT_FLAGS=-compat.prices
}

# diskvctl migrate from each release of Redis, with each kind of failure at each of its steps.
step_moves() { make compat RUN='^TestMoveInAndBack$' COMPAT_FLAGS=-moves.all; }

step_chart() { make packages-test RUN=TestChart; }

# Shows that the comparison with Valkey and etcd still runs. Its numbers mean nothing.
step_bench() {
  numbers=$(mktemp -d)
  trap 'rm -r "$numbers"' EXIT
  make bench-compare ROUNDS=1 EACH=200ms COMPARE_FLAGS="--scale 0.01 --warmup 100ms --keys 5000" OUT="$numbers"
}

run_steps "$@"
