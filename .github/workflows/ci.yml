# Installs the tools, and calls the steps of `.ci/run`. CONTRIBUTING.md describes them.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  linux:
    strategy:
      fail-fast: false
      # Together, these are the steps of `.ci/run`. A test of the package `repository` checks that.
      matrix:
        steps:
          - format lints features deny macos windows docs packages
          - tests aws_lc libraries
          - proxies end_to_end http2 go
          - examples
          - others
          - simulation starter
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      # The minimum version. It is pinned, because warnings are errors, and each release of clippy has new ones.
      - run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile default --target aarch64-apple-darwin,x86_64-pc-windows-msvc
          rustup default "$version"
      # The step `proxies` installs these only as root in a container.
      - if: contains(matrix.steps, 'end_to_end') || contains(matrix.steps, 'others')
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends nginx haproxy prometheus
      - if: contains(matrix.steps, 'go')
        uses: actions/setup-go@v7
        with:
          go-version-file: examples/go/go.mod
          cache-dependency-path: examples/go/go.sum
      - if: contains(matrix.steps, 'deny')
        uses: taiki-e/install-action@cargo-deny
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ strategy.job-index }}
      - run: .ci/run --no-skips ${{ matrix.steps }}

  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: |
          rustup toolchain install stable --profile minimal --no-self-update
          rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: .ci/run systems

  # These do not block a pull request. `packaged_tests` repeats tests, and the others can start to fail without a change to the code.
  weekly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: |
          rustup toolchain install stable --profile minimal
          rustup default stable
      - uses: taiki-e/install-action@cargo-deny
      - run: .ci/run advisories
      - if: ${{ !cancelled() }}
        run: .ci/run updated
      - if: ${{ !cancelled() }}
        run: .ci/run lowest
      - if: ${{ !cancelled() }}
        run: .ci/run packaged_tests
