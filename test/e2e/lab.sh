# shellcheck shell=bash
# The single-node lab in K8S_LAB, for run.sh and apiserver.sh. Each of them defines `refuse`, which
# says that its tests cannot run on this machine.

lab=${K8S_LAB:-../shared/k8s}

find_lab() {
  [ -r "$lab/env.sh" ] || refuse "no Kubernetes lab at $lab: set K8S_LAB${1:-}"
  [ "$(id -u)" = 0 ] || refuse "the lab needs root for its namespaces and containerd${1:-}"
  # shellcheck disable=SC1091
  . "$lab/env.sh"
  [ -x "$BIN/kube" ] || command -v go >/dev/null || refuse 'the lab builds Kubernetes with Go: install Go'
}

# Removes what a killed run left. A lab that still runs is an error: as a refusal it would let
# .ci/run pass without these tests.
require_free_lab() {
  if [ -s "$STATE/pid" ] && ! grep -qs inside.sh "/proc/$(cat "$STATE/pid")/cmdline"; then
    echo "removing a lab that no longer runs: $STATE"
    "$lab/down.sh"
  fi
  [ -e "$STATE" ] || return 0
  echo "a lab is running already: $STATE; $lab/down.sh ends it${1:-}" >&2
  exit 1
}
