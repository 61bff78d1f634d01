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
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version-file: .ci/etcd/go.mod
          cache: false
      - uses: astral-sh/setup-uv@v10.3.2
      - run: uv python install "$(cat bench/clients/python/.python-version)" && uv python dir --bin >> "$GITHUB_PATH"
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: '1.100'
          cache: false
      # Debian's Maven is older than 3.10.
      - run: |
          curl -fsS "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$MAVEN/apache-maven-$MAVEN-bin.tar.gz" | tar -xzC /opt
          echo "/opt/apache-maven-$MAVEN/bin" >> "$GITHUB_PATH"
        env:
          MAVEN: 3.10.3
      - uses: actions/setup-java@v6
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
