name: check
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  suites:
    uses: ./.github/workflows/suites.yml
