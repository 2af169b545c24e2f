# Runs what takes too long for every change, or can fail without one: with new seeds, and with the latest SDKs of other products.
name: Nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-race
          - clients
          - kafka duckdb sdk-js test-soak SOAK_PARTS='random scenarios' SOAKTIME=1800
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # scenarios upgrade from an earlier commit
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - run: sudo -E env "PATH=$PATH" "HOME=$HOME" make ${{ matrix.target }}
      - name: Seeds that failed
        if: failure()
        run: git diff .ci/seeds
