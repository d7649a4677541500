name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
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
      # The tests install their peers from Debian 12.
      image: node:26-bookworm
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
      - name: Install micromamba, for DuckDB and ntfy
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/fetch-conformance
      - run: .ci/run

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm ci
      - run: npm run package:deb
      - run: npm pack --pack-destination .artifacts
      - name: Add the SBOM and the checksums
        working-directory: .artifacts
        run: |
          cp ../dist/sbom.cdx.json .
          sha256sum -- *_amd64.deb *_arm64.deb *.tgz sbom.cdx.json >SHA256SUMS
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: .artifacts
          include-hidden-files: true
          if-no-files-found: error

  # Only this job may write to the repository, so it runs no npm package.
  release:
    if: github.ref_type == 'tag'
    needs: [test, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag is the package's version
        run: |
          version=$(jq -r .version package.json)
          [ "$TAG" = "v$version" ] || { echo "The tag is $TAG, but package.json has $version."; exit 1; }
          case "$version" in *-*) echo "Prereleases are not published."; exit 1 ;; esac
      - name: Take the notes from the changelog, with links to this tag's manual
        run: |
          awk -v heading="## ${TAG#v}" '/^## / { inside = $0 == heading; next } inside' CHANGELOG.md |
            sed -E "s,\]\(([^):]+)\),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$TAG/\1),g" >notes.md
          grep -q . notes.md || { echo "CHANGELOG.md has no section for ${TAG#v}."; exit 1; }
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: packages
      - name: Publish the release
        run: gh release create "$TAG" packages/* --verify-tag --title "Lattice ${TAG#v}" --notes-file notes.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
