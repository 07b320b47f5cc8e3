name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    uses: ./.github/workflows/suites.yml
    with:
      tier: --long
