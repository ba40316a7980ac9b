#!/usr/bin/env bash
# Usage: cluster.sh COMMAND...
# Starts a cluster of three nodes in the sandbox, and runs a command. The logs are in $RIG/logs.
#
#   10.0.0.254     the bridge, with the API server and DNS
#   10.0.0.N       node-N
#   10.1.N.0/24    its pods
#   10.2.0.0/16    Services
set -euo pipefail
[ $$ = 1 ] || { echo "only up.sh may start $0" >&2; exit 2; }
mkdir "$RIG/logs"
trap 'tail -n 8 "$RIG"/logs/* >&2' ERR

# With an address of its own, the bridge keeps it when a node leaves.
ip link add nodes address 02:00:00:00:00:fe type bridge
ip address add 10.0.0.254/24 dev nodes
ip link set nodes up
# The tests' clients reach Services through a node.
ip route add 10.2.0.0/16 via 10.0.0.1

images.sh &>"$RIG/logs/images" &
images=$!
control-plane.sh
wait $images
for n in 1 2 3; do
  add-node.sh $n &
  nodes+=($!)
done
for node in "${nodes[@]}"; do
  wait "$node"
done
echo "three nodes are ready after $SECONDS s"

trap - ERR
# The shell stays, because the first process must collect orphans.
"$@" <&0 &
wait $!
