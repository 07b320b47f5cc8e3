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
    timeout-minutes: 10
    steps:
      # The parts of the release check may have passed at earlier commits.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - run: tools/release.sh check "$GITHUB_REF_NAME" "$GITHUB_REPOSITORY"
      # The checkout may replace an annotated tag with a plain one, which has no message.
      - run: git fetch --force origin "$GITHUB_REF:$GITHUB_REF"
      - run: tools/release.sh verdict "$GITHUB_REF_NAME"

  # Each image is built and tested on its own processor, and that very file is published.
  image:
    needs: tag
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

  # Packing is a job of its own, so that a second attempt to publish sends the same files.
  pack:
    needs: tag
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - uses: azure/setup-helm@v4
      - run: npm ci
      - run: tools/release.sh pack .cache/release
      - uses: actions/upload-artifact@v4
        with:
          name: release-packages
          path: .cache/release
          include-hidden-files: true

  publish:
    needs: [image, pack]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      # npm trusts this workflow's identity, so there is no token to keep.
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - uses: azure/setup-helm@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
          path: .cache/release
      - name: publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          tools/release.sh publish .cache/release

  announce:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - uses: azure/setup-helm@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
          path: .cache/release
      - run: tools/release.sh announce .cache/release
        env:
          GH_TOKEN: ${{ github.token }}
