#!/bin/sh
# Builds fake-gcs-server, an emulator of Google Cloud Storage, into .cache/fake-gcs: the tests of
# backups talk to it. A few minutes the first time, nothing afterwards. Without Go they skip.
set -eu
cd "$(dirname "$0")"

out=$(CDPATH='' cd ../../../.. && pwd)/.cache/fake-gcs
stamp=$(cksum <go.sum)
[ "$(cat "$out/.stamp" 2>/dev/null || true)" != "$stamp" ] || exit 0
if ! command -v go >/dev/null; then
  echo 'fake-gcs: no go on PATH: tests with Cloud Storage will be skipped (install Go 1.26)' >&2
  exit 0
fi
mkdir -p "$out"
echo 'fake-gcs: building (a few minutes)'
# Nothing measures its speed, so the compiler saves the time of optimizing it.
GOBIN="$out" CGO_ENABLED=0 GOGC=400 go install -trimpath '-gcflags=all=-dwarf=false -N -l' -ldflags -s tool
echo "$stamp" >"$out/.stamp"
