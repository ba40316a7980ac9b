# shellcheck shell=bash
# Named steps, for .ci/run and tests/soak.sh. A script defines a function step_NAME for each step, lists
# the names in the array steps, and ends with: run_steps "$@"

duration() { printf '%dm%02ds' $(($1 / 60)) $(($1 % 60)); }

# ahead STEP... begins steps that only compute, for a later run_steps. They get the processor time that the other
# steps leave, so they disturb no test that watches the clock. Each one's output and result appear at its turn.
ahead() {
  local name
  early=$(mktemp -d)
  for name; do touch "$early/$name"; done
  (
    set +e
    chrt --idle --pid 0 $BASHPID 2>/dev/null || renice 19 -p $BASHPID >/dev/null
    for name; do
      (
        set -e
        "step_$name"
      ) >"$early/$name" 2>&1
      echo $? >"$early/$name.status"
    done
  ) &
  early_pid=$!
}

# run_step STEP runs a step, or waits for one that has begun ahead.
run_step() {
  if [ -z "${early:-}" ] || [ ! -e "$early/$1" ]; then
    "step_$1"
    return
  fi
  while [ ! -s "$early/$1.status" ] && kill -0 "$early_pid" 2>/dev/null; do sleep 1; done
  cat "$early/$1"
  [ "$(cat "$early/$1.status")" = 0 ]
}

# run_steps [STEP...] runs the named steps, or all, one after the other. A step ends at its first failed
# command, and the next one runs. The status is 1 if a step has failed, and 2 for an unknown name. In a run
# of all steps, those in the array computing begin ahead, after the step test.
run_steps() {
  local name begun result table='' status=0 interrupted='' whole=''
  (($#)) || whole=yes
  (($#)) || set -- "${steps[@]}"
  for name; do
    if ! declare -F "step_$name" >/dev/null; then
      echo "there is no step '$name': choose from ${steps[*]}" >&2
      return 2
    fi
  done

  trap 'interrupted=yes' INT TERM
  set +e # a condition around the step would turn off -e within it
  for name; do
    begun=$SECONDS result='not run'
    if [ -z "$interrupted" ]; then
      printf '\n== %s (after %s)\n' "$name" "$(duration $SECONDS)"
      (
        set -e
        run_step "$name"
      )
      case $? in
      0) result=ok ;;
      *) result=FAILED ;;
      esac
      if [ -n "$whole" ] && [ "$name" = test ]; then ahead "${computing[@]}"; fi
    fi
    [ "$result" = ok ] || status=1
    printf -v table '%s%-14s %-8s %7s\n' "$table" "$name" "$result" "$(duration $((SECONDS - begun)))"
  done
  [ -z "${early:-}" ] || { kill "$early_pid" 2>/dev/null; rm -r "$early"; }
  result=ok
  ((status == 0)) || result=FAILED
  printf '\n%-14s %-8s %7s\n%s%-14s %-8s %7s\n' STEP RESULT TIME "$table" total "$result" "$(duration $SECONDS)"
  return $status
}
