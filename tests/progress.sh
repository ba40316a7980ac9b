#!/usr/bin/env bash
# Runs a command, and prints the elapsed time and its active programs every 20 seconds.
{
  while kill -0 $$ 2>/dev/null; do
    sleep 1
    if ((SECONDS >= ${next:=20})); then
      next=$((SECONDS + 20))
      printf '... %dm%02ds: %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$(ps -o comm= --ppid $$ | grep -vx bash | sort -u | xargs)"
    fi
  done
} >&2 &
exec "$@"
