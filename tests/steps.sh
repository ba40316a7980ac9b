# shellcheck shell=bash
# Named steps, for .ci/run. A script defines a function step_NAME for each step, lists
# the names in the array steps, gives each its CPU seconds in the table budgets, and ends with: run_steps "$@"

duration() { printf '%dm%02ds' $(($1 / 60)) $(($1 % 60)); }

# measure STEP runs a step up to its first failed command. It records the result, the start, and the wall, user
# and system time, in seconds. Never call it in a condition, which would turn off -e within the step.
measure() {
  local begun=$SECONDS result=ok TIMEFORMAT='%0R %0U %0S'
  # The outer subshell keeps the CPU time of other steps out.
  (
    time {
      (
        set -e
        "step_$1"
      ) 2>&3 3>&-
    }
  ) 3>&2 2>"$records/$1.time"
  (($? == 0)) || result=FAILED
  echo "$result $begun $(tail -1 "$records/$1.time")" >"$records/$1.result"
}

# ahead PRIORITY STEP... starts steps in the background, one after the other. Each one's output appears at its turn.
# The priority is normal or idle. Idle steps get only the CPU time that others leave, so they must not watch the clock.
ahead() {
  local priority=$1 name
  shift
  set -m # a process group, which run_steps can end
  (
    set +m
    if [ "$priority" = idle ]; then
      self=$BASHPID
      chrt --idle --pid 0 $self 2>/dev/null || renice 19 -p $self >/dev/null
    fi
    for name; do measure "$name" >"$records/$name.log" 2>&1; done
  ) </dev/null &
  set +m
  for name; do echo $! >"$records/$name.pid"; done
}

# run_step STEP runs a step, or waits for one that has started ahead.
run_step() {
  local record=$records/$1
  if [ ! -e "$record.pid" ]; then
    measure "$1"
    return
  fi
  while [ -z "$interrupted" ] && [ ! -s "$record.result" ] && kill -0 "$(<"$record.pid")" 2>/dev/null; do sleep 1; done
  cat "$record.log"
}

# remark SECONDS BUDGET marks a time that is a quarter and ten seconds above its budget. That is no failure, because the speed of
# a virtual machine varies by more.
remark() { (($1 <= $2 * 5 / 4 + 10)) || echo '  over budget'; }

# print_results STEP... prints the table of results. It fails unless all steps have passed.
print_results() {
  local row='%-14s %-8s %7s %7s %7s %7s%s\n' name result begun wall user system used budget cpu=0 allowed=0 overall=ok
  printf "\n$row" STEP RESULT START WALL CPU BUDGET ''
  for name; do
    result='not run' begun=0 wall=0 user=0 system=0
    [ ! -s "$records/$name.result" ] || read -r result begun wall user system <"$records/$name.result"
    [ "$result" = ok ] || overall=FAILED
    used=$((user + system))
    budget=${budgets[$name]}
    cpu=$((cpu + used))
    allowed=$((allowed + budget))
    printf "$row" "$name" "$result" "$(duration "$begun")" "$(duration $((wall)))" "$(duration $used)" "$(duration "$budget")" "$(remark $used "$budget")"
  done
  printf "$row" total $overall '' "$(duration $SECONDS)" "$(duration $cpu)" "$(duration $allowed)" "$(remark $cpu $allowed)"
  [ $overall = ok ]
}

# run_steps [STEP...] runs the named steps, or all, one after the other, also after a failure. The status is 1 if a
# step has failed, and 2 for an unknown name. A run of all steps calls the function before_NAME, if there is one,
# before each step. That function may start later steps ahead.
run_steps() {
  local name records job status interrupted='' whole=''
  (($#)) || whole=yes
  (($#)) || set -- "${steps[@]}"
  for name; do
    if ! declare -F "step_$name" >/dev/null; then
      echo "there is no step '$name': choose from ${steps[*]}" >&2
      return 2
    fi
  done

  records=$(mktemp -d)
  trap 'interrupted=yes' HUP INT TERM
  set +e
  for name; do
    [ -z "$interrupted" ] || break
    printf '\n== %s (after %s)\n' "$name" "$(duration $SECONDS)"
    if [ -n "$whole" ] && declare -F "before_$name" >/dev/null; then "before_$name"; fi
    run_step "$name"
  done
  for job in $(jobs -pr); do kill -- "-$job" 2>/dev/null; done
  print_results "$@"
  status=$?
  rm -r "$records"
  return $status
}
