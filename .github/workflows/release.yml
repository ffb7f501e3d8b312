# For a tag such as v0.3.0: builds archives, Debian packages, symbols, images, drivers and the chart, and attaches them to a draft
# of a release. Nothing is public until a maintainer publishes that draft.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/tests.yml

  files:
    strategy:
      matrix:
        architecture: [amd64, arm64]
        debian: [12, 13]
    runs-on: ${{ matrix.architecture == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 90
    container: debian:${{ matrix.debian }}
    env:
      DEBIAN: ${{ matrix.debian }}
      TUNED: ${{ matrix.architecture == 'amd64' && 'yes' || '' }}  # The image takes the archive's programs.
    steps:
      # Without git, the programs would not know their commit.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: The tag names the version
        run: grep -F "project(fastpath VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - name: Packages
        run: |
          cluster/package/make ${TUNED:+--tuned} --out files
          for file in files/*.deb; do mv "$file" "${file%.deb}_debian$DEBIAN.deb"; done
      - name: The archive, with the older glibc
        if: matrix.debian == 12
        run: cluster/package/make-archive ${TUNED:+--tuned} --out files
      - uses: actions/upload-artifact@v7
        with:
          name: debian${{ matrix.debian }}-${{ matrix.architecture }}
          path: files
          if-no-files-found: error

  images:
    needs: files
    strategy:
      matrix:
        architecture: [amd64, arm64]
    runs-on: ${{ matrix.architecture == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 30
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: debian12-${{ matrix.architecture }}
          path: .build/packages
      - run: docker build -f cluster/container/Containerfile --build-context archive=.build/packages -t localhost/fastpath:dev .
      - name: The compose file's cluster serves a row of PostgreSQL
        env:
          COMPOSE_FILE: cluster/container/compose.yaml
        run: |
          docker compose up --wait
          docker compose exec -T pair fastpath-pair wait
          docker compose exec -T node1 fastpath item get products --key '{"sku":"lamp-1"}'
          docker compose down --volumes
      - name: Save the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker tag localhost/fastpath:dev "localhost/fastpath:$version"
          docker save --output "fastpath-image-$version-$ARCHITECTURE.tar" "localhost/fastpath:$version"
          gzip fastpath-image-*.tar
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: fastpath-image-*.tar.gz
          if-no-files-found: error

  drivers:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: debian:12
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: apt-get update && client/drivers/build --out files
      - uses: actions/upload-artifact@v7
        with:
          name: drivers
          path: files
          if-no-files-found: error

  chart:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: helm package cluster/chart --destination files
      - uses: actions/upload-artifact@v7
        with:
          name: chart
          path: files
          if-no-files-found: error

  draft:
    needs: [tests, files, images, drivers, chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: "{debian,image,drivers,chart}*"  # Not the logs of an attempt whose tests failed.
          merge-multiple: true
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum -- *.deb *.tar.gz *.tgz *.whl >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes ./*
