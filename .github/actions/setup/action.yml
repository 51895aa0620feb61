name: Set up
description: Installs Rust, Go and micromamba on Ubuntu. The runner brings Node.js and Python, and xtask installs the rest.
runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with:
        go-version: "1.26"
        cache: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
    - name: Keep the builds within the runner's disk
      run: |
        echo CARGO_INCREMENTAL=0 >>"$GITHUB_ENV"
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      shell: bash
