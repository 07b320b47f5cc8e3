#!/bin/bash
# Brings up a Kubernetes cluster: the node `lab` with the control plane, and K8S_NODES workers. Each
# has namespaces of its own (network, pid, mount), and all in it descends from one recorded process.
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$HERE/machine.sh"
count=${K8S_NODES:-0} domain=${K8S_DOMAIN:-cluster.local}
[[ $count = [0-9] ]] || { echo "K8S_NODES is 0 to 9" >&2; exit 1; }
[[ $count = 0 || $NODE_IP != *:* ]] || { echo 'an IPv6 lab has no workers: unset K8S_NODES' >&2; exit 1; }
[ "$(id -u)" = 0 ] || { echo 'the lab needs root for its namespaces and containerd' >&2; exit 2; }
[ -d /sys/fs/cgroup/freezer ] || { echo 'the lab needs cgroup v1; with v2, use kind' >&2; exit 2; }
select_node lab
if node_runs; then echo "a lab is running already in $STATE: $HERE/down.sh ends it" >&2; exit 1; fi
if [ -e "$STATE" ]; then
  [ -e "$STATE/settings" ] || { echo "$STATE exists and is not a lab: remove it, or set K8S_STATE" >&2; exit 1; }
  echo "removing a lab that no longer runs: $STATE"
  "$HERE/down.sh"
fi
"$HERE/build.sh"
# A start that fails shows the ends of its logs and leaves nothing behind.
trap 'tail -n 5 "$STATE"/log/*.log >&2 || true; "$HERE/down.sh"' EXIT
mkdir -p "$STATE"/{etcd,images}
[ "$count" = 0 ] || mkdir "$STATE/nodes"
printf 'NODE_GRACE=%d TOLERATION=%d SYNC=%d DOMAIN=%q\n' \
  "${K8S_NODE_GRACE:-50}" "${K8S_TOLERATION:-300}" "${K8S_SYNC:-60}" "$domain" >"$STATE/settings"
select_node lab

# --- the network: a veth pair is the only way in, and there is no way out ---
make_netns
ip link add $LINK type veth peer name eth0 netns $NETNS
ip addr add $HOST_IP$LINK_PREFIX dev $LINK
ip link set $LINK up
ip route add $LAB_CIDR via $NODE_IP dev $LINK
ip -n $NETNS addr add $NODE_IP$LINK_PREFIX dev eth0
ip -n $NETNS link set eth0 up
# Service addresses need some route, or the node's own connections fail before kube-proxy rewrites them.
ip -n $NETNS route add $SERVICE_CIDR via $HOST_IP dev eth0
if has_workers; then
  ip netns add $SWITCH
  ip -n $SWITCH link add switch up type bridge
  plug_in eth1 $GATEWAY_IP
fi

# --- identities: a bearer token each, and a key that signs service account tokens ---
openssl genrsa -out "$STATE/sa.key" 2048 2>/dev/null
identity() ( # name, user, group
  umask 077
  token=$(openssl rand -hex 16)
  echo "$token,$2,$1,$3" >>"$STATE/tokens.csv"
  cat >"$STATE/$1.kubeconfig" <<END
apiVersion: v1
kind: Config
clusters: [{name: lab, cluster: {server: "https://$API_HOST:6443", certificate-authority: $STATE/pki/apiserver.crt}}]
users: [{name: $1, user: {token: $token}}]
contexts: [{name: lab, context: {cluster: lab, user: $1}}]
current-context: lab
END
)
identity admin admin system:masters
for name in lab node{1..9}; do identity "$name" "system:node:$name" system:nodes; done

cat >"$STATE/Corefile" <<END
.:53 {
  bind $NODE_IP
  ready 127.0.0.1:8181
  errors
  kubernetes $domain in-addr.arpa ip6.arpa {
    kubeconfig $STATE/admin.kubeconfig
  }
}
END

# --- start ---
boot
"$HERE/image.sh" --pause
kubectl apply -f - >/dev/null <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: lab.example/volumes
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: lab.example/volumes
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: xfs}
provisioner: lab.example/volumes
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: ext4}
provisioner: lab.example/volumes
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disks.lab.example}
spec: {attachRequired: false}
END
for ((n = 1; n <= count; n++)); do "$HERE/node.sh" "node$n" start; done
kubectl wait --for=condition=Ready node --all --timeout=300s
trap - EXIT
echo "up in $SECONDS s; export KUBECONFIG=$KUBECONFIG"
