name: Audit

on:
  schedule:
    - cron: "17 5 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml]
  workflow_dispatch:

permissions: {}

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: curl -fsSL --retry 3 -o "$RUNNER_TEMP/advisories.tar.gz" https://github.com/rustsec/advisory-db/archive/refs/heads/main.tar.gz
      # Runs cargo-deny and cargo-audit.
      - run: cargo xtask release --check --only dependencies --advisories "$RUNNER_TEMP/advisories.tar.gz"
