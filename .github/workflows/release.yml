name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
# The steps are in tools/release.sh; the recipe is in GOVERNANCE.md.
jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
      - run: tools/release.sh check "$GITHUB_REF_NAME" "$GITHUB_REPOSITORY"

  check:
    needs: tag
    uses: ./.github/workflows/check.yml

  # Each image is built and tested on its own processor, and that very file is published.
  image:
    needs: check
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 30
    strategy:
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - run: sudo apt-get update && sudo apt-get install -y buildah debian-archive-keyring
      - run: npm ci
      - run: sudo env "PATH=$PATH" tools/release.sh image .cache/release
      - uses: actions/upload-artifact@v4
        with:
          name: release-${{ matrix.machine }}
          path: .cache/release
          include-hidden-files: true

  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
          registry-url: https://registry.npmjs.org
      - uses: azure/setup-helm@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
          path: .cache/release
      - run: npm ci
      - run: tools/release.sh pack .cache/release
      - name: publish
        env:
          GH_TOKEN: ${{ github.token }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          npm whoami
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          tools/release.sh publish .cache/release
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.' \
            .cache/release/*.tgz .cache/release/*.cdx.json
