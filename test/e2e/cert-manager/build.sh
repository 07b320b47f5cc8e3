#!/bin/sh
# Builds cert-manager's controllers as one program into .cache/cert-manager, with its CRDs beside it.
# Some minutes the first time, nothing afterwards. Without Go its tests skip.
set -eu
cd "$(dirname "$0")"

out=$(CDPATH='' cd ../../.. && pwd)/.cache/cert-manager
stamp=$(cat go.sum main.go | cksum)
[ "$(cat "$out/.stamp" 2>/dev/null || true)" != "$stamp" ] || exit 0
if ! command -v go >/dev/null; then
  echo 'cert-manager: no go on PATH: its tests will be skipped (install Go 1.26)' >&2
  exit 0
fi
rm -rf "$out"
mkdir -p "$out/crds"
echo 'cert-manager: building (some minutes)'
# Nothing measures its speed, so the compiler saves the time of optimizing it.
CGO_ENABLED=0 GOGC=400 go build -trimpath '-gcflags=all=-dwarf=false -N -l' -ldflags -s -o "$out/cert-manager" .
cp "$(go list -m -f '{{.Dir}}' github.com/cert-manager/cert-manager)"/deploy/crds/*.yaml "$out/crds/"
echo "$stamp" >"$out/.stamp"
