# Runs one test command, by default on Debian 12, whose formatter and linter are the binding ones.
name: suites
on:
  workflow_call:
    inputs:
      name: {type: string, required: true, description: Names the job's cache and logs.}
      command: {type: string, required: true}
      runner: {type: string, required: true}
      image: {type: string, default: "debian:12"}
      minutes: {type: number, required: true}
permissions:
  contents: read

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: ${{ inputs.image }}
      options: --init --privileged --shm-size 1g  # Tests make namespaces and loop devices.
    env:
      CCACHE_MAXSIZE: 1G
      CCACHE_COMPILERCHECK: content
    steps:
      # Without git, the checkout would have no history. A cache is found only with the compressor that saved it.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git zstd
      - name: Allow user namespaces, which Ubuntu's kernel restricts
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
          runuser -u nobody -- unshare --user --map-root-user --net --mount true
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # clang-tidy takes the newest changes first, and a long run builds old releases.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - id: cache
        uses: actions/cache/restore@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/fastpath/lint
          key: ${{ runner.arch }}-${{ inputs.image }}-${{ inputs.name }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: |
            ${{ runner.arch }}-${{ inputs.image }}-${{ inputs.name }}-
            ${{ runner.arch }}-${{ inputs.image }}-
      - run: ${{ inputs.command }}
      - if: ${{ !cancelled() && steps.cache.outcome == 'success' }}  # Also after a failed test.
        uses: actions/cache/save@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/fastpath/lint
          key: ${{ steps.cache.outputs.cache-primary-key }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ inputs.name }}-${{ runner.arch }}-${{ github.run_attempt }}  # A name can be used only once.
          path: |
            .build/*.log
            .build/*/*results
            .build/*/reports
            .build/fuzz/findings
            .build/fuzz/log
          include-hidden-files: true
          retention-days: 14
