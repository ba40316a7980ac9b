#!/usr/bin/env bash
# Starts etcd, the API server, the controllers, the scheduler and DNS, and writes $KUBECONFIG.
set -euo pipefail
. "$(dirname "$0")/programs.sh"
cd /run

token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens
openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
clusters: [{name: rig, cluster: {server: "https://10.0.0.254:6443", certificate-authority: $RIG/apiserver.crt}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: rig, context: {cluster: rig, user: admin}}]
current-context: rig
END
chmod 600 "$KUBECONFIG"

start etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
# With RBAC, the chart's pods have only the rights that it gives them.
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 10.0.0.254 --advertise-address 10.0.0.254 \
  --cert-dir "$RIG" --token-auth-file tokens --authorization-mode RBAC --service-cluster-ip-range 10.2.0.0/16 \
  --service-account-issuer rig --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false
await kubectl get --raw /readyz

alone=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
start kube-controller-manager "${alone[@]}" --root-ca-file "$RIG/apiserver.crt" --service-account-private-key-file accounts.key \
  --node-monitor-period 2s --node-monitor-grace-period 20s --kube-api-qps 200 --kube-api-burst 400 \
  --flex-volume-plugin-dir /run/volume-plugins
start kube-scheduler "${alone[@]}"

# The cache has its usual 30 seconds, because members must cope with it.
cat >Corefile <<END
.:53 {
  bind 10.0.0.254
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG rig
    ttl 30
  }
  cache 30
}
END
start coredns

kubectl create -f - >/dev/null <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
END
