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

  # These targets take more rounds than the long tier has time for.
  longer:
    name: make ${{ matrix.target }} on ${{ matrix.machine }}
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
        target: [rounds, crash, faults, power-loss, differential, failover, soak]
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: sudo --preserve-env env "PATH=$PATH" SUITE_MINUTES=170 make ${{ matrix.target }}
