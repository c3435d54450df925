# Runs the tests, and publishes a release for a tag vVERSION. UNTRIED: actionlint accepts it, but it has never run on
# GitHub. Keep it to calls of make targets, which can be tried anywhere.
name: ci

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init # the tests create namespaces and loop devices
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for Python, Java and Node.js
      - run: make test
      - run: make test-full

  dist:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for Python, and the S3 server of test-dist
      - run: make test-dist dist-sources
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: build/dist

  publish:
    needs: dist
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: debian:12
      options: --privileged # buildah creates namespaces
    permissions:
      contents: write
      packages: write
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: build/dist
      - uses: mamba-org/setup-micromamba@v3 # for Python
      - run: make publish
        env:
          GH_TOKEN: ${{ github.token }}
