# This workflow was checked with actionlint, but has never run on GitHub.
# CI repeats fixed seeds, so that a change is not blamed for an old fault. This run draws new ones.
name: Nightly

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run, to repeat it (default is a new one)
        type: string

permissions:
  contents: read

concurrency:
  group: nightly

jobs:
  search:
    name: ${{ matrix.job }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        job: [chaos, fuzz, model, properties, race]
    # The chaos test needs root on Debian, and creates namespaces and loop devices.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
      volumes: ["/dev:/dev"]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # The jobs compile different things, so each has its own cache.
      # The build cache also has the inputs that fuzzing has found, so each night continues the
      # last.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/keysteward/tools
            ~/.cache/go-build
            ~/go/pkg/mod
          key: nightly-${{ matrix.job }}-${{ github.run_id }}
          restore-keys: nightly-${{ matrix.job }}-
      - name: Own the files, which tests write from a user namespace
        run: chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      - run: .ci/nightly ${{ matrix.job }}
        env:
          SEED: ${{ inputs.seed }}
      - name: Keep the logs and the failing inputs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.job }}
          path: |
            /tmp/keysteward-chaos-*
            **/testdata/fuzz
            **/testdata/rapid
