#!/usr/bin/env bash
# Builds the packages of docs/reference/packages.md from one binary, for this machine's platform. `cargo xtask dist` runs this.
set -euo pipefail
readonly USAGE='usage: cargo xtask dist [--binary FILE] [--out DIR] [tarball] [wheel] [npm] [junit] [go]'
readonly MATURIN=1.17.3 WHEEL=0.48.0

fail() {
    printf 'error: %s\n' "$1" >&2
    exit 2
}

need() {
    command -v "$1" >/dev/null || fail "$1 is not on PATH; install $2, or name only the other packages"
}

# The binary embeds a font, which has its own license.
copy_licenses() {
    cp LICENSE reports/assets/fonts/LICENSE-OpenSans.txt "$1"
}

build_tarball() {
    local name=tribunal-$version-$platform command
    local share=$stage/$name/share
    mkdir -p "$stage/$name/bin" "$share"/{man/man1,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,doc/tribunal}
    cp "$binary" "$stage/$name/bin"
    copy_licenses "$share/doc/tribunal"
    "$binary" man >"$share/man/man1/tribunal.1"
    # The main page refers to one page for each command.
    sed -nE 's/\\-/-/g; s/^tribunal-([a-z-]+)\(1\)$/\1/p' "$share/man/man1/tribunal.1" | while read -r command; do
        "$binary" man "$command" >"$share/man/man1/tribunal-$command.1"
    done
    "$binary" completions bash >"$share/bash-completion/completions/tribunal"
    "$binary" completions zsh >"$share/zsh/site-functions/_tribunal"
    "$binary" completions fish >"$share/fish/vendor_completions.d/tribunal.fish"
    tar -czf "$stage/out/$name.tar.gz" -C "$stage" "$name"
}

# `maturin build` cannot take a prebuilt binary. So maturin writes the metadata, and `wheel` packs it in maturin's layout.
build_wheel() {
    local tools=$target/dist-tools/python folder=$stage/wheel
    [[ -x $tools/bin/pip ]] || python3 -m venv "$tools"
    "$tools/bin/pip" --quiet --disable-pip-version-check install "maturin==$MATURIN" "wheel==$WHEEL"
    mkdir -p "$folder/tribunal_kafka"
    "$tools/bin/maturin" pep517 write-dist-info --metadata-directory "$folder" >/dev/null
    local info=("$folder"/*.dist-info)
    mkdir -p "${info[0]%.dist-info}.data/scripts"
    cp "$binary" "${info[0]%.dist-info}.data/scripts"
    cp packaging/python/tribunal_kafka/{*.py,py.typed} "$folder/tribunal_kafka"
    "$tools/bin/wheel" pack --dest-dir "$stage/out" "$folder" >/dev/null
}

build_npm() {
    local tools=$target/dist-tools/node folder=$stage/npm
    mkdir -p "$tools" "$folder/bin"
    cp .ci/linters/package{,-lock}.json "$tools"
    (cd "$tools" && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund >/dev/null)
    "$tools/node_modules/.bin/tsc" --allowJs --strict --declaration --emitDeclarationOnly --skipLibCheck --target es2023 \
        --module nodenext --types node --typeRoots "$tools/node_modules/@types" --outDir "$folder" packaging/npm/tribunal.js
    cp packaging/npm/{package.json,tribunal.js} "$folder"
    cp "$binary" "$folder/bin"
    copy_licenses "$folder"
    (
        cd "$folder"
        npm pkg set "version=$version" "os[0]=$(node -p process.platform)" "cpu[0]=$(node -p process.arch)"
        mv "$(npm pack --loglevel=error)" "$stage/out/tribunal-kafka-$version-$platform.tgz"
    )
}

# The source has no package line, so that a copy compiles beside a user's tests.
build_junit() {
    local main=$stage/junit/src/main
    mkdir -p "$main/java/tribunal/junit" "$main/resources/META-INF"
    { printf 'package tribunal.junit; ' && cat packaging/junit/Tribunal.java; } >"$main/java/tribunal/junit/Tribunal.java"
    cp LICENSE "$main/resources/META-INF"
    sed "s/@VERSION@/$version/" packaging/junit/pom.xml >"$stage/junit/pom.xml"
    mvn --quiet --batch-mode -f "$stage/junit/pom.xml" validate resources:resources compiler:compile jar:jar
    cp "$stage"/junit/target/*.jar "$stage/out"
}

build_go() {
    cp -R packaging/go "$stage/tribunal-kafka"
    cp LICENSE "$stage/tribunal-kafka"
    tar -czf "$stage/out/tribunal-kafka-go-$version.tar.gz" -C "$stage" tribunal-kafka
}

binary='' out='' packages=()
while [[ $# -gt 0 ]]; do
    case $1 in
    --binary=* | --out=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
    --binary | --out)
        [[ -n ${2:-} ]] || fail "$1 needs a path"
        if [[ $2 == /* ]]; then path=$2; else path=$PWD/$2; fi
        if [[ $1 == --binary ]]; then binary=$path; else out=$path; fi
        shift
        ;;
    tarball | wheel | npm | junit | go) packages+=("$1") ;;
    -h | --help) echo "$USAGE" && exit ;;
    *) fail "unknown argument $1; $USAGE" ;;
    esac
    shift
done
[[ ${#packages[@]} -gt 0 ]] || packages=(tarball wheel npm junit go)
for package in "${packages[@]}"; do
    case $package in
    wheel) need python3 "Python 3.15 or later" ;;
    npm) need npm "Node.js 26 or later" ;;
    junit) need mvn "Maven 3.10 and Java 25, or later" ;;
    esac
done

cd "$(dirname "$0")/.."
target=${CARGO_TARGET_DIR:-target}
out=${out:-$target/dist}
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
platform=$(uname -m)-$(uname -s | tr '[:upper:]' '[:lower:]')
[[ -n $binary ]] || binary=$(packaging/optimise.sh)
reported=$("$binary" --version) || fail "cannot run $binary; give --binary a build of tribunal for this machine"
[[ "$reported " == "tribunal $version"[\ +]* ]] || fail "$binary is \"${reported%%$'\n'*}\", but this checkout is tribunal $version"

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
mkdir -p "$stage/out" "$out"
strip -S -o "$stage/tribunal" "$binary"
binary=$stage/tribunal
for package in "${packages[@]}"; do
    "build_$package"
done
for file in "$stage"/out/*; do
    mv "$file" "$out"
    echo "$out/${file##*/}"
done
