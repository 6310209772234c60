#!/usr/bin/env bash
# Installs each package into an empty directory outside the checkout, and runs a fault scenario there.
#   .ci/packages.sh DIST [CHECK…]       the files that `cargo xtask dist` wrote to DIST, with no Rust on PATH
#   .ci/packages.sh --source [CHECK…]   the crates and `pip install .`, which compile the committed sources
# A check is a function below. The directories stay if one fails. INSTALL_ROOT names a folder that keeps the binary of `cargo_install`.
set -euo pipefail
repo=$(cd "$(dirname "$0")/.." && pwd)
readonly repo examples=$repo/packaging/examples
# shellcheck source=/dev/null
source "$repo/.ci/lib.sh"
unset TRIBUNAL TRIBUNAL_CONSOLE

# Requires JUnit XML with at least one test case, and no failure.
junit_passed() {
    python3 - "$1" <<'END'
import sys
from xml.etree import ElementTree
tags = {element.tag for element in ElementTree.parse(sys.argv[1]).iter()}
assert "testcase" in tags and not tags & {"failure", "error"}, f"{sys.argv[1]} has {tags}"
END
}

# Runs the starter scenario with this command, and requires a fault, a report and JUnit XML.
first_verdict() {
    "$@" init
    grep -q '^\[\[fault\]\]' tribunal/starter.toml
    "$@" run tribunal/ --seed 1 --junit junit.xml
    test -s target/tribunal/latest/report.html
    junit_passed junit.xml
}

install_tarball() {
    mkdir prefix
    tar -xzf "$dist"/tribunal-[0-9]*.tar.gz --strip-components=1 -C prefix
    PATH=$PWD/prefix/bin:$PATH
}

pip_install() {
    [[ -d venv ]] || python3 -m venv venv
    venv/bin/pip --quiet --disable-pip-version-check install -c "$repo/tests/interop/clients/python/requirements.txt" "$@"
}

check_tarball() {
    install_tarball
    first_verdict tribunal
    grep -q '^\.TH' prefix/share/man/man1/tribunal.1
    grep -q '^\.TH' prefix/share/man/man1/tribunal-run.1
    bash -c 'source prefix/share/bash-completion/completions/tribunal && complete -p tribunal'
}

