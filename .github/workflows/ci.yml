# Runs .ci/run for each pull request.
name: ci
on:
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-latest
    # The steps install Debian's packages, as root.
    container:
      image: buildpack-deps:bookworm
      # Tests kill processes, and an init process reaps their children. Docker's default filter of system calls refuses some that
      # simulated processes need.
      options: --init --cap-add SYS_PTRACE --security-opt seccomp=unconfined --security-opt apparmor=unconfined
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/run
