# shellcheck shell=bash
# The lab's settings, sourced by the other scripts. A shell that sources it finds kubectl and helm.
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
case ${K8S_LAB_ID:-18} in              # each has a quarter of 198.18.0.0/15, which is for tests (RFC 2544)
  18) NET=198.18 BASE=0 LAB_SUFFIX= ;;
  19) NET=198.19 BASE=0 LAB_SUFFIX=19 ;;
  20) NET=198.18 BASE=128 LAB_SUFFIX=20 ;;
  21) NET=198.19 BASE=128 LAB_SUFFIX=21 ;;
  *) echo "K8S_LAB_ID is 18 to 21" >&2; return 1 ;;
esac
CACHE=${K8S_CACHE:-$HOME/.cache/etcd-ts-lab}             # programs and images; survives down.sh
STATE=${K8S_STATE:-${TMPDIR:-/tmp}/k8s-lab$LAB_SUFFIX}   # one cluster's files; removed by down.sh
GO_ETCD=${ETCD_PEERS_DIR:-$HERE/../../../.cache/peers/bin}/etcd
BIN=$CACHE/bin
# go.mod pins the default version of Kubernetes. Each other one has a module file of its own.
KUBE_MODULE=go KUBE_BIN=$BIN
if [ -n "${K8S_VERSION:-}" ] && ! grep -qxF $'\t'"k8s.io/kubernetes v${K8S_VERSION#v}" "$HERE/tools/kube/go.mod"; then
  KUBE_MODULE=${K8S_VERSION#v} KUBE_BIN=$CACHE/kubernetes-${K8S_VERSION#v}
  if [ ! -e "$HERE/tools/kube/$KUBE_MODULE.mod" ]; then
    echo "K8S_VERSION is one of: $(sed -n 's|^\tk8s.io/kubernetes v||p' "$HERE"/tools/kube/*.mod | xargs)" >&2; return 1
  fi
fi
NETNS=kubelab$LAB_SUFFIX               # the network namespace of the control plane, node `lab`
SWITCH=$NETNS-switch                   # that of the bridge which joins it and the workers
LINK=${NETNS}0                         # the host's end of the only way in
subnet() { echo "$NET.$((BASE + $1))"; }   # the first three octets of one of the lab's 128 subnets
HOST_IP=$(subnet 0).1 NODE_IP=$(subnet 0).2   # the two ends of that link
GATEWAY_IP=$(subnet 1).254             # the control plane on the switch
LAB_CIDR=$(subnet 0).0/17 POD_CIDR=$(subnet 64).0/19 SERVICE_CIDR=$(subnet 96).0/19
case ${K8S_IP_FAMILY:-ipv4} in
  ipv4) API_HOST=$NODE_IP LINK_PREFIX=/30 ANYWHERE=0.0.0.0/0 ;;
  ipv6)
    NET=fd7c:e7cd:${K8S_LAB_ID:-18}    # unique local addresses (RFC 4193)
    HOST_IP=$NET::1 NODE_IP=$NET::2 LAB_CIDR=$NET::/48 POD_CIDR=$NET:64::/64 SERVICE_CIDR=$NET:128::/112
    API_HOST=[$NODE_IP] LINK_PREFIX='/64 nodad' ANYWHERE=::/0 ;;
  *) echo "K8S_IP_FAMILY is ipv4 or ipv6" >&2; return 1 ;;
esac
export KUBECONFIG=$STATE/admin.kubeconfig KUBECACHEDIR=$STATE/kubectl  # a cache elsewhere outlives the cluster and misleads the next
export PATH=$KUBE_BIN:$BIN:$PATH:/usr/sbin:/sbin

has_workers() { [ -d "$STATE/nodes" ]; }
workers() { ! has_workers || ls "$STATE/nodes"; }   # those with a disk, running or not

select_node() { # NAME: sets NODE, and its DISK, ADDRESS, PODS, NODE_NETNS and CGROUP
  NODE=$1 CGROUP=/$NETNS-$1
  case $1 in
    lab)
      DISK=$STATE ADDRESS=$NODE_IP PODS=$POD_CIDR NODE_NETNS=$NETNS
      ! has_workers || PODS=$(subnet 64).0/24 ;;
    node[1-9])
      DISK=$STATE/nodes/$1 ADDRESS=$(subnet 1).${1#node} PODS=$(subnet $((64 + ${1#node}))).0/24 NODE_NETNS=$NETNS-$1 ;;
    *) echo "no node $1: there are lab and node1 to node9" >&2; return 1 ;;
  esac
}
node_runs() { [ -s "$DISK/pid" ] && grep -qs inside.sh "/proc/$(<"$DISK/pid")/cmdline"; }   # still ours, not a pid used again
