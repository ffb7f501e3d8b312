# Runs the lint and all suites.
name: tests
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    uses: ./.github/workflows/suites.yml
    with:
      name: tests
      command: .ci/run
      runner: ${{ matrix.runner }}
      minutes: 90
