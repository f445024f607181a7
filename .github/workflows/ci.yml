# Runs .ci/run on GitHub Actions. test/suites.txt decides what runs, so a new step needs no change here.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: .ci/run ${{ matrix.arguments }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        # A change gets the short run. The schedule and a start by hand get the full one, in four parts.
        arguments: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name)
          && '[""]' || '["--full --part 1/4", "--full --part 2/4", "--full --part 3/4", "--full --part 4/4"]') }}
    # The suites install Debian 12's packages, and need root for namespaces, mounts and loop devices.
    # This image has Node.js, and git, without which the checkout would have no history.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size=2g
      volumes:
        - /var/tmp # systemd-nspawn writes its overlays here, which Docker's own overlay does not allow
    env:
      KEEP_GOING: "1"
    steps:
      # The previous release is built from the history, and make lint compares with an earlier one.
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory '*'
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - name: Put Go on the root file system, which the tests of the manual copy
        run: cp -aL "$(go env GOROOT)" /usr/local/go && echo /usr/local/go/bin >>"$GITHUB_PATH"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
          post-cleanup: none
      - uses: dtolnay/rust-toolchain@master
        with:
          toolchain: "1.100"
      - name: Install Python, GCC, Java, Maven and CMake
        run: .ci/toolchains
      - run: .ci/run ${{ matrix.arguments }}
