name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

env:
  # The weekly run, and one that is started by hand.
  FULL: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # The tests install packages of Debian 12, mount file systems and create namespaces.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
      # Tests put the upper folders of overlays there, which cannot be on the container's own one.
      volumes:
        - /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          # --full builds released versions from the history.
          fetch-depth: 0
      # The checkout belongs to another user than the one of the container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: env.FULL == 'false'
        run: .ci/run
      - if: env.FULL == 'true'
        run: .ci/run --full
      - if: env.FULL == 'true'
        run: cargo install --locked cargo-deny && cargo deny check advisories
