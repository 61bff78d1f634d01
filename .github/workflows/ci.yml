name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    # .ci/run installs Debian packages, and some tests mount file systems. Both need root.
    container:
      image: node:26-bookworm
      options: --privileged --init
    # Above the limits that .ci/run sets itself, which report what has hung.
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build the released commits.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version-file: .ci/etcd/go.mod
          cache: false
      - uses: astral-sh/setup-uv@v10.3.2
      - run: uv python install "$(cat bench/clients/python/.python-version)" && uv python dir --bin >> "$GITHUB_PATH"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v6
        with:
          path: ~/.cache/distrokv-ci
          key: programs-${{ hashFiles('.ci/install', '.ci/etcd*/go.mod') }}
      - run: .ci/run
        env:
          # The runner has no copy of the third-party vectors, so their two tests are reported as skipped (.ci/README.md).
          DISTROKV_TEST_VECTORS: none
