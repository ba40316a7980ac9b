#!/usr/bin/env bash
# Usage: add-node.sh N
# Starts node-N, for N from 1 to 9, with empty local volumes, and waits until it is ready.
# To lose the node, take the link node-N down and kill the process in $RIG/node-N/pid.
set -euo pipefail
. "$(dirname "$0")/programs.sh"
node=node-$1
mkdir "$RIG/$node"

sandbox.sh "$node" node.sh "$1" &>"$RIG/logs/$node" </dev/null 3</proc/1/ns/net &
echo $! >"$RIG/$node/pid"
ip route add "10.1.$1.0/24" via "10.0.0.$1"

# A deleted claim does not free its volume, so there are many.
for i in {1..25}; do
  mkdir -p "$RIG/$node/volumes/$i"
  cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $node-$i}
spec:
  storageClassName: local
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $RIG/$node/volumes/$i}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$node]}]}]}
END
done | kubectl create --validate=false -f - >/dev/null

kubectl wait --for create --timeout 5m "node/$node" >/dev/null
kubectl wait --for condition=Ready --timeout 5m "node/$node" >/dev/null
