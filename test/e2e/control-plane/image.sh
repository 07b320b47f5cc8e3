#!/usr/bin/env bash
# image.sh NAME: gives the nodes an image with the lab's kube-apiserver, and cat.
set -euo pipefail
# shellcheck source=test/e2e/lab/env.sh
. "$(dirname "$0")/../lab/env.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
install -D "$BIN/kube-apiserver" "$work/bin/kube-apiserver"
install "$(command -v busybox)" "$work/bin/cat"
"$(dirname "$0")/../folder-image.sh" "$1" "$work" /bin/kube-apiserver
