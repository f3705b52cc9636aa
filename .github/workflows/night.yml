# The groups of `.ci/run full`, side by side. Each draws a new seed, and prints it first.
name: night

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    strategy:
      fail-fast: false
      matrix:
        group: [change, extended, faults, simulator, regions, fuzz, bugs, clients, packages, upgrade]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/checks
        with:
          group: ${{ matrix.group }}
