#!/usr/bin/env bash
# baselines.sh TURN COMMIT... prints the releases that a turn builds: an older one, and the last. Without a number it prints all.
set -euo pipefail
turn=$1
shift
commits=("$@")
if [[ $turn =~ ^[0-9]+$ ]] && (($# > 2)); then
  commits=("${commits[10#$turn % ($# - 1)]}" "${commits[$# - 1]}")
fi
echo "${commits[*]}"
