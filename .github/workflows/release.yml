# Publishes the package on npm, and then the files of the release on GitHub. See RELEASING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  # A version with a hyphen, such as 1.0.0-rc.1, is a prerelease.
  PRERELEASE: ${{ contains(github.ref_name, '-') }}

jobs:
  # Only this job runs the repository's code and its dependencies, and it has no permission to publish.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
        with:
          version: v4.2.0
      # The soak has run on the machine where the version was set.
      - run: npm run release -- "${GITHUB_REF_NAME#v}" --skip-soak
        env:
          # npm accepts provenance only if the manifest names the repository that built the package.
          DISTROKV_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
      - name: Check that the tagged commit had this version
        run: git diff --exit-code
      - run: npm test -- repo/publishing
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release/
          if-no-files-found: error

  npm:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      # Trusted publishing needs npm 11.5.1 or later, which comes with Node 26.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          check-latest: true
          registry-url: https://registry.npmjs.org
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      # npm trusts this workflow by its file's name, so it needs no token.
      - run: |
          version="${GITHUB_REF_NAME#v}"
          if [ "$PRERELEASE" = true ]; then tag=next; else tag=latest; fi
          npm publish "./release/$version/distrokv-$version.tgz" --provenance --access public --tag "$tag"

  github:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - run: |
          version="${GITHUB_REF_NAME#v}"
          gh release create "$GITHUB_REF_NAME" --prerelease="$PRERELEASE" --verify-tag --title "DistroKV $version" --notes 'See CHANGELOG.md.' "release/$version"/*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
