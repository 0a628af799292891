name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-all:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # tests/scenarios/test_older_release.py runs earlier releases
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      # In a user namespace, even root cannot enter the runner's private home, which holds the checkout.
      - run: chmod o+x "$HOME"
      # Root may create user namespaces, which Ubuntu 24.04 denies to other users. In CI a skipped test fails the run.
      - run: sudo --preserve-env env "PATH=$PATH" make test-all

  e2e:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        part: [1/3, 2/3, 3/3]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/e2e/go/kubernetes/go.mod
          cache-dependency-path: tests/e2e/go/*/go.sum
      # The base of zktui's image gets its Python from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # In a user namespace, even root cannot enter the runner's private home, which holds the checkout.
      - run: chmod o+x "$HOME"
      # The nodes need root for their namespaces, cgroups and network bridge.
      - run: sudo --preserve-env env "PATH=$PATH" make e2e FULL=1 ARGS=--part=${{ matrix.part }}
