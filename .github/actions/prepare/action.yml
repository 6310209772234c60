name: prepare
description: Installs what .ci/run and .ci/nightly expect of a Debian machine.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        curl --proto '=https' -sSf https://sh.rustup.rs | sh -s -- -y --default-toolchain none
        echo "$HOME/.cargo/bin" >>"$GITHUB_PATH"
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - shell: bash
      run: |
        curl --proto '=https' -sSf https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/3.10.3/apache-maven-3.10.3-bin.tar.gz |
          tar -xz -C /opt
        echo /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
