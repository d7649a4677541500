name: Full tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part:
          [
            broker,
            gateway-1,
            gateway-2,
            store,
            dashboards,
            integration-1,
            integration-2,
            histories,
            histories-processes,
            simulation,
            docs,
            programs,
            cli,
            server,
            consensus,
            year-faulty,
            year-healthy,
            other,
          ]
    # The same setup as in ci.yml, which gives the reasons.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"
      - name: Install system tools
        run: apt-get update && apt-get install --yes --no-install-recommends iproute2 procps
      - name: Install micromamba, for DuckDB and ntfy
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/fetch-conformance
      - run: npm ci
      - run: npm run test:full -- ${{ matrix.part }}
        env:
          LATTICE_TEST_REQUIRE_PEERS: "1"
