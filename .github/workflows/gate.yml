# Runs the gate for each change. The checks themselves are in .ci/run.
# This workflow is linted with actionlint, but has not run on GitHub yet.
name: gate

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run installs packages of Debian 12, and needs root and privileges for network namespaces.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # .ci/run installs Helm with it, and the tools of .ci/versions.txt that are too old in Debian 12.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run
