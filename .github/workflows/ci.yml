# This workflow was checked with actionlint, but has never run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1" # Vulnerabilities are also found in code that has not changed.

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        job: [test, lint, integration, race]
    # .ci/run needs root on Debian, and creates namespaces and loop devices.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
      volumes: ["/dev:/dev"]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # The jobs compile different things, so each has its own cache.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/keysteward/tools
            ~/.cache/go-build
            ~/go/pkg/mod
          key: tools-${{ matrix.job }}-${{ hashFiles('go.mod', 'scripts/tools/**', 'cluster/test/upgrade/cluster_test.go') }}
          restore-keys: tools-${{ matrix.job }}-
      - name: Get micromamba, with which the tests install Traefik and Vault
        if: matrix.job == 'integration'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Own the files, which tests write from a user namespace
        run: chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      - run: .ci/run ${{ matrix.job }}

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make vulnerabilities
