name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  lint:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/e2e/go/kubernetes/go.mod
          cache: false
      - run: make lint lint-workflows

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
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
      - run: sudo --preserve-env env "PATH=$PATH" make test test-slow

  e2e-smoke:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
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
      # With micromamba, Kubernetes is installed instead of built.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # In a user namespace, even root cannot enter the runner's private home, which holds the checkout.
      - run: chmod o+x "$HOME"
      # The nodes need root for their namespaces, cgroups and network bridge.
      - run: sudo --preserve-env env "PATH=$PATH" make e2e-smoke

  # This is the test of a new base image from Dependabot.
  packages:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      # In a user namespace, even root cannot enter the runner's private home, which holds the checkout.
      - run: chmod o+x "$HOME"
      - run: sudo --preserve-env env "PATH=$PATH" make image try-dist
