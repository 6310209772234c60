# Runs every part of .ci/nightly each night. It commits nothing: the new table is in the summary and among the artifacts.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

jobs:
  parts:
    runs-on: ubuntu-latest
    # The parts install Debian's packages, as root.
    container:
      image: buildpack-deps:bookworm
      # `fidelity` mounts file systems on loop devices, which appear only in the machine's own /dev. It and `slurm_hunts`,
      # `linux_behaviour` and `simulated_programs` make namespaces. An init process reaps the children of killed processes.
      options: --init --privileged --volume /dev:/dev
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/nightly
      - if: always()
        run: cat .ci/nightly-results.md >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: nightly
          path: |
            .ci/nightly-results.md
            target/nightly/*.log
          include-hidden-files: true
          retention-days: 14
      # A run in real time cannot be repeated from its log alone.
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: nightly-runs
          path: target/nightly
          retention-days: 14
