#!/usr/bin/env bash
# Runs test files on a real Kubernetes, which it brings up and takes down.
#
#   test/e2e/run.sh [NODE'S TEST FLAGS] FILE…   these files, in turn
#   test/e2e/run.sh [--quick]                   all that can run here, each on a new Kubernetes; quick: the main path
#   test/e2e/run.sh --build-lab                 builds the lab's programs if it is to be used
#
# Where it runs:
#   nothing set       with docker and kind installed, as with E2E_KIND=etcd-ts-e2e. Else in the lab
#                     (lab/, or K8S_LAB), which needs root.
#   E2E_LAB=running   the lab that is already up, which is left running.
#   E2E_KIND=NAME     the kind cluster of that name, made and deleted again if there is none.
#   KUBECONFIG=FILE   any cluster, with E2E_IMAGE=an image its nodes can get. E2E_NODE_SHELL (a
#                     command prefix such as `ssh node`) and E2E_CTR (default `ctr -n k8s.io`) say
#                     how to kill a container's process on its node; without them that is skipped.
# K8S_NODES is the number of workers of a lab or kind cluster that is made; without any, its one node
# runs the pods. Workers are spread over three zones. K8S_NODE_GRACE and K8S_TOLERATION are the seconds
# until a silent node is not ready (50), and until its pods are evicted (300). K8S_SYNC is the kubelets'
# syncFrequency in seconds (60), and shortens the operator's wait for Secrets. K8S_VERSION (such as
# 1.35.2), K8S_IP_FAMILY (ipv4 or ipv6) and K8S_DOMAIN (cluster.local) also apply to both.
# The image is built from this tree, unless E2E_IMAGE names one that the nodes have or
# that E2E_IMAGE_ARCHIVE holds.
# The addresses of pods and Services must be reachable from here. For kind on Linux the routes are
# added, with sudo where this is not root, and taken away again.
set -euo pipefail
cd "$(dirname "$0")/../.."

node=node_modules/.bin/node
lab=$(cd "${K8S_LAB:-test/e2e/lab}" && pwd)
quick=${E2E_QUICK:-}
[ "${1:-}" != --quick ] || { quick=1; shift; }
if [ $# = 0 ]; then
  [ -z "$quick" ] || exec "$node" test/run/run.ts e2e
  results=$(mktemp -d)
  trap 'rm -rf "$results"' EXIT
  trap 'exit 130' INT TERM
  # The second run counts the first one's failures.
  TEST_RESULTS=$results/e2e.json "$node" test/run/run.ts e2e || true
  "$node" test/run/run.ts --after "$results/e2e.json" --long 'e2e-*'
  exit
fi

refuse() { echo "e2e: $*" >&2; exit 2; }

if [ "${E2E_LAB:-}" = running ]; then
  place=running_lab
elif [ -n "${E2E_KIND:-}" ]; then
  place=kind
elif [ -n "${KUBECONFIG:-}" ]; then
  place=given
elif [ -z "${K8S_LAB:-}" ] && command -v kind >/dev/null && docker info >/dev/null 2>&1; then
  place=kind
else
  place=lab
fi

if [ "$1" = --build-lab ]; then
  [ "$place" != lab ] || "$lab/build.sh"
  exit
fi

# Before anything is built.
if [ "$place" = kind ]; then
  for program in kind docker kubectl helm ip; do
    command -v "$program" >/dev/null || refuse "a run on kind needs Linux and $program"
  done
  docker info >/dev/null 2>&1 || refuse 'the docker engine does not answer: start it'
fi

# One story may run on two platforms at once.
logs=.cache/e2e/$(basename "${!#}" .test.ts)${K8S_VERSION:+-$K8S_VERSION}${K8S_IP_FAMILY:+-$K8S_IP_FAMILY}
rm -rf "$logs"
mkdir -p "$logs"
take_down=true

use_given() {
  [ -n "${E2E_IMAGE:-}" ] || refuse 'E2E_IMAGE must name an image that the nodes can get'
}

use_lab() {
  "$lab/up.sh"
  take_down=$lab/down.sh
  use_running_lab
}

use_running_lab() {
  # shellcheck source=test/e2e/lab/env.sh
  . "$lab/env.sh"
  [ -e "$STATE/init" ] || refuse "no lab is running: start it with $lab/up.sh"
  export E2E_LOAD_ARCHIVE="$lab/image.sh --load" E2E_NODE_SCRIPT=$lab/node.sh
}

use_kind() {
  kind_name=${E2E_KIND:-etcd-ts-e2e}
  take_down=leave_kind
  if ! kind get clusters 2>/dev/null | grep -qxF "$kind_name"; then
    made_kind=yes
    local node_image=()
    if [ -n "${K8S_VERSION:-}" ]; then
      # kind publishes images of only a few patch releases.
      node_image=(--image "etcd-ts-e2e-node:${K8S_VERSION#v}")
      kind build node-image "${node_image[@]}" --type release "v${K8S_VERSION#v}"
    fi
    # A separate file leaves the user's current context unchanged.
    kind_config |
      kind create cluster --name "$kind_name" "${node_image[@]}" --config - --wait 5m --kubeconfig "$logs/kubeconfig"
  fi
  kind get kubeconfig --name "$kind_name" >"$logs/kubeconfig"
  export KUBECONFIG=$PWD/$logs/kubeconfig E2E_NODE_SCRIPT=$PWD/test/e2e/kind-node.sh
  E2E_LOAD_ARCHIVE="$(command -v kind) load image-archive --name $kind_name"
  export E2E_LOAD_ARCHIVE
  [ -z "${made_kind:-}" ] || [ "${K8S_NODES:-0}" = 0 ] || request_cpu_for_kube_proxy
  kind_nodes=$(kind get nodes --name "$kind_name")
  each_kind_node route ||
    refuse 'no route to the pods and Services of kind: run the test as root, or with sudo without a password'
}

# kubeadm's kube-proxy requests no CPU. With several nodes on a small machine, one sync of its rules
# then takes longer than a stopping member keeps its port open.
request_cpu_for_kube_proxy() {
  kubectl -n kube-system patch daemonset/kube-proxy --patch '{"spec": {
    "updateStrategy": {"rollingUpdate": {"maxUnavailable": "100%"}},
    "template": {"spec": {"containers": [{"name": "kube-proxy", "resources": {"requests": {"cpu": "250m"}}}]}}}}'
  kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=5m
}

