# Runs the scenarios in tribunal/ on every change, and searches them with new seeds every night.
#
# Say under `env`, between the quotes, where to get Tribunal:
#   TRIBUNAL_TARBALL  URL of a Tribunal tarball for Linux, or its path in this repository
#   TRIBUNAL_GIT      git URL of Tribunal, to build it. Set TRIBUNAL_REV to a commit too; the build is cached by it.
# Repository variables with these names (Settings > Secrets and variables > Actions) also work, but not for pull requests from forks.
name: tribunal
env:
  TRIBUNAL_TARBALL: ${{ vars.TRIBUNAL_TARBALL || '' }}
  TRIBUNAL_GIT: ${{ vars.TRIBUNAL_GIT || '' }}
  TRIBUNAL_REV: ${{ vars.TRIBUNAL_REV || '' }}

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  install:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/cache@v6
        if: env.TRIBUNAL_TARBALL == ''
        with:
          path: .tribunal
          key: tribunal-${{ runner.os }}-${{ runner.arch }}-${{ env.TRIBUNAL_REV }}
      - name: Install Tribunal
        run: |
          mkdir -p .tribunal
          if [[ $TRIBUNAL_TARBALL == *://* ]]; then
            curl -fsSL --url "$TRIBUNAL_TARBALL" | tar -xz --strip-components=1 -C .tribunal
          elif [[ -n $TRIBUNAL_TARBALL ]]; then
            tar -xzf "$TRIBUNAL_TARBALL" --strip-components=1 -C .tribunal
          elif [[ -z $TRIBUNAL_GIT || -z $TRIBUNAL_REV ]]; then
            echo "::error::Set the variable TRIBUNAL_TARBALL, or both TRIBUNAL_GIT and TRIBUNAL_REV, at the top of this workflow."
            exit 1
          elif [[ ! -x .tribunal/bin/tribunal ]]; then
            rustup run --install 1.100.1 cargo install --locked --root .tribunal --git "$TRIBUNAL_GIT" --rev "$TRIBUNAL_REV" tribunal
          fi
          .tribunal/bin/tribunal --version
          # An artifact loses file modes, and an archive keeps them.
          tar -cf tribunal-binary.tar .tribunal/bin
      - uses: actions/upload-artifact@v7
        with:
          name: tribunal-binary
          path: tribunal-binary.tar
          retention-days: 7

  scenarios:
    if: github.event_name != 'schedule'
    needs: install
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: tribunal-binary
      - name: Run scenarios and regressions
        run: |
          tar -xf tribunal-binary.tar
          shopt -s nullglob
          .tribunal/bin/tribunal run tribunal/ tribunal/regressions/*.toml --settings-from tribunal/ --profile ci --github --junit target/tribunal/junit.xml
      # Each file in tribunal/services has an [[app]]. Build it before this step.
      - name: Hunt services
        run: |
          shopt -s nullglob
          for file in tribunal/services/*.toml; do
            name=$(basename "$file" .toml) accepted=/dev/null
            [[ ! -e tribunal/services/accepted/$name.toml ]] || accepted=tribunal/services/accepted/$name.toml
            .tribunal/bin/tribunal hunt --scenario "$file" --single-faults --accept "$accepted" \
              --out "target/tribunal/services/$name.json" --regressions target/tribunal/services --github --junit "target/tribunal/service-$name.xml"
          done
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: tribunal-reports
          path: target/tribunal

  # Each shard reports and uploads its own findings, so a failed shard hides nothing.
  hunt:
    if: github.event_name == 'schedule'
    needs: install
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    env:
      SHARD: ${{ matrix.shard }}
      SHARDS: ${{ strategy.job-total }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: tribunal-binary
      - name: Search new seeds
        env:
          BUDGET: 10m
        run: |
          tar -xf tribunal-binary.tar
          from=$((GITHUB_RUN_NUMBER * 100000000))
          .tribunal/bin/tribunal hunt tribunal/*.toml --seeds "$from..$((from + 100000000))" --budget "$BUDGET" \
            --partition "hash:$SHARD/$SHARDS" --out "target/tribunal/part-$SHARD.json" --regressions tribunal/regressions \
            --github --junit "target/tribunal/part-$SHARD.xml"
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: tribunal-hunt-${{ matrix.shard }}
          path: |
            target/tribunal
            tribunal/regressions
