#!/usr/bin/env bash
# folder-image.sh NAME FOLDER ENTRYPOINT: gives the nodes an image of the folder, with /bin on PATH.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar -C "$2" --mode=a+rX -cf "$work/layer.tar" .
cd "$work"
cat >config.json <<END
{"architecture":"$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')","os":"linux",
 "config":{"Env":["PATH=/bin"],"Entrypoint":["$3"]},
 "rootfs":{"type":"layers","diff_ids":["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
END
echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"$1\"],\"Layers\":[\"layer.tar\"]}]" >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
$E2E_LOAD_ARCHIVE "$work/image.tar"
