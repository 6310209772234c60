# Builds and tests the packages for a version tag, and attaches them to a draft release. It uploads to no registry.
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    strategy:
      fail-fast: false
      matrix:
        # A binary needs at least the glibc that it was built with, so these are older images.
        runner: [ubuntu-22.04, ubuntu-22.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - name: Compare the tag with the version in Cargo.toml
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v7
        with:
          go-version-file: packaging/examples/go/go.mod
          cache: false
      - id: dist
        run: |
          cargo xtask dist
          echo "tarball=$(echo target/dist/tribunal-[0-9]*.tar.gz)" >>"$GITHUB_OUTPUT"
      - run: .ci/packages.sh target/dist
      - uses: ./packaging/github-action
        with:
          tarball: ${{ steps.dist.outputs.tarball }}
          scenarios: scenarios/regressions
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: target/dist

  draft:
    needs: packages
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: built
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          mkdir release && cd release
          # Every runner builds the jar and the Go module. One copy is enough.
          for runner in ../built/*; do cp "$runner"/* .; done
          sha256sum -- * >../SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./* ../SHA256SUMS
