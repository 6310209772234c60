name: prepare
description: Installs what .ci/run and .ci/nightly expect of a Debian machine.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get -qq update
        apt-get -qq install -y --no-install-recommends cmake default-jdk-headless maven python-is-python3 python3-dev python3-pip python3-venv
        # CPython's own tests, for the part `linux_behaviour`.
        apt-get -qq install -y --no-install-recommends libpython3.11-testsuite
        curl --proto '=https' -sSf https://sh.rustup.rs | sh -s -- -y --default-toolchain none
        echo "$HOME/.cargo/bin" >>"$GITHUB_PATH"
    - uses: actions/setup-node@v4
      with:
        node-version: 20
    - uses: actions/setup-go@v5
      with:
        go-version: "1.26"
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
