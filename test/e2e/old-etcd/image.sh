#!/usr/bin/env bash
# image.sh NAME ETCD ETCDCTL: gives the nodes an image with these programs, busybox and scripts.sh.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
bin=$work/bin
mkdir -p "$bin"
install "$2" "$bin/etcd"
install "$3" "$(command -v busybox)" "$bin"
install "$(dirname "$0")/scripts.sh" "$bin/scripts"
for name in sh cat cut grep ls rm sed sleep touch; do ln -s busybox "$bin/$name"; done
"$(dirname "$0")/../folder-image.sh" "$1" "$work" /bin/scripts