check_wheel() {
    local started=$SECONDS
    pip_install --no-index "$dist"/*.whl
    first_verdict venv/bin/tribunal
    echo "wheel file to first verdict: $((SECONDS - started)) s"
    pip_install -c "$repo/.ci/linters/requirements.txt" pytest confluent-kafka mypy
    cp "$examples"/pytest/*.py "$repo/tests/packages/test_plugin.py" .
    venv/bin/pytest -q --strict-markers --junitxml pytest.xml
    junit_passed pytest.xml
    venv/bin/mypy --strict -c 'import tribunal_kafka; path: str = tribunal_kafka.program()'
}

check_npm() {
    cp "$repo/tests/interop/clients/kafkajs/package.json" "$examples"/node/*.js "$repo/tests/packages/typed.mts" .
    npm install --loglevel=error --no-audit --no-fund --save-dev "$dist"/*.tgz typescript@7.1.2 @types/node@26.6.13
    first_verdict node_modules/.bin/tribunal
    node_modules/.bin/tsc --strict --module nodenext --types node typed.mts
    node --test --test-reporter=spec --test-reporter-destination=stdout --test-reporter=junit --test-reporter-destination=node.xml \
        orders.test.js typed.mjs
    junit_passed node.xml
}

check_junit() {
    install_tarball
    first_verdict tribunal
    local jar=("$dist"/*.jar) version
    version=${jar[0]##*-junit-}
    local maven=(mvn --quiet --batch-mode "-Dtribunal.version=${version%.jar}")
    "${maven[@]}" org.apache.maven.plugins:maven-install-plugin:3.2.0:install-file "-Dfile=${jar[0]}"
    cp "$examples"/junit/{*.java,pom.xml} .
    "${maven[@]}" test
    junit_passed target/surefire-reports/TEST-OrdersTest.xml
}

check_go() {
    install_tarball
    first_verdict tribunal
    cp "$examples"/go/* .
    tar -xzf "$dist"/tribunal-kafka-go-*.tar.gz
    go mod edit -require tribunal-kafka@v0.0.0 -replace tribunal-kafka=./tribunal-kafka
    go test -count=1 .
}

check_templates() {
    pip_install pytest PyYAML==6.0.5
    local tarball=("$dist"/tribunal-[0-9]*.tar.gz)
    TARBALL=${tarball[0]} venv/bin/python -B -m pytest -q -p no:cacheprovider --basetemp jobs "$repo/tests/packages/test_templates.py"
}

check_cargo_package() {
    (cd "$repo" && cargo package --workspace --locked --allow-dirty)
}

check_cargo_install() {
    local root=${INSTALL_ROOT:-prefix}
    cargo install --debug --locked --root "$root" --git "file://$repo" --rev "$(git -C "$repo" rev-parse HEAD)" tribunal
    first_verdict "$root/bin/tribunal"
}

check_dev_dependency() {
    cargo init --lib --vcs none --name orders
    cargo add --dev --git "file://$repo" --rev "$(git -C "$repo" rev-parse HEAD)" tribunal
    mkdir tests
    cp "$repo/tests/packages/dev_dependency.rs" tests
    cargo test --test dev_dependency
}

check_pip_source() {
    MATURIN_PEP517_ARGS="--profile dev" pip_install "${repo}[pytest]"
    first_verdict venv/bin/tribunal
    cp "$repo/tests/packages/test_plugin.py" .
    venv/bin/pytest -q --strict-markers
}

# Replaces each folder of PATH that has Rust or Tribunal with links to its other programs.
hide_rust() {
    local folders folder links kept=()
    IFS=: read -ra folders <<<"$PATH"
    for folder in "${folders[@]}"; do
        if [[ -x $folder/cargo || -x $folder/rustc || -x $folder/tribunal ]]; then
            links=$(mktemp -d "$scratch/path.XXXXXX")
            ln -s "$folder"/* "$links"
            rm -f "$links"/{cargo*,rust*,tribunal}
            folder=$links
        fi
        kept+=("$folder")
    done
    PATH=$(IFS=: && echo "${kept[*]}")
}

[[ ${1:-} == --source || -d ${1:-} ]] || fail "usage: .ci/packages.sh DIST|--source [CHECK…]"
scratch=$(mktemp -d)
if [[ $1 == --source ]]; then
    checks=(cargo_package cargo_install dev_dependency pip_source)
    # In a used target directory, Cargo takes stale builds of git and packaged crates for current ones.
    export CARGO_TARGET_DIR=$scratch/target CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_PROFILE_DEV_DEBUG=false
    cp "$repo/rust-toolchain.toml" "$scratch"
else
    checks=(tarball wheel npm junit go templates)
    dist=$(cd "$1" && pwd)
    hide_rust
fi
shift
[[ $# -gt 0 ]] || set -- "${checks[@]}"
failed=()
for check; do
    [[ " ${checks[*]} " == *" $check "* ]] || fail "there is no check $check; there are ${checks[*]}"
    printf '\n== %s\n' "$check"
    mkdir "$scratch/$check"
    # `set -e` has no effect inside a command whose status is tested, so the status is read afterwards.
    set +e
    (
        set -eE
        trap 'echo "failed: $BASH_COMMAND" >&2' ERR
        cd "$scratch/$check"
        "check_$check"
    )
    status=$?
    set -e
    [[ $status -eq 0 ]] || failed+=("$check")
done
[[ ${#failed[@]} -eq 0 ]] || fail "${failed[*]}; the files are in $scratch"
rm -rf "$scratch"
