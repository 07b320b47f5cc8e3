#!/bin/sh
# Lays out the image's base: package.json's Node.js, and from Debian a C library, two shells and the
# small utilities. The Dockerfile and tools/image.sh both run this. It takes no file from the machine
# and runs no program of the target, so it needs no emulation. Needs apt, Debian's keys and npm.
#
#   tools/image-base.sh amd64|arm64 FOLDER
set -eu
umask 022
arch=${1:?amd64 or arm64}
mkdir -p "$2"
root=$(cd "$2" && pwd)
cd "$(dirname "$0")/.."
[ "$arch" = amd64 ] && cpu=x64 || cpu=$arch
node_version=$(node -p 'require("./package.json").devDependencies.node')

suite=bookworm
# `kubectl cp` needs tar.
programs='base-files bash coreutils dash diffutils findutils grep gzip hostname mawk ncurses-base sed tar'
# gcc-12-base has the licence of the compiler's libraries.
libraries='gcc-12-base libacl1 libatomic1 libattr1 libc6 libgcc-s1 libgmp10 libpcre2-8-0 libselinux1
  libstdc++6 libtinfo6'

keys=/usr/share/keyrings/debian-archive-keyring.gpg
if ! command -v apt-get >/dev/null || [ ! -r "$keys" ]; then
  echo 'image: needs apt and the package debian-archive-keyring; elsewhere, build the Dockerfile' >&2
  exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/cache/archives/partial" "$work/none"
cat >"$work/sources.list" <<END
deb [signed-by=$keys] http://deb.debian.org/debian $suite main
deb [signed-by=$keys] http://deb.debian.org/debian-security $suite-security main
END
debian() {
  apt-get -qq -o "APT::Architecture=$arch" -o "APT::Architectures=$arch" -o Acquire::Languages=none \
    -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/none" \
    -o "Dir::State::lists=$work/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$work/cache" \
    -o APT::Sandbox::User=root -o APT::Update::Error-Mode=any "$@" >&2
}
npm pack --silent --pack-destination "$work" "node-linux-$cpu@$node_version" >/dev/null
cd "$work"
debian update
# shellcheck disable=SC2086 # Lists of words.
debian download $programs $libraries

for folder in bin sbin lib lib64; do
  mkdir -p "$root/usr/$folder"
  ln -s "usr/$folder" "$root/$folder"
done
# Vulnerability scanners and tools/bill-of-materials.ts read the packages' names from status.d.
mkdir -p "$root/var/lib/dpkg/status.d"
for file in ./*.deb; do
  dpkg-deb --fsys-tarfile "$file" >files.tar
  tar -xpf files.tar --no-same-owner --keep-directory-symlink -C "$root"
  dpkg-deb --field "$file" >"$root/var/lib/dpkg/status.d/$(dpkg-deb --field "$file" Package)"
done
tar -xzf ./*.tgz package/bin/node package/LICENSE

cd "$root"
rm -rf usr/share/info usr/share/lintian usr/share/locale usr/share/man usr/lib/*/gconv
find usr/share/doc -type f ! -name copyright -delete
find usr/share/doc -xtype l -delete
ln -s mawk usr/bin/awk
printf 'hosts: files dns\n' >etc/nsswitch.conf
for user in root:x:0:0 node:x:1000:1000 nonroot:x:65532:65532 nobody:x:65534:65534; do
  echo "$user::/tmp:/bin/sh" >>etc/passwd
  echo "${user%:*}:" >>etc/group
done

# Node.js has its certificate authorities built in.
install -D -m 644 "$work/package/LICENSE" usr/local/share/doc/node/LICENSE
echo "$node_version" >usr/local/share/doc/node/version
install -D "$work/package/bin/node" usr/local/bin/node
# The symbol tables follow the last segment that is loaded. Cutting them off does what `strip` does,
# with the same result on every machine and for either processor.
node -e '
  const fs = require("node:fs");
  const elf = fs.readFileSync(process.argv[1]);
  const word = (at) => Number(elf.readBigUInt64LE(at));
  const ends = Array.from({ length: elf.readUInt16LE(56) }, (_, index) => {
    const segment = word(32) + index * elf.readUInt16LE(54);
    return word(segment + 8) + word(segment + 32);
  });
  elf.fill(0, 40, 48).fill(0, 60, 64); // The header names no sections any more.
  fs.writeFileSync(process.argv[1], elf.subarray(0, Math.max(...ends)));
' usr/local/bin/node
