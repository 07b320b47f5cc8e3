#!/usr/bin/env bash
# The steps of .github/workflows/release.yml. Only the last sends anything.
#
#   tools/release.sh check TAG OWNER/NAME   refuses a tag or a repository that the sources do not name
#   tools/release.sh image FOLDER           this processor's image, tested, and its bill (needs root)
#   tools/release.sh pack FOLDER            the chart, the npm package and its bill (needs helm)
#   tools/release.sh publish FOLDER         sends those files; buildah, helm and npm must be logged in
set -euo pipefail
step=${1:-}
case $step:$# in
  check:3) ;;
  image:2 | pack:2 | publish:2) mkdir -p "$2" && folder=$(cd "$2" && pwd) ;;
  *) sed -n 's/^#   /usage: /p' "$0" >&2 && exit 2 ;;
esac
cd "$(dirname "$0")/.."

chart=charts/etcd-operator
version=$(node -p 'require("./package.json").version')
# The image goes where the chart looks for it.
repository=$(sed -n 's/^  repository: //p' $chart/values.yaml)
image=$repository:v$version

refuse() {
  echo "release: $1" >&2
  exit 1
}

check() { # TAG OWNER/NAME
  [ "$1" = "v$version" ] || refuse "the tag is $1, but package.json's version is $version"
  grep -qxF "appVersion: v$version" $chart/Chart.yaml || refuse 'the chart is stale: run npm run gen'
  grep -qxF "## $version" CHANGELOG.md || refuse "CHANGELOG.md has no heading \"## $version\""
  [ "ghcr.io/${2,,}" = "$repository" ] ||
    refuse "$2 cannot publish $repository: change image.repository in $chart/values.yaml"
}

image() {
  local arch container
  arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
  ARCH=$arch tools/image.sh "$image-$arch" "$folder/image-$arch.tar"
  IMAGE=$image-$arch node_modules/.bin/node --test test/integration/image/image.test.ts
  container=$(buildah from --pull-never "$image-$arch")
  node_modules/.bin/node tools/bill-of-materials.ts "$(buildah mount "$container")" \
    >"$folder/image-$arch.cdx.json"
  buildah rm "$container" >/dev/null
}

pack() {
  helm package $chart --destination "$folder"
  # Files of an earlier build would be packed, too.
  rm -rf dist
  npm pack --silent --pack-destination "$folder"
  cp dist/bom.cdx.json "$folder/package.cdx.json"
}

publish() {
  local file list channel=latest
  for file in image-{amd64,arm64}.{tar,cdx.json} package.cdx.json etcd-{operator,ts}-"$version".tgz; do
    [ -s "$folder/$file" ] || refuse "$folder/$file is missing"
  done
  list=$(buildah manifest create "localhost/etcd-ts-release:$$")
  for file in "$folder"/image-{amd64,arm64}.tar; do
    buildah manifest add "$list" "docker-archive:$file"
  done
  buildah manifest push --all --rm --format v2s2 "$list" "docker://$image"
  helm push "$folder/etcd-operator-$version.tgz" "oci://${repository%/*}/charts"
  # npm comes last, because it never takes a version twice.
  case $version in *-*) channel=next ;; esac
  npm publish --tag $channel "$folder/etcd-ts-$version.tgz"
}

"$step" "${@:2}"
