#!/usr/bin/env bash
# profile.sh FILE writes a CPU profile of a group under common loads, for go build -pgo. It uses seven ports from PORT (27379) on.
# Some loads pass a proxy. The profile has only the members' side of these, because a proxy serves no profiles.
set -euo pipefail
out=$(realpath "$1")
cd "$(dirname "$0")/../.."
go=${GO:-go}
port=${PORT:-27379}
web=$((port + 3))
proxy=$((port + 6))
seconds=4 # of each load

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
"$go" build -trimpath -o "$work/" ./cmd/diskvd ./cmd/diskvctl
cd "$work"
./diskvd dev --port "$port" --http-port "$web" --pprof >log 2>&1 &
server=$!
./diskvd proxy --listen "127.0.0.1:$proxy" --members "127.0.0.1:$port" >proxy.log 2>&1 &
sidecar=$!
sleep 3
if ! kill -0 "$server" || ! kill -0 "$sidecar"; then # the loads must not reach another server
  cat log proxy.log >&2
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

# advance sets target to the port for the next load: that of the next member, unless via names another one.
turn=0
via=
advance() {
  turn=$((turn + 1))
  target=${via:-$((port + turn % 3))}
}

# load CLIENTS PIPELINE WORD... records a command.
load() {
  advance
  record redis-benchmark -p "$target" -c "$1" -P "$2" -n 100000000 -r 1000000 -q "${@:3}"
}

# mixed LINE... records pipelines of one connection that repeat some commands. Each # becomes one of 1,000 numbers.
mixed() {
  local i
  for ((i = 0; i < 1000; i++)); do printf '%s\r\n' "${@//#/$i}"; done >pipeline
  advance
  record bash -c 'yes pipeline | xargs cat | redis-cli -p "$0" --pipe' "$target"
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

unlock="if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
for via in "" "$proxy"; do
  mixed "SET page:# $value" "GET page:#" "GET page:1#" "GET page:2#"
  mixed MULTI "INCR limit:#" "EXPIRE limit:# 3600" EXEC
  mixed MULTI "INCR limit:#" "EXPIRE limit:# 3600" EXEC "GET page:#"
  mixed "HGETALL visit:#" "HSET visit:# seen #" "EXPIRE visit:# 3600"
  mixed "ZINCRBY board 1 player:#" "ZREVRANK board player:#" "ZREVRANGE board 0 9"
  mixed "SET page:# $value" "PUBLISH changes #"
  mixed "SET lock:# me NX PX 60000" "EVAL \"$unlock\" 1 lock:# me"
done
via=$proxy
load 64 1 SET key:$n "$value"
load 32 32 SET key:$n "$value"

"$go" tool pprof -proto -output "$out" diskvd ./*.pprof
