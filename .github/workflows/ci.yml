name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [unit, browser, e2e, compat, race] # PARTS in the Makefile
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # make installs Debian's packages. Ubuntu has Chromium only as a snap.
      image: buildpack-deps:bookworm
      # The full-disk tests mount in a user namespace, which Docker and Ubuntu's AppArmor deny
      # without --privileged. --init reaps the processes that tests kill.
      options: --privileged --init --shm-size=2g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # earlier releases are built from the history
          persist-credentials: false
      - uses: ./.github/actions/setup
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@v6
        with:
          path: |
            ~/go/pkg/mod
            ~/.cache/go-build
            ~/.cache/staticcheck
            ~/.cache/statuswire
            ~/.npm
          key: ci-${{ matrix.part }}-${{ steps.go.outputs.version }}-${{ hashFiles('go.sum', '*/package-lock.json', '*/*/package-lock.json', 'test/compat/releases_test.go') }}
      - run: .ci/run ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.part }}
          path: bin/logs
