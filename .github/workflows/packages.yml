# Builds the packages for a tag such as v1.2.3, and keeps them as an artifact of the run. It publishes nothing.
# This workflow is linted with actionlint, but has not run on GitHub yet.
name: packages

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # A program that is built on Debian 12 runs with its glibc and with newer ones. The container has no Docker, so no image is built.
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup component add llvm-tools
      - run: cargo xtask dist
      - name: Check that the tag is the version of the program
        run: test "$(target/muster/muster --version)" = "muster ${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v7
        with:
          name: muster-${{ github.ref_name }}
          path: |
            target/dist-packages
            target/muster/muster.debug
          if-no-files-found: error
