#!/usr/bin/env bash
# image.sh NAME ETCD ETCDCTL: gives the nodes an image with these programs, busybox and scripts.sh.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
bin=$work/root/bin
mkdir -p "$bin"
install "$2" "$bin/etcd"
install "$3" "$(command -v busybox)" "$bin"
install "$(dirname "$0")/scripts.sh" "$bin/scripts"
for name in sh cat cut grep ls rm sed sleep touch; do ln -s busybox "$bin/$name"; done
cd "$work"
tar -C root -cf layer.tar .
cat >config.json <<END
{"architecture":"$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')","os":"linux",
 "config":{"Env":["PATH=/bin"],"Entrypoint":["/bin/scripts"]},
 "rootfs":{"type":"layers","diff_ids":["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
END
echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"$1\"],\"Layers\":[\"layer.tar\"]}]" >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
$E2E_LOAD_ARCHIVE "$work/image.tar"
