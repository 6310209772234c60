# Runs the scenarios in tribunal/ on every change, and searches them with new seeds in scheduled pipelines.
#
# Say under `variables` where to get Tribunal:
#   TRIBUNAL_TARBALL  URL of a Tribunal tarball for Linux, or its path in this repository
#   TRIBUNAL_GIT      git URL of Tribunal, to build it. Set TRIBUNAL_REV to a commit too; the build is cached by it.
# CI/CD variables with these names (Settings > CI/CD > Variables) also work, but not in the pipelines of forks.
.tribunal:
  variables:
    TRIBUNAL_TARBALL: ""
    TRIBUNAL_GIT: ""
    TRIBUNAL_REV: ""
  stage: test
  # These jobs need no artifacts, services or scripts of other jobs.
  needs: []
  inherit:
    default: [interruptible, tags]
  image: rust:1.100
  cache:
    key: tribunal-git-$TRIBUNAL_REV
    paths: [.tribunal/git]
    when: always
  before_script:
    - |
      root=.tribunal/tarball
      mkdir -p "$root"
      if [[ $TRIBUNAL_TARBALL == *://* ]]; then
        curl -fsSL --url "$TRIBUNAL_TARBALL" | tar -xz --strip-components=1 -C "$root"
      elif [[ -n $TRIBUNAL_TARBALL ]]; then
        tar -xzf "$TRIBUNAL_TARBALL" --strip-components=1 -C "$root"
      elif [[ -z $TRIBUNAL_GIT || -z $TRIBUNAL_REV ]]; then
        echo "error: set the variable TRIBUNAL_TARBALL, or both TRIBUNAL_GIT and TRIBUNAL_REV, in the job .tribunal" >&2
        exit 1
      else
        root=.tribunal/git
        [[ -x $root/bin/tribunal ]] ||
          rustup run --install 1.100.1 cargo install --locked --root "$root" --git "$TRIBUNAL_GIT" --rev "$TRIBUNAL_REV" tribunal
      fi
      export PATH="$PWD/$root/bin:$PATH"
      tribunal --version
  artifacts:
    when: always
    reports:
      junit: target/tribunal/*.xml
    paths: [target/tribunal, tribunal/regressions]

tribunal-scenarios:
  extends: .tribunal
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  script:
    - shopt -s nullglob
    - tribunal run tribunal/ tribunal/regressions/*.toml --settings-from tribunal/ --profile ci --junit target/tribunal/junit.xml
    # Each file in tribunal/services has an [[app]]. Build it before this step.
    - |
      for file in tribunal/services/*.toml; do
        name=$(basename "$file" .toml) accepted=/dev/null
        [[ ! -e tribunal/services/accepted/$name.toml ]] || accepted=tribunal/services/accepted/$name.toml
        tribunal hunt --scenario "$file" --single-faults --accept "$accepted" \
          --out "target/tribunal/services/$name.json" --regressions target/tribunal/services --junit "target/tribunal/service-$name.xml"
      done

# Each shard reports and uploads its own findings, so a failed shard hides nothing.
tribunal-hunt:
  extends: .tribunal
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel: 4
  variables:
    BUDGET: 10m
  script:
    - from=$((CI_PIPELINE_IID * 100000000))
    - >
      tribunal hunt tribunal/*.toml --seeds "$from..$((from + 100000000))" --budget "$BUDGET"
      --partition "hash:$CI_NODE_INDEX/$CI_NODE_TOTAL" --out "target/tribunal/part-$CI_NODE_INDEX.json"
      --regressions tribunal/regressions --junit "target/tribunal/part-$CI_NODE_INDEX.xml"
