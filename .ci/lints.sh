#!/usr/bin/env bash
# Lints Python, JavaScript, Go, shell and GitHub workflows, and type-checks what is not a test: .ci/lints.sh
# It checks every file that git tracks or would add, except those in linters/exempt.txt, which predate these checks.
# It needs Python, Node.js and Go, and installs the linters into LINTERS_HOME (default: target/linters).
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
source .ci/lib.sh

readonly SHELLCHECK=0.11.0 ACTIONLINT=1.7.12
readonly TESTS='(^|/)(tests/|test_[^/]*$|conftest\.py$)|[._]test\.[a-z]+$'
mkdir -p "${LINTERS_HOME:=${CARGO_TARGET_DIR:-target}/linters}"
home=$(cd "$LINTERS_HOME" && pwd)
PATH=$home/python/bin:$home/node_modules/.bin:$home/conda/bin:$PATH

install_linters() {
    local pins
    pins=$(cat .ci/linters/{requirements.txt,package-lock.json} | cksum)
    cp .ci/linters/{package.json,package-lock.json,eslint.config.mjs} "$home"
    if ! grep -sqxF "$pins" "$home/pins"; then
        python3 -m venv "$home/python"
        "$home/python/bin/pip" --quiet --disable-pip-version-check install -r .ci/linters/requirements.txt
        (cd "$home" && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund)
        echo "$pins" >"$home/pins"
    fi
    if [[ $(shellcheck --version 2>&1) != *"$SHELLCHECK"* || $(actionlint -version 2>&1) != *"$ACTIONLINT"* ]]; then
        command -v micromamba >/dev/null || fail "install shellcheck $SHELLCHECK and actionlint $ACTIONLINT, or micromamba"
        micromamba create --quiet --yes --prefix "$home/conda" --channel conda-forge "shellcheck=$SHELLCHECK" "actionlint=$ACTIONLINT"
    fi
}

# Prints the language of a file, if a linter covers it.
language_of() {
    case ${1##*/} in
    *.py | *.pyi) echo python ;;
    *.js | *.cjs | *.mjs) echo javascript ;;
    *.ts | *.cts | *.mts) echo typescript ;;
    *.go) echo go ;;
    *.sh | *.bash) echo shell ;;
    *.yml | *.yaml) if grep -q '^jobs:' "$1"; then echo workflow; fi ;;
    *.*) ;;
    *) LC_ALL=C sed -nE 's/^#!.*python.*/python/p; s/^#!.*[ /](ba)?sh( .*)?$/shell/p; q' "$1" ;;
    esac
}

# Runs a command on the files named on standard input, if there are any. A failure does not stop the other linters.
check() {
    local files
    mapfile -t files < <(grep .)
    [[ ${#files[@]} -gt 0 ]] || return 0
    echo "$1: ${#files[@]} files"
    "$@" "${files[@]}" || failed+=("$1")
}

# One folder at a time, because unrelated programs may share a module name.
mypy_each() {
    local folder file together status=0
    while read -r folder; do
        together=()
        for file; do
            [[ $(dirname "$file") != "$folder" ]] || together+=("$file")
        done
        mypy --cache-dir "$home/mypy" --no-error-summary --ignore-missing-imports --follow-imports silent --scripts-are-modules \
            "${together[@]}" || status=1
    done < <(dirname "$@" | sort -u)
    return "$status"
}

# Vets each file's package. A folder outside any module is vetted as a list of files.
go_vet() {
    local folder status=0
    while read -r folder; do
        (cd "$folder" && if [[ $(go env GOMOD) == /dev/null ]]; then go vet ./*.go; else go vet .; fi) || status=1
    done < <(dirname "$@" | sort -u)
    return "$status"
}

install_linters
declare -A found=()
while read -r file; do
    [[ -f $file && ! -L $file ]] || continue
    language=$(language_of "$file")
    [[ -z $language ]] || found[$language]+=$file$'\n'
done < <(git -c core.quotePath=false ls-files --cached --others --exclude-standard -- ':!*.rs' ':!*.toml' | grep -vxFf .ci/linters/exempt.txt)
[[ ${#found[@]} -gt 0 ]] || fail "git lists no files; run this in a clone"

failed=()
check ruff check --quiet --no-cache <<<"${found[python]:-}"
check mypy_each < <(grep -vE "$TESTS" <<<"${found[python]:-}")
check eslint --config "$home/eslint.config.mjs" --max-warnings 0 <<<"${found[javascript]:-}"
check tsc --noEmit --strict --allowJs --checkJs --skipLibCheck --target esnext --module nodenext --types node \
    --typeRoots "$home/node_modules/@types" < <(grep -vE "$TESTS" <<<"${found[javascript]:-}${found[typescript]:-}")
check go_vet <<<"${found[go]:-}"
check shellcheck <<<"${found[shell]:-}"
check actionlint <<<"${found[workflow]:-}"
[[ ${#failed[@]} -eq 0 ]] || fail "${failed[*]}"
