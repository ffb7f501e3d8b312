# Runs the long tests every night, in parts side by side.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6]
    uses: ./.github/workflows/suites.yml
    with:
      name: long-${{ matrix.part }}
      command: tests/run --long --strict --part ${{ matrix.part }}/${{ strategy.job-total }}
      runner: ubuntu-24.04
      minutes: 300
