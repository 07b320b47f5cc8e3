#!/bin/sh
# Lays out what the image adds to its base: the bundle, the few packages that stay outside it, and the
# names of etcd's programs. No sources, no tools.
#
#   tools/image-app.sh amd64|arm64 FOLDER
set -eu
umask 022
cd "$(dirname "$0")/.."
arch=${1:?amd64 or arm64} folder=$2
[ "$arch" = amd64 ] && cpu=x64 || cpu=$arch

rm -rf "$folder"
mkdir -p "$folder/app" "$folder/links" "$folder/data"
cp -r bin LICENSE package.json package-lock.json "$folder/app/"
node tools/bundle.ts "$folder/app/dist"
# The image does not need type declarations.
rm "$folder/app/dist/embedded.d.ts" "$folder/app/dist/embedded.d.cts"
(
  cd "$folder/app"
  npm ci --omit=dev --ignore-scripts --no-audit --no-fund --os=linux --cpu="$cpu" --libc=glibc >&2
  rm package-lock.json node_modules/.package-lock.json
  # Remove build files, and binaries for other C libraries and Node.js versions.
  cd node_modules
  rm -rf lmdb/src lmdb/dependencies lmdb/dict node-addon-api
  find . -name '*.map' -o -name '*.d.ts' -o -name '*.d.cts' -o -name '*.musl.node' -o -name '*.abi*.node' |
    while read -r file; do rm "$file"; done
)
# The image is read-only, so it brings the compiled code of the server and of ctl. Node.js keeps it by
# its version and the processor's features, and compiles as usual where they differ.
if [ "$cpu" = "$(node -p process.arch)" ]; then
  NODE_COMPILE_CACHE_PORTABLE=1 "$folder/app/bin/etcd-ts" server --help >/dev/null
  # No member listens there. The attempt runs most of what a call runs.
  NODE_COMPILE_CACHE_PORTABLE=1 "$folder/app/bin/etcd-ts" ctl get key --command-timeout=100ms \
    --endpoints "unix://$folder/none" 2>/dev/null || true
fi
chmod -R u=rwX,go=rX "$folder"
for name in etcd etcdctl; do
  ln -s etcd-ts "$folder/app/bin/$name"
  ln -s /app/bin/etcd-ts "$folder/links/$name"
done
printf '#!/bin/sh\nexec /app/bin/etcd-ts etcdutl "$@"\n' >"$folder/app/bin/etcdutl"
chmod 755 "$folder/app/bin/etcdutl"
ln -s /app/bin/etcdutl "$folder/links/etcdutl"
