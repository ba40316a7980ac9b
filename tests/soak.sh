#!/usr/bin/env bash
# soak.sh [STEP...] runs the named searches, or all, within MINUTES (30). SEED repeats the choices of a run.
# `go doc ./tests/cmd/soak` has the rules, and `.ci/run install` installs the system packages of some steps.
set -euo pipefail
cd "$(dirname "$0")/.."
"${GO:-go}" build -o bin/soak ./tests/cmd/soak
exec bin/soak "$@"
