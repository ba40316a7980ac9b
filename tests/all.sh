#!/usr/bin/env bash
# Runs the tests of all packages. Tests with servers mostly wait, and go test runs only one package
# for each processor. So the packages that only compute run beside them, at the lowest priority:
# they use the idle time, and delay no heartbeat.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}

# No test of these packages depends on the wall clock.
computing=$("$go" list ./kv ./tests/sim ./shard/... ./tests/explore ./replica ./paxos ./internal/lua/... ./internal/script)
# The longest package starts first, so that it does not run alone at the end.
waiting=$("$go" list ./tests/process/scenarios ./... | grep -vxF "$computing")

# make lint runs go vet.
nice -n 19 "$go" test -vet=off -timeout 30m "$@" $computing &
background=$!
trap 'kill $background 2>/dev/null' INT TERM # a shell starts background jobs with SIGINT ignored
status=0
"$go" test -vet=off -timeout 30m "$@" $waiting || status=$?
wait $background || status=$?
exit $status
