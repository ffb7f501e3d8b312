# Runs the long tests every night, in parts side by side, the sanitizers and fuzzers, and the short run on the other supported systems.
# It also follows README as a user with sudo, compiles the image, and runs the chart on kind.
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

  sanitizers:
    strategy:
      fail-fast: false
      matrix:
        kind: [asan, tsan, fuzz]
    uses: ./.github/workflows/suites.yml
    with:
      name: ${{ matrix.kind }}
      command: tests/run --${{ matrix.kind }}
      runner: ubuntu-24.04
      minutes: 300

  systems:
    strategy:
      fail-fast: false
      matrix:
        include:
          # Only this system's Patroni and PostgreSQL can keep the pair's slot.
          - {name: debian-13, image: "debian:13", command: tests/run && tests/run --long --strict hybrid_patroni}
          - {name: tuned, image: "debian:12", command: tests/run --tuned --short && tests/run --tuned fault_kill}
          # A release is also tuned with this system's compiler and binutils.
          - {name: tuned-13, image: "debian:13", command: tests/run --tuned --short}
          - {name: ubuntu-24.04, image: "ubuntu:24.04", command: tests/run}
          - {name: ubuntu-26.04, image: "ubuntu:26.04", command: tests/run}
    uses: ./.github/workflows/suites.yml
    with:
      name: short-${{ matrix.name }}
      command: ${{ matrix.command }}
      image: ${{ matrix.image }}
      runner: ubuntu-24.04
      minutes: 60

  # The runner is a whole machine with systemd, and its user is not root.
  sudo:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Note the state of the services
        run: |
          test "$(id -u)" != 0
          cat >"$RUNNER_TEMP/services" <<'END'
          cat /usr/sbin/policy-rc.d /var/lib/fastpath-installing
          systemctl is-enabled --quiet postgresql && echo enabled
          systemctl is-active --quiet postgresql && echo active
          true
          END
          sh "$RUNNER_TEMP/services" >"$RUNNER_TEMP/before"
      - run: cluster/up --with-postgres && cluster/down --wipe
      - run: tests/run
      - name: The services are as before, and root owns no file of the checkout
        run: |
          sh "$RUNNER_TEMP/services" | diff "$RUNNER_TEMP/before" -
          test -z "$(find . -user root)"

  image:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      COMPOSE_FILE: cluster/container/compose.yaml
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build -f cluster/container/Containerfile -t localhost/fastpath:dev .
      - name: The compose file's cluster serves a row of PostgreSQL
        run: |
          docker compose up --wait
          docker compose exec -T pair fastpath-pair wait
          docker compose exec -T node1 fastpath item get products --key '{"sku":"lamp-1"}'
          docker compose down --volumes

  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # One image has the last release.
          persist-credentials: false
      - name: The images, whose programs Debian 12 must build
        run: |
          docker run --rm --privileged --volume "$PWD:$PWD" --workdir "$PWD" debian:12 sh -ec '
            apt-get update && apt-get install -y --no-install-recommends git
            git config --global --add safe.directory "$PWD"
            tests/run --kubernetes images'
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: sudo apt-get install -y --no-install-recommends python3-yaml
      - run: tests/kubernetes/with-kind logs .build/pods/images /usr/bin/python3 -B tests/kubernetes/scenarios.py logs
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-kubernetes-${{ github.run_attempt }}
          path: logs/*.log
          retention-days: 14
