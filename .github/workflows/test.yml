name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Debian ${{ matrix.debian }}
    strategy:
      fail-fast: false
      matrix:
        # The nightly rotation has one record, so it runs once. Its part fresh_debian covers Debian 13.
        debian: ${{ fromJSON(github.event_name == 'schedule' && '[12]' || '[12, 13]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:${{ matrix.debian }}
      # The tests use network namespaces, io_uring and memory files, and leave orphans to reap.
      options: --privileged --init --shm-size=2g
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false

      - name: Run the repeatable tests
        if: github.event_name != 'schedule'
        run: .ci/run
        env:
          # Debian 12 has the pinned linters. Newer ones only give advice.
          LINTERS: ${{ matrix.debian == 12 && 'pinned' || 'any' }}

      # A cache entry cannot change, so each run saves a new one, and restores the latest.
      - name: Restore the rotation
        if: github.event_name == 'schedule'
        uses: actions/cache/restore@v6
        with:
          path: t/long/last_runs.txt
          key: rotation-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: rotation-

      - name: Install micromamba for the part release
        if: github.event_name == 'schedule'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none

      - name: Run the long tests that have waited longest
        id: rotate
        if: github.event_name == 'schedule'
        timeout-minutes: 280
        run: |
          git show HEAD:t/long/last_runs.txt >>t/long/last_runs.txt
          TMPDIR=$RUNNER_TEMP script/test long rotate 120

      - name: Save the rotation
        if: always() && steps.rotate.outcome != 'skipped'
        uses: actions/cache/save@v6
        with:
          path: t/long/last_runs.txt
          key: rotation-${{ github.run_id }}-${{ github.run_attempt }}

      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-debian-${{ matrix.debian }}-${{ github.run_attempt }}
          path: |
            build/test-logs
            build/*/t/**/*.log
            build/fuzz/t/fuzz/**/*crash-*
