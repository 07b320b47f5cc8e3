# Each job ends with the line that the release's tag needs (GOVERNANCE.md).
name: release-check
on:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  parts:
    uses: ./.github/workflows/suites.yml
    with:
      tier: --release
