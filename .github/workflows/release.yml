# Attaches the files of a release to a draft on GitHub, which a maintainer then publishes. See RELEASING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      # The soak has run on the machine where the version was set.
      - run: npm run release -- "${GITHUB_REF_NAME#v}" --skip-soak
      - name: Check that the tagged commit had this version
        run: git diff --exit-code
      # A version with a hyphen, such as 1.0.0-rc.1, is a prerelease.
      - run: |
          case "$GITHUB_REF_NAME" in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release create "$GITHUB_REF_NAME" --draft --prerelease="$prerelease" --verify-tag --title "DistroKV ${GITHUB_REF_NAME#v}" --notes 'See CHANGELOG.md.' "release/${GITHUB_REF_NAME#v}"/*
        env:
          GH_TOKEN: ${{ github.token }}
