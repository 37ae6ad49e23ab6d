# Runs the parts of tests/run on hosted machines. All test logic is in tests/run, so that `tests/run --only PART`
# reproduces a failure. The two quick parts come first, and the others start only if those pass.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  # A push replaces the run of its pull request. On main, every commit gets its result.
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  checks:
    strategy:
      fail-fast: false
      matrix:
        part: [lint, docs]
    uses: ./.github/workflows/part.yml
    with:
      part: ${{ matrix.part }}

  tests:
    needs: checks
    strategy:
      fail-fast: false
      matrix:
        part:
          - tidy
          - unit
          - asan
          - tsan
          - models
          - simulation
          - cluster
          - upgrade
          - lifetime
          - conformance
          - differential
          - contract
          - console
          - attack
          - backup
          - fuzz
          - power-cut
    uses: ./.github/workflows/part.yml
    with:
      part: ${{ matrix.part }}
