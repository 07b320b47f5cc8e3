#!/bin/sh
# Compiles etcd's suites `common` and `e2e` into .cache/upstream, beside a copy of their sources,
# which have the fixtures and into which some tests write. Without Go the suite skips.
set -eu
cd "$(dirname "$0")"
command -v go >/dev/null || exit 0

out=$(CDPATH='' cd ../../.. && pwd)/.cache/upstream
module=go.etcd.io/etcd/tests/v3
mkdir -p "$out"
# With the flags of ../build.sh, Go's cache already holds etcd's packages.
CGO_ENABLED=0 GOGC=400 go test -c -trimpath -gcflags=all=-dwarf=false -vet=off -tags e2e -o "$out/" \
  $module/common $module/e2e
rm -rf "$out/sources"
cp -R "$(go list -m -f '{{.Dir}}' $module)" "$out/sources"
chmod -R u+w "$out/sources"
