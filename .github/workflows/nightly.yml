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
          # Only this system's Patroni and PostgreSQL can keep the pair's slot.
          - {name: debian-13, image: "debian:13", command: tests/run && tests/run --long --strict hybrid_patroni}
          - {name: ubuntu-24.04, image: "ubuntu:24.04", command: tests/run}
    uses: ./.github/workflows/suites.yml
    with:
      name: short-${{ matrix.name }}
      command: ${{ matrix.command }}
      image: ${{ matrix.image }}
      runner: ubuntu-24.04
      minutes: 60
