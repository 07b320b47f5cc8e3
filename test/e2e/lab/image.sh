#!/bin/bash
# image.sh NAME FOLDER: makes localhost/NAME from this machine's Node.js, busybox and the folder at
# /app, and imports it into every node.
# image.sh --pause: the same for the pods' sandbox image.
# image.sh --load ARCHIVE: imports an image archive that was made elsewhere.
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$HERE/machine.sh"
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT

load() { # archive: into every node that runs; the others find it at their next start
  local name kept=$STATE/images/$(date +%s%N).tar
  cp "$1" "$kept.part"; mv "$kept.part" "$kept"
  select_node lab; load_images || { rm "$kept"; exit 1; }   # a bad one would keep nodes from starting
  for name in $(workers); do select_node "$name"; ! node_runs || load_images; done
}
if [ "${1:-}" = --load ]; then load "$2"; echo "imported $2"; exit; fi

# Labs share the cached layers, so one that starts beside this one must never find half of a file.
layer() { # folder, tar
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -C "$1" -cf "$2.$$" .
  mv "$2.$$" "$2"
}
import() { # image name, entry point as JSON, layer tars...
  local name=$1 entry=$2 dir=$work/archive; shift 2
  rm -rf "$dir"; mkdir "$dir"
  local files=() ids=() tar
  for tar in "$@"; do
    cp "$tar" "$dir/"
    files+=("\"$(basename "$tar")\""); ids+=("\"sha256:$(sha256sum "$tar" | cut -d' ' -f1)\"")
  done
  local IFS=, arch
  arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
  echo "{\"architecture\":\"$arch\",\"os\":\"linux\",\"config\":{\"Env\":[\"PATH=/bin:/usr/bin\"],\"WorkingDir\":\"/app\",\"Entrypoint\":$entry},\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[${ids[*]}]}}" >"$dir/config.json"
  echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"$name\"],\"Layers\":[${files[*]}]}]" >"$dir/manifest.json"
  tar -C "$dir" -cf "$work/image.tar" .
  unset IFS
  load "$work/image.tar"
  echo "imported $name"
}

# The sandbox image: a process that only waits and reaps.
if [ ! -e "$CACHE/pause.tar" ]; then
  mkdir -p "$work/pause/app"
  gcc -static -Os -s -x c -o "$work/pause/pause" - <<'END'
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
static void leave(int s) { _exit(0); }
static void reap(int s) { while (waitpid(-1, 0, WNOHANG) > 0); }
int main(void) { signal(SIGTERM, leave); signal(SIGINT, leave); signal(SIGCHLD, reap); for (;;) pause(); }
END
  layer "$work/pause" "$CACHE/pause.tar"
fi
if [ "${1:-}" = --pause ]; then import localhost/pause:1 '["/pause"]' "$CACHE/pause.tar"; exit; fi

# The base: node with its libraries, and busybox for a shell.
if [ ! -e "$CACHE/node.tar" ]; then
  root=$work/node; node=$(readlink -f "$(command -v node)")
  mkdir -p "$root"/{bin,usr/bin,etc,proc,sys,dev,app} ; mkdir -m 1777 "$root/tmp"
  cp "$node" "$root/usr/bin/node"
  ldd "$node" | grep -o '/[^ )]*' | while read -r lib; do cp -L --parents "$lib" "$root"; done
  cp "$(command -v busybox)" "$root/bin/busybox"
  "$root/bin/busybox" --list | while read -r name; do [ "$name" = busybox ] || ln -s busybox "$root/bin/$name"; done
  printf 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/tmp:/bin/sh\n' >"$root/etc/passwd"
  printf 'root:x:0:\nnode:x:1000:\n' >"$root/etc/group"
  layer "$root" "$CACHE/node.tar"
fi
mkdir "$work/top"; cp -r "$2" "$work/top/app"
layer "$work/top" "$work/app.tar"
import "localhost/$1" '["/usr/bin/node"]' "$CACHE/node.tar" "$work/app.tar"
