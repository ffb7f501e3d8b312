# Runs the long tests every night, in parts side by side, and the short run on the other supported systems.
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

  systems:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: debian-13, image: "debian:13"}
          - {name: ubuntu-24.04, image: "ubuntu:24.04"}
    uses: ./.github/workflows/suites.yml
    with:
      name: short-${{ matrix.name }}
      command: tests/run
      image: ${{ matrix.image }}
      runner: ubuntu-24.04
      minutes: 60
