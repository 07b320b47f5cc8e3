#!/usr/bin/env bash
# The steps of .github/workflows/release.yml. Only `publish` and `announce` send anything, and
# both can be run again after a failure halfway.
#
#   tools/release.sh check TAG OWNER/NAME   refuses a tag or a repository that the sources do not name
#   tools/release.sh verdict TAG            refuses a tag that lacks a part of the release check
#   tools/release.sh image FOLDER           this processor's image, tested, and its bill (needs root)
#   tools/release.sh pack FOLDER            the chart, the npm package and its bill (needs helm)
#   tools/release.sh publish FOLDER         sends those files; buildah, helm and npm must be logged in
#   tools/release.sh announce FOLDER        the release on GitHub, once anyone can pull image and chart
set -euo pipefail
step=${1:-}
case $step:$# in
  check:3 | verdict:2) ;;
  image:2 | pack:2 | publish:2 | announce:2) mkdir -p "$2" && folder=$(cd "$2" && pwd) ;;
  *) sed -n 's/^#   /usage: /p' "$0" >&2 && exit 2 ;;
esac
cd "$(dirname "$0")/.."

chart=charts/etcd-operator
version=$(node -p 'require("./package.json").version')
# The image goes where the chart looks for it.
repository=$(sed -n 's/^  repository: //p' $chart/values.yaml)
image=$repository:v$version
charts=oci://${repository%/*}/charts
case $version in
  *-*) channel=next is_prerelease=true ;;
  *) channel=latest is_prerelease=false ;;
esac

refuse() {
  echo "release: $1" >&2
  exit 1
}

# `make test` runs this script on macOS too, which has bash 3.2 and may lack sha1sum.
sha1_of() {
  "$(command -v sha1sum || echo shasum)" "$1" | cut -d ' ' -f 1
}

check() { # TAG OWNER/NAME
  [ "$1" = "v$version" ] || refuse "the tag is $1, but package.json's version is $version"
  grep -qxF "appVersion: v$version" $chart/Chart.yaml || refuse 'the chart is stale: run npm run gen'
  grep -qxF "## $version" CHANGELOG.md || refuse "CHANGELOG.md has no heading \"## $version\""
  [ "ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$2")" = "$repository" ] ||
    refuse "$2 cannot publish $repository: change image.repository in $chart/values.yaml"
  # npm compares this address with the workflow's repository, capitals included.
  local url=git+https://github.com/$2.git
  [ "$(node -p 'require("./package.json").repository?.url')" = "$url" ] ||
    refuse "npm would refuse the package: set repository.url in package.json to $url"
}

# Hosted runners cannot run every part of the release check, so the tag's message lists the passes.
verdict() { # TAG
  local commit message parts part passed
  commit=$(git rev-parse --quiet --verify "refs/tags/$1^{commit}") || refuse "there is no tag $1"
  message=$(git for-each-ref --format='%(contents)' "refs/tags/$1")
  parts=$(.ci/run --release --list | grep -v '^ ')
  for part in $parts; do
    passed=$(sed -n "s/^$part passed at \([0-9a-f]\{7,40\}\) .*/\1/p" <<<"$message" | tail -n 1)
    [ -n "$passed" ] ||
      refuse "$1 lists no pass of $part: add the last line of make release-check PART=$part to its message"
    git merge-base --is-ancestor "$passed" "$commit" 2>/dev/null ||
      refuse "$part passed at $passed, which is not in the history of $1"
    # Every change concerns this part. For the others, the maintainer judges.
    [ "$part" != quick ] || [[ $commit = "$passed"* ]] || refuse "quick must pass at the commit of $1"
  done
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
  local file list package=$folder/etcd-ts-$version.tgz published
  for file in image-{amd64,arm64}.{tar,cdx.json} package.cdx.json etcd-{operator,ts}-"$version".tgz; do
    [ -s "$folder/$file" ] || refuse "$folder/$file is missing"
  done
  # If npm cannot be asked, `npm publish` still refuses a version that it has.
  published=$(npm view "etcd-ts@$version" dist.shasum 2>/dev/null) || published=
  [ -z "$published" ] || [ "$published" = "$(sha1_of "$package")" ] ||
    refuse "npm has another package as etcd-ts@$version: raise the version"
  list=$(buildah manifest create "localhost/etcd-ts-release:$$")
  for file in "$folder"/image-{amd64,arm64}.tar; do
    buildah manifest add "$list" "docker-archive:$file"
  done
  buildah manifest push --all --rm --format v2s2 "$list" "docker://$image"
  helm push "$folder/etcd-operator-$version.tgz" "$charts"
  # npm comes last, because it never takes a version twice.
  if [ -n "$published" ]; then
    echo "release: npm already has this package as etcd-ts@$version"
  else
    npm publish --tag $channel "$package"
  fi
}

# Its job has no login to the registry, so it pulls as a user would.
announce() {
  local tag=v$version remedy="make the package public in its settings on GitHub, and run this job again"
  buildah pull --quiet --policy always "docker://$image" || refuse "$image cannot be pulled: $remedy"
  helm show chart "$charts/etcd-operator" --version "$version" ||
    refuse "$charts/etcd-operator cannot be pulled: $remedy"
  # The release stays a draft until it has all its files.
  case $(gh release view "$tag" --json isDraft --jq .isDraft 2>/dev/null) in
    false) echo "release: GitHub already has $tag" && return ;;
    true) ;;
    *) gh release create "$tag" --draft --verify-tag --prerelease=$is_prerelease --notes 'See CHANGELOG.md.' ;;
  esac
  gh release upload "$tag" --clobber "$folder"/*.tgz "$folder"/*.cdx.json
  gh release edit "$tag" --draft=false
}

"$step" "${@:2}"
