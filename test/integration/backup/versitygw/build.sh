#!/bin/sh
# Builds versitygw, an S3 server over a folder, into .cache/versitygw: the tests of backups talk to
# it. A minute or two the first time, nothing afterwards. Without Go those tests skip.
set -eu
cd "$(dirname "$0")"

out=$(CDPATH='' cd ../../../.. && pwd)/.cache/versitygw
stamp=$(cksum <go.sum)
[ "$(cat "$out/.stamp" 2>/dev/null || true)" != "$stamp" ] || exit 0
if ! command -v go >/dev/null; then
  echo 'versitygw: no go on PATH: tests with an S3 server will be skipped (install Go 1.26)' >&2
  exit 0
fi
mkdir -p "$out"
echo 'versitygw: building (a minute or two)'
GOBIN="$out" CGO_ENABLED=0 GOGC=400 go install -trimpath -gcflags=all=-dwarf=false -ldflags -s tool
echo "$stamp" >"$out/.stamp"
