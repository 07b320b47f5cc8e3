#!/bin/sh
# Builds Go etcd, etcdctl, etcdutl, etcd's benchmark tool and h2spec from the Go modules beside this
# script, and the etcd one minor version older: the real programs that tests compare with. Two to
# three minutes the first time, nothing afterwards. ETCD_PEERS_DIR names a folder that already holds
# them. Without Go the tests that need them skip. With --missing it also builds a program that was
# removed; a suite does not, so that its tests say that they lack it. With --3.5 it builds only etcd
# 3.5, and with --3.4 it only unpacks etcd 3.4. Long suites need those.
set -eu
cd "$(dirname "$0")"

if [ -n "${ETCD_PEERS_DIR:-}" ]; then
  echo "peers: using $ETCD_PEERS_DIR"
  exit 0
fi
out=$(CDPATH='' cd ../.. && pwd)/.cache/peers/bin
# The tags of 3.4 are not versions of a Go module, so it comes from Debian 12, which has 3.4.23. The
# package is only unpacked, because installing it would start a service.
if [ "${1:-}" = --3.4 ]; then
  if [ -x "$out/etcd-3.4" ]; then exit 0; fi
  if ! grep -qs '^VERSION_CODENAME=bookworm$' /etc/os-release; then
    echo "peers: not Debian 12: tests that need etcd 3.4 will be skipped (copy it to $out/etcd-3.4)" >&2
    exit 0
  fi
  echo 'peers: unpacking etcd 3.4'
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  if [ "$(id -u)" = 0 ]; then apt-get -qq update; fi
  (cd "$work" && apt-get -qq download etcd-server/bookworm && dpkg-deb -x etcd-server_3.4.*.deb .)
  mkdir -p "$out"
  mv "$work/usr/bin/etcd" "$out/etcd-3.4"
  exit 0
fi
if [ "${1:-}" = --missing ]; then
  for name in etcd etcd-3.6 etcdctl etcdutl benchmark h2spec client-workload client-load client-application; do
    [ -x "$out/$name" ] || rm -f "$out"/.stamp*
  done
fi
stamp=$(cat go.sum benchmark/go.sum h2spec/go.sum | cksum)
older=$(cksum <etcd36/go.sum)
workloads=$(cat ../clients/go/go.sum ../clients/go/*.go ../clients/go/*/*.go | cksum)
is_built() {
  [ "$(cat "$out/$1" 2>/dev/null || true)" = "$2" ]
}
oldest=$(cksum <etcd35/go.sum)
if [ "${1:-}" = --3.5 ]; then
  if is_built .stamp-3.5 "$oldest"; then exit 0; fi
elif is_built .stamp "$stamp" && is_built .stamp-3.6 "$older" &&
  is_built .stamp-clients "$workloads"; then
  exit 0
fi
if ! command -v go >/dev/null; then
  echo 'peers: no go on PATH: tests that need Go etcd or etcdctl will be skipped' \
    '(install Go 1.26, or set ETCD_PEERS_DIR to a folder with etcd, etcdctl and etcdutl 3.7)' >&2
  exit 0
fi
mkdir -p "$out"
# Without debug information and with fewer collections the compiler is quicker, and its code the same.
export GOBIN="$out" CGO_ENABLED=0 GOGC=400 GOFLAGS='-trimpath -gcflags=all=-dwarf=false -ldflags=-s'
if [ "${1:-}" = --3.5 ]; then
  echo 'peers: building etcd 3.5 (a minute or two)'
  (cd etcd35 && go install tool)
  mv "$out/server" "$out/etcd-3.5"
  echo "$oldest" >"$out/.stamp-3.5"
  exit 0
fi
if ! is_built .stamp-3.6 "$older"; then
  echo 'peers: building etcd 3.6 (a minute)'
  (cd etcd36 && go install tool)
  mv "$out/server" "$out/etcd-3.6"
  echo "$older" >"$out/.stamp-3.6"
fi
if ! is_built .stamp "$stamp"; then
  echo 'peers: building etcd, etcdctl, etcdutl, benchmark and h2spec (one to two minutes)'
  go install tool
  mv "$out/server" "$out/etcd"
  (cd benchmark && go install tool)
  (cd h2spec && go install tool)
  echo "$stamp" >"$out/.stamp"
fi
if ! is_built .stamp-clients "$workloads"; then
  (cd ../clients/go && go build -o "$out/client-workload" . && go build -o "$out/client-load" ./load)
  (cd ../clients/go && go build -o "$out/client-application" ./application)
  echo "$workloads" >"$out/.stamp-clients"
fi
