#!/usr/bin/env bash
# The operator on a real Kubernetes, end to end: chart, quickstart, scaling, a rolling change, dead
# leaders, lost volumes, a killed operator, with a writer outside that counts what was acknowledged.
#
#   test/e2e/run.sh [--quick]      every case; quick (or E2E_QUICK=1) skips the slowest ones
#   test/e2e/run.sh [--quick] [--test-skip-pattern=…] FILE…      only these files
#   test/e2e/run.sh --build-lab    builds the lab's programs ahead of a run, and starts nothing
#
# Where it runs:
#   nothing set       with docker and kind installed, a kind cluster named etcd-ts-e2e, which is made
#                     and deleted again, or used and left where it exists. Else the single-node lab in
#                     K8S_LAB (default ../shared/k8s): needs root, and Go for its first build. It is
#                     brought up for this and always taken down.
#   E2E_LAB=running   the lab that is already up, which is left running. The image is built from this
#                     tree, unless E2E_IMAGE names one that an earlier run has loaded.
#   E2E_KIND=NAME     the kind cluster of that name, made and deleted again if there is none.
#   KUBECONFIG=FILE   any cluster, with E2E_IMAGE=an image its nodes can get. E2E_NODE_SHELL (a
#                     command prefix such as `ssh node`) and E2E_CTR (default `ctr -n k8s.io`) say
#                     how to kill a container's process on its node; without them that is skipped.
# With E2E_CERT_MANAGER=yes, and Go, certificates of a real cert-manager are tested, too.
# Pod addresses must be reachable from here. For kind on Linux the routes to its nodes are added, with
# sudo where this is not root, and taken away again.
set -euo pipefail
cd "$(dirname "$0")/../.."

quick=${E2E_QUICK:-}
[ "${1:-}" != --quick ] || { quick=1; shift; }
export E2E_QUICK=$quick
# Only a hang reaches this limit.
limit=$([ -n "$quick" ] && echo 1800 || echo 5400)
logs=.cache/e2e
rm -rf "$logs"
mkdir -p "$logs"

refuse() { echo "e2e: $*" >&2; exit 2; }

# shellcheck source=test/e2e/lab.sh
. test/e2e/lab.sh
take_down=true

find_lab_and_builder() {
  find_lab ', or use kind or KUBECONFIG'
  command -v buildah >/dev/null || refuse 'the image is built with buildah: install buildah'
}

if [ "${1:-}" = --build-lab ]; then
  find_lab_and_builder
  exec "$lab/build.sh"
fi

use_lab() {
  find_lab_and_builder
  require_free_lab ', E2E_LAB=running uses it'
  export E2E_IMAGE=localhost/etcd-ts:e2e
  tools/image.sh "$E2E_IMAGE" .cache/e2e-image.tar
  build_release
  take_down=$lab/down.sh
  trap finish EXIT
  "$lab/up.sh"
  enter_lab
  $E2E_LOAD_ARCHIVE .cache/e2e-image.tar >/dev/null
  [ -z "${E2E_RELEASED_IMAGE:-}" ] || $E2E_LOAD_ARCHIVE .cache/released-image.tar >/dev/null
}

use_running_lab() {
  find_lab_and_builder
  [ -e "$STATE/init" ] || refuse "no lab is running: start it with $lab/up.sh"
  enter_lab
  if [ -z "${E2E_IMAGE:-}" ]; then
    # A new tag makes helm restart an operator that an earlier run installed.
    E2E_IMAGE=localhost/etcd-ts:e2e-$(date +%s)
    export E2E_IMAGE
    tools/image.sh "$E2E_IMAGE" .cache/e2e-image.tar
    $E2E_LOAD_ARCHIVE .cache/e2e-image.tar >/dev/null
  fi
  trap finish EXIT
}

enter_lab() {
  export E2E_CTR="$BIN/ctr -a $SOCKET -n k8s.io"
  export E2E_LOAD_ARCHIVE="$E2E_CTR images import"
  E2E_NODE_SHELL="nsenter -t $(cat "$STATE/init") -m -p --"
  export E2E_NODE_SHELL
  export CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=1
}

