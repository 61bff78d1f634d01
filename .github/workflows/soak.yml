name: Soak

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    # The power-loss test is randomized, and needs root to mount a file system. So does the matrix of clients, to drop packets.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: .ci/etcd/go.mod
          cache: false
      - uses: astral-sh/setup-uv@v7
      - run: uv python install "$(cat bench/clients/python/.python-version)" && uv python dir --bin >> "$GITHUB_PATH"
      - uses: actions-rust-lang/setup-rust-toolchain@v1
        with:
          toolchain: '1.100'
          cache: false
      - run: apt-get update && apt-get install -y --no-install-recommends maven
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The matrix of clients needs the etcd that .ci/env builds.
      - run: source .ci/env && npm run soak
        shell: bash
