# Runs one tier of .ci/run. Each suite or part is a job, so that one that failed can be run again alone.
name: suites
on:
  workflow_call:
    inputs:
      tier:
        description: --long for the long tier, --release for the parts of the release check
        type: string
        default: ""
permissions:
  contents: read
env:
  TIER: ${{ inputs.tier }}
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      # The names left out need the lab, and the lab needs cgroup v1, which these machines lack.
      - id: list
        shell: bash
        run: |
          suites=$(.ci/run ${TIER:+"$TIER"} --list | grep -v '^ ' | grep -vxE 'lab|apiserver|e2e-disks|e2e-outages|k8s-lab' | jq -Rnc '[inputs]')
          echo "suites=$suites" >>"$GITHUB_OUTPUT"

  suite:
    name: ${{ matrix.suite }} on ${{ matrix.machine }}
    needs: list
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    env:
      SUITE: ${{ matrix.suite }}
    steps:
      # The releases are built from the history and upgraded.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/kind
        if: startsWith(matrix.suite, 'e2e') || startsWith(matrix.suite, 'k8s') || matrix.suite == 'quick'
      # The image's base is made of Debian's packages.
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring
      # Tests mount disks, limit memory and build images. Without root they would skip, and so fail.
      - name: .ci/run, as root
        run: sudo --preserve-env env "PATH=$PATH" .ci/run ${TIER:+"$TIER"} "$SUITE"
      - name: no generated or rewritten file was forgotten
        run: sudo git add --intent-to-add . && sudo git diff --exit-code
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.suite }}-${{ matrix.machine }}
          path: |
            .cache/test
            .cache/e2e/*/diagnosis.txt
          include-hidden-files: true
