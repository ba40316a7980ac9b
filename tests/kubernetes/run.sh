#!/usr/bin/env bash
# Usage: run.sh [FLAG OF THE TEST BINARY...]
# Runs the tests on a new cluster. It needs dist/ and bin/release-*, which `make test-kubernetes` builds.
set -euo pipefail
cd "$(dirname "$0")"
tools=$(cd ../.. && pwd)/bin/kubernetes

./tools.sh
CGO_ENABLED=0 "${GO:-go}" build -tags packages -o "$tools/pause" ./pause
"${GO:-go}" test -vet=off -tags packages -c -o "$tools/tests" .
exec rig/up.sh "$tools/tests" -test.v -test.timeout 30m -test.parallel 16 "$@"
