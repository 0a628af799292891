name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - run: make check-tag
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      # In a user namespace, even root cannot enter the runner's private home, which holds the checkout.
      - run: chmod o+x "$HOME"
      # Root may create user namespaces, which Ubuntu 24.04 denies to other users.
      - run: sudo --preserve-env env "PATH=$PATH" make image try-dist
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist/

  # A job of its own, so that no dependency runs with a token that can write.
  release:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist/
      - run: make release
        env:
          GH_TOKEN: ${{ github.token }}
