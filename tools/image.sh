#!/usr/bin/env bash
# Builds the container image where no image registry can be reached: the base is npm's Node.js 26
# with a C library and a shell, the rest is the ordinary Dockerfile. Needs buildah and root.
#
#   tools/image.sh [NAME] [OUT.tar]     defaults: localhost/etcd-ts:dev .cache/image.tar
#
#   ARCH=arm64    for another processor (amd64, arm64): the C library comes from Debian's packages
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:-localhost/etcd-ts:dev}
out=${2:-.cache/image.tar}
own_arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
arch=${ARCH:-$own_arch}
node_version=$(node_modules/.bin/node --version)
base=localhost/etcd-ts-base:$node_version-$arch

for program in buildah ldd strip; do
  command -v "$program" >/dev/null || { echo "image: needs $program" >&2; exit 1; }
done
export BUILDAH_ISOLATION=chroot

mkdir -p .cache
PATH=$PWD/node_modules/.bin:$PATH tools/image-app.sh "$arch" .cache/image

# This machine's Node.js, shell and C library.
own_root() { # ROOT
  local node tool program libc lib
  node=$(readlink -f node_modules/.bin/node)
  cp "$node" "$1/usr/bin/node"
  strip "$1/usr/bin/node"
  # The launcher needs dash and a few coreutils.
  for tool in sh readlink dirname; do cp -L "$(command -v "$tool")" "$1/bin/$tool"; done
  for program in "$node" /bin/sh "$(command -v readlink)" "$(command -v dirname)"; do
    ldd "$program" | grep -o '/[^ )]*' || true
  done | sort -u | while read -r lib; do cp -L --parents "$lib" "$1"; done
  # The rest of the C library: native packages and name resolution load it at run time.
  libc=$(dirname "$(ldd "$node" | grep -o '/[^ ]*libc\.so\.6')")
  for lib in "$libc"/lib{rt,resolv,util,dl,pthread,nss_dns,nss_files}.so.[12]; do
    [ ! -e "$lib" ] || cp -L --parents "$lib" "$1"
  done
}

# The same for another architecture, from npm and Debian packages.
foreign_root() { # ROOT
  local apt=$1/apt options file
  mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial" "$apt/npm"
  (cd "$apt/npm" && npm pack --silent "node-linux-$arch@${node_version#v}" >&2 && tar -xzf ./*.tgz)
  cp "$apt/npm/package/bin/node" "$1/usr/bin/node"
  options=(-o "APT::Architecture=$arch" -o "APT::Architectures=$arch" -o "Dir::State::lists=$apt/lists"
    -o "Dir::Cache=$apt/cache" -o Dir::State::status=/dev/null -o APT::Sandbox::User=root)
  apt-get "${options[@]}" update >&2
  (cd "$apt" && apt-get "${options[@]}" download \
    dash coreutils libc6 libstdc++6 libgcc-s1 libatomic1 libselinux1 libpcre2-8-0 >&2)
  for file in "$apt"/*.deb; do dpkg-deb -x "$file" "$apt/files"; done
  cp "$apt/files/bin/dash" "$1/bin/sh"
  cp "$apt/files/bin/readlink" "$apt/files/usr/bin/dirname" "$1/bin/"
  cp -r "$apt/files/lib" "$1/"
  mkdir -p "$1/usr/lib"
  find "$apt/files/usr/lib" -name 'lib*.so.*' ! -path '*/coreutils/*' |
    while read -r file; do cp -P "$file" "$1"/lib/*-linux-gnu/; done
  rm -rf "$apt"
}

if ! buildah inspect --type image "$base" >/dev/null 2>&1; then
  root=$(mktemp -d)
  trap 'rm -rf "$root"' EXIT
  mkdir -p "$root"/{bin,usr/bin,etc,proc,sys,dev}
  mkdir -m 1777 "$root/tmp"
  if [ "$arch" = "$own_arch" ]; then own_root "$root"; else foreign_root "$root"; fi
  printf 'hosts: files dns\n' >"$root/etc/nsswitch.conf"
  printf 'root:x:0:0::/:/bin/sh\nnonroot:x:65532:65532::/tmp:/bin/sh\n' >"$root/etc/passwd"
  printf 'root:x:0:\nnonroot:x:65532:\n' >"$root/etc/group"
  container=$(buildah from --arch "$arch" scratch)
  buildah add --quiet "$container" "$root" / >/dev/null
  buildah config --arch "$arch" --env PATH=/usr/bin:/bin "$container"
  buildah commit --quiet "$container" "$base" >/dev/null
  buildah rm "$container" >/dev/null
fi

buildah bud --quiet --layers --force-rm --platform "linux/$arch" --build-arg "BASE=$base" \
  --build-arg APP=prebuilt --tag "$name" . >/dev/null
# Check that both programs and their native packages load as the image's user.
container=$(buildah from --arch "$arch" "$name")
trap 'buildah rm "$container" >/dev/null' EXIT
for program in server operator; do
  buildah run "$container" -- /app/bin/etcd-ts "$program" --help >/dev/null
done
if [ "$arch" = "$own_arch" ]; then
  said=$(buildah run --env NODE_DEBUG_NATIVE=COMPILE_CACHE "$container" -- /app/bin/etcd-ts server --help 2>&1)
  grep -q 'lmdb.* was accepted' <<<"$said" || { echo "image: its compiled code is not used" >&2; exit 1; }
fi
buildah rmi --prune >/dev/null 2>&1 || true
rm -f "$out"
buildah push --quiet "$name" "docker-archive:$out:$name"
echo "image: $name in $out ($(du -h "$out" | cut -f1))"