# Exports the first release from git history, for the upgrade test.
# Sets released_tree; without that commit it stays empty.
released_tree=
export_release() {
  local commit=51ef781
  git cat-file -e "$commit^{commit}" 2>/dev/null ||
    { echo "e2e: without commit $commit the upgrade is not tested"; return; }
  released_tree=$PWD/.cache/released-tree
  rm -rf "$released_tree"
  mkdir -p "$released_tree"
  git archive "$commit" | tar -x -C "$released_tree"
  export E2E_RELEASED_IMAGE=localhost/etcd-ts:released E2E_RELEASED_TREE=$released_tree
}

build_release() {
  export_release
  if [ -z "$released_tree" ] || [ -s .cache/released-image.tar ]; then return; fi
  mkdir -p "$released_tree/.cache"
  ln -s "$PWD/node_modules" "$released_tree/node_modules"
  (cd "$released_tree" && tools/image.sh "$E2E_RELEASED_IMAGE" "$OLDPWD/.cache/released-image.tar")
}

use_kind() { # NAME
  local name=$1 node routes
  for program in docker kubectl helm; do
    command -v "$program" >/dev/null || refuse "needs $program beside kind"
  done
  docker info >/dev/null 2>&1 || refuse 'the docker engine does not answer: start it'
  export E2E_IMAGE=localhost/etcd-ts:e2e
  docker build --quiet --tag "$E2E_IMAGE" . >/dev/null
  export_release
  [ -z "$released_tree" ] || docker build --quiet --tag "$E2E_RELEASED_IMAGE" "$released_tree" >/dev/null
  trap finish EXIT
  if ! kind get clusters 2>/dev/null | grep -qxF "$name"; then
    made_kind=$name
    # A separate file leaves the user's current context unchanged.
    kind create cluster --name "$name" --wait 5m --kubeconfig "$logs/kubeconfig"
  fi
  kind get kubeconfig --name "$name" >"$logs/kubeconfig"
  export KUBECONFIG=$PWD/$logs/kubeconfig
  kind load docker-image --name "$name" "$E2E_IMAGE" ${E2E_RELEASED_IMAGE:+"$E2E_RELEASED_IMAGE"}
  routes='{range .items[*]}{.spec.podCIDR} {.status.addresses[?(@.type=="InternalIP")].address}{"\n"}{end}'
  kubectl get nodes -o "jsonpath=$routes" >"$logs/routes"
  [ "$(wc -l <"$logs/routes")" = 1 ] || echo 'e2e: several nodes: processes are killed on the first only'
  each_route replace || refuse "pods of kind cannot be reached from here: run the test on Linux, as root \
or with sudo"
  # Container ids and process ids are the node's own, so both commands run there.
  node=$(kind get nodes --name "$name" | head -n 1)
  export E2E_NODE_SHELL="docker exec $node" E2E_CTR="docker exec $node ctr -n k8s.io"
  E2E_LOAD_ARCHIVE="$(command -v kind) load image-archive --name $name"
  export E2E_LOAD_ARCHIVE
}

each_route() { # replace|del
  local pods node
  while read -r pods node _; do
    if [ "$(id -u)" = 0 ]; then ip route "$1" "$pods" via "$node"
    else sudo -n ip route "$1" "$pods" via "$node"; fi </dev/null || return 1
  done <"$logs/routes"
}

leave_kind() {
  [ ! -s "$logs/routes" ] || each_route del || true
  [ -z "${made_kind:-}" ] || kind delete cluster --name "$made_kind"
}

# Builds cert-manager's controllers as one program; the first build takes ten minutes.
build_cert_manager() {
  export E2E_CERT_MANAGER=$PWD/.cache/cert-manager
  (cd test/e2e/cert-manager && CGO_ENABLED=0 go build -o "$E2E_CERT_MANAGER" .)
  E2E_CERT_MANAGER_CRDS=$(cd test/e2e/cert-manager &&
    go list -m -f '{{.Dir}}' github.com/cert-manager/cert-manager)/deploy/crds
  export E2E_CERT_MANAGER_CRDS
}

