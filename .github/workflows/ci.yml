name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

jobs:
  part:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [check, simulation, sql, temporal, streams, hosts, docs, versions]
    runs-on: ubuntu-latest
    container:
      image: python:3.11-bookworm
      # Ray runs in a network namespace, which the tests make. --init reaps the killed processes.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.event_name != 'schedule'
        run: .ci/run ${{ matrix.part }}
      - if: github.event_name == 'schedule' && matrix.part != 'check'
        run: make campaign-${{ matrix.part }}
