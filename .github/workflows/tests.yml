# Runs the lint and the suites. Some slow suites take turns, but a release runs them all.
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
      command: .ci/run ${{ github.ref_type == 'tag' && '--all' || '' }}
      runner: ${{ matrix.runner }}
      minutes: 90
