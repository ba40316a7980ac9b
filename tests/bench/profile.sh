#!/usr/bin/env bash
# profile.sh FILE writes a CPU profile of a group under common loads, for go build -pgo. The group uses six ports from PORT (27379) on.
set -euo pipefail
out=$(realpath "$1")
cd "$(dirname "$0")/../.."
go=${GO:-go}
port=${PORT:-27379}
web=$((port + 3))
seconds=4 # of each load

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
"$go" build -trimpath -o "$work/" ./cmd/diskvd ./cmd/diskvctl
cd "$work"
./diskvd dev --port "$port" --http-port "$web" --pprof >log 2>&1 &
server=$!
sleep 3
if ! kill -0 "$server"; then # the loads must not reach another server
  cat log >&2
  exit 1
fi

# record COMMAND... takes a profile while the command runs.
record() {
  local status=0
  curl -fsS -o "$SECONDS.pprof" "http://127.0.0.1:$web/debug/pprof/profile?seconds=$seconds" &
  timeout "$seconds" "$@" >/dev/null || status=$?
  wait $!
  [ $status = 0 ] || [ $status = 124 ]
}

# load CLIENTS PIPELINE WORD... records a command, each time at the next member.
turn=0
load() {
  turn=$((turn + 1))
  record redis-benchmark -p $((port + turn % 3)) -c "$1" -P "$2" -n 100000000 -r 1000000 -q "${@:3}"
}

# mixed LINE... records pipelines of one connection that repeat some commands. Each # becomes one of 1,000 numbers.
mixed() {
  local i
  for ((i = 0; i < 1000; i++)); do printf '%s\r\n' "${@//#/$i}"; done >pipeline
  turn=$((turn + 1))
  record bash -c 'yes pipeline | xargs cat | redis-cli -p "$0" --pipe' $((port + turn % 3))
}

n=__rand_int__
value=$(printf '%0100d' 0)
load 32 32 HSET user:$n name $n mail $n city $n plan $n note "$value"
load 32 32 SET key:$n "$value"
redis-cli -p "$port" --rdb dump.rdb >/dev/null 2>&1
redis-cli -p "$port" FLUSHALL >/dev/null
record ./diskvctl --addr "127.0.0.1:$port" import dump.rdb

for shape in "1 1" "1 1" "1 1" "64 1" "64 1" "32 32"; do
  load "${shape% *}" "${shape#* }" SET key:$n "$value"
  load "${shape% *}" "${shape#* }" GET key:$n
done
load 32 32 SET session:$n "$value" EX 2
load 32 32 HGETALL user:$n
load 32 32 HSET names $n "$value"
load 32 32 HGET names $n
load 32 32 LPUSH queue "$value"
load 32 4 LRANGE queue 0 49
load 32 32 RPOP queue
load 32 32 SADD visitors $n
load 32 32 ZADD scores $n player:$n
load 32 32 XADD events '*' body "$value"
load 32 32 EVAL "if redis.call('INCR', KEYS[1]) == 1 then redis.call('EXPIRE', KEYS[1], 60) end" 1 calls:$n
load 32 4 EVAL "local order = cjson.decode(ARGV[1])
  order.id = redis.call('INCR', 'orders')
  redis.call('HSET', 'order:' .. order.id, 'body', cjson.encode(order))
  return redis.call('ZADD', 'open', order.id, order.id)" 0 '{"customer":"example","items":[3,5,8]}'
mixed "SET page:# $value" "GET page:#" "GET page:1#" "GET page:2#"
mixed MULTI "INCR limit:#" "EXPIRE limit:# 3600" EXEC
mixed MULTI "INCR limit:#" "EXPIRE limit:# 3600" EXEC "GET page:#"
mixed "HGETALL visit:#" "HSET visit:# seen #" "EXPIRE visit:# 3600"
mixed "ZINCRBY board 1 player:#" "ZREVRANK board player:#" "ZREVRANGE board 0 9"
mixed "SET page:# $value" "PUBLISH changes #"

"$go" tool pprof -proto -output "$out" diskvd ./*.pprof
