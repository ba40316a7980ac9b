# Functions that start programs and wait for them.

# start PROGRAM ARGUMENT... runs a program in the background, with a log.
start() { GOGC=400 "$@" &>"$RIG/logs/${node:+$node-}$1" & }

# await COMMAND... repeats a command until it succeeds, for at most five minutes.
await() {
  local output deadline=$((SECONDS + 300))
  until output=$("$@" 2>&1); do
    ((SECONDS < deadline)) || { echo "$*: $output" >&2; return 1; }
    sleep 1
  done
}