# Saves diagnostics after a failure, then takes down what this run brought up.
# shellcheck disable=SC2317 # Called by a trap.
finish() {
  local status=$?
  trap - EXIT INT TERM
  [ "$status" = 0 ] || diagnose >"$logs/diagnosis.txt" 2>&1 || true
  "$take_down" >>"$logs/down.log" 2>&1 || echo "e2e: taking down failed, see $logs/down.log" >&2
  if [ "$status" != 0 ]; then
    echo "e2e: $logs has the operator's log, events and objects"
    tail -n 40 "$logs/diagnosis.txt" 2>/dev/null || true
  fi
  [ ! -s "$logs/test.log" ] || awk 'NF == 3 && $2 == "pass" { p += $3 } NF == 3 && $2 == "fail" { f += $3 }
    END { printf "e2e: %d passed, %d failed\n", p, f }' "$logs/test.log"
  exit "$status"
}

diagnose() {
  kubectl get nodes,etcdclusters,statefulsets,pods,pvc,pdb --all-namespaces -o wide
  kubectl get etcdclusters --all-namespaces -o yaml
  kubectl get events --all-namespaces --sort-by=.lastTimestamp | tail -n 100
  kubectl -n etcd-operator logs deployment/etcd-operator --all-pods --prefix --tail=200
  for pod in $(kubectl -n e2e get pods -o name); do kubectl -n e2e logs "$pod" --tail=30 --prefix; done
}

if [ "${E2E_LAB:-}" = running ]; then
  use_running_lab
elif [ -n "${E2E_KIND:-}" ]; then
  take_down=leave_kind
  use_kind "$E2E_KIND"
elif [ -n "${KUBECONFIG:-}" ]; then
  [ -n "${E2E_IMAGE:-}" ] || refuse 'E2E_IMAGE must name an image that the nodes can get'
  trap finish EXIT
elif [ -z "${K8S_LAB:-}" ] && command -v kind >/dev/null && docker info >/dev/null 2>&1; then
  take_down=leave_kind
  use_kind etcd-ts-e2e
else
  use_lab
fi
trap 'exit 130' INT TERM
[ -z "${E2E_CERT_MANAGER:-}" ] || build_cert_manager
for program in kubectl helm; do
  command -v "$program" >/dev/null || refuse "needs $program"
done
# Backups go to a real S3 server; without Go those steps are skipped.
sh test/integration/backup/versitygw/build.sh

run() {
  timeout --kill-after=10 "$limit" node_modules/.bin/node --test --test-timeout="$((limit * 1000))" \
    --test-concurrency=1 --test-reporter=spec "$@" 2>&1 | tee -a "$logs/test.log"
}

if [ $# -gt 0 ]; then
  run "$@"
  exit
fi

# operator.test.ts runs first: it installs the released chart, which refuses an existing CRD. The
# chart's own tests run here because they need helm.
status=0
run test/e2e/operator.test.ts || status=1
run tools/chart.test.ts test/e2e/manifests.test.ts test/e2e/releases.test.ts \
  test/e2e/readme.test.ts || status=1
# The files below leave their release installed, which would disturb the files above.
run test/e2e/secured.test.ts || status=1
# A quick run skips slow steps that no later step depends on.
skipped=()
[ -z "$quick" ] || skipped=(--test-skip-pattern='authorities are exchanged' --test-skip-pattern='it scales')
run "${skipped[@]}" test/e2e/{storage,tls,cert-manager,auth,restore,losses}.test.ts || status=1
[ -z "$quick" ] || skipped=(--test-skip-pattern='pods that are killed')
run "${skipped[@]}" test/e2e/backup.test.ts || status=1
[ -n "$quick" ] || run test/e2e/{own-certificate,losses-by-hand}.test.ts || status=1
exit "$status"
