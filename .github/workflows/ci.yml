name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The tests install their peers from Debian 12. Node.js 20 also exercises the launcher, which fetches Node.js 24.
      image: node:20-bookworm
      # Tests need network namespaces, mounts and loop devices, and an init process that reaps what they kill.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"
      - name: Install system tools
        run: apt-get update && apt-get install --yes --no-install-recommends iproute2 procps
      - name: Install micromamba, for Node.js 24, DuckDB and ntfy
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/fetch-conformance
      - run: .ci/run

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: node:24-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install --yes --no-install-recommends patchelf
      - run: npm ci
      - run: npm run package:deb
      - run: npm pack --pack-destination .artifacts
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: |
            .artifacts/*.deb
            .artifacts/*.tgz
          include-hidden-files: true
          if-no-files-found: error