# The same admission, timeouts and zones as in the lab.
kind_config() {
  local grace=${K8S_NODE_GRACE:-50} toleration=${K8S_TOLERATION:-300} zones=(a b c) n
  cat <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking:
  ipFamily: ${K8S_IP_FAMILY:-ipv4}
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  networking:
    dnsDomain: ${K8S_DOMAIN:-cluster.local}
  apiServer:
    extraArgs:
      enable-admission-plugins: NodeRestriction,OwnerReferencesPermissionEnforcement
      default-not-ready-toleration-seconds: "$toleration"
      default-unreachable-toleration-seconds: "$toleration"
  controllerManager:
    extraArgs:
      node-monitor-grace-period: ${grace}s
- |
  kind: KubeletConfiguration
  nodeLeaseDurationSeconds: $((grace * 4 / 5))
  syncFrequency: ${K8S_SYNC:-60}s
nodes:
- role: control-plane
END
  for ((n = 0; n < ${K8S_NODES:-0}; n++)); do
    echo "- {role: worker, labels: {topology.kubernetes.io/zone: ${zones[n % 3]}}}"
  done
}

each_kind_node() { # COMMAND
  for name in ${kind_nodes:-}; do test/e2e/kind-node.sh "$name" "$1" || return 1; done
}

# shellcheck disable=SC2317 # Called by finish.
leave_kind() {
  each_kind_node unroute || true
  [ -z "${made_kind:-}" ] || kind delete cluster --name "$kind_name"
}

# Saves diagnostics after a failure, then takes down what this run brought up.
# shellcheck disable=SC2317 # Called by a trap.
finish() {
  local status=$?
  trap - EXIT
  trap '' INT TERM
  if [ "$status" != 0 ] && [ -n "${is_up:-}" ]; then
    timeout 45 bash -c "$(declare -f diagnose); diagnose" >"$logs/diagnosis.txt" 2>&1 || true
    echo "e2e: $logs/diagnosis.txt has objects, events and logs"
  fi
  "$take_down" >>"$logs/down.log" 2>&1 || echo "e2e: taking down failed, see $logs/down.log" >&2
  exit "$status"
}

# shellcheck disable=SC2317 # Called by finish.
diagnose() {
  kubectl get nodes,statefulsets,pods,pvc,pdb --all-namespaces -o wide
  kubectl get etcdclusters --all-namespaces -o yaml
  kubectl get events --all-namespaces --sort-by=.lastTimestamp | tail -n 100
  kubectl -n etcd-operator logs deployment/etcd-operator --all-pods --prefix --tail=200
  kubectl get pods --all-namespaces -l etcd-ts.dev/cluster --no-headers | while read -r namespace pod _; do
    kubectl -n "$namespace" logs "$pod" --tail=40 --prefix
  done
}

if [ -z "${E2E_IMAGE:-}" ] && [ "$place" != given ]; then
  export E2E_IMAGE=localhost/etcd-ts:e2e E2E_IMAGE_ARCHIVE=$logs/image.tar
  # A new tag makes helm restart an operator that an earlier run installed.
  [ "$place" = lab ] || E2E_IMAGE=$E2E_IMAGE-$(date +%s)
  test/e2e/build-image.sh . "$E2E_IMAGE" "$E2E_IMAGE_ARCHIVE"
fi
trap finish EXIT
trap 'exit 130' INT TERM
"use_$place"
[ "$place" = lab ] || [ -n "${made_kind:-}" ] || unset K8S_SYNC
for program in kubectl helm; do
  command -v "$program" >/dev/null || refuse "needs $program"
done
is_up=yes
[ "$place" = given ] || [ -z "${E2E_IMAGE_ARCHIVE:-}" ] || $E2E_LOAD_ARCHIVE "$E2E_IMAGE_ARCHIVE"
# One file needs no second process, and so cannot end early unnoticed.
files=0
for word; do [[ $word = -* ]] || files=$((files + 1)); done
[ "$files" = 1 ] || set -- --test --test-concurrency=1 "$@"
"$node" "$@"
