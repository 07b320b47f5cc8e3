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

  # These commands take more rounds than the long tier has time for.
  longer:
    name: ${{ matrix.command }} on ${{ matrix.machine }}
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
        command:
          - ROUNDS=10 .ci/run --long rounds
          - CRASH_KILLS=200 .ci/run --long crash
          - FAULT_ROUNDS=20 .ci/run --long faults memory-limit
          - POWER_LOSS_CUTS=100 ROUNDS=3 FAULT_ROUNDS=5 .ci/run --long power-loss
          - make differential
          - make failover
          - make soak
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: sudo --preserve-env env "PATH=$PATH" SUITE_MINUTES=170 ${{ matrix.command }}
