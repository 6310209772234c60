# shellcheck shell=bash
# Compares the API of every library crate with releases. Internal crates count too: what a release offered in them keeps working.

readonly CARGO_SEMVER_CHECKS=0.51.0
# SEMVER_RELEASES="A B" compares with others than the latest. The changelog says where two releases contradict each other.
read -ra COMPARED_RELEASES <<<"${SEMVER_RELEASES:-8e6612b9}"

semver() {
    local home commit_id old crate status=0
    home=$(realpath -m "${CARGO_TARGET_DIR:-target}/semver")
    # The tool's own debug profile optimises its dependencies, which takes longer than all the checks.
    cargo semver-checks --version 2>/dev/null | grep -q " $CARGO_SEMVER_CHECKS$" ||
        cargo install --quiet --locked --debug --config 'profile.dev.package."*".opt-level=0' \
            "cargo-semver-checks@$CARGO_SEMVER_CHECKS" || return 1
    released_paths || return 1
    for commit_id in "${COMPARED_RELEASES[@]}"; do
        if ! git cat-file -e "$commit_id^{commit}" 2>/dev/null; then
            echo "commit $commit_id is not in this clone: run git fetch --unshallow"
            return 1
        fi
        [[ -d $home/$commit_id ]] || git archive "$commit_id" | api_of "$home" "$commit_id" || return 1
        for old in "$home/$commit_id"/*.json; do
            crate=$(basename "$old" .json)
            echo "$crate since $commit_id"
            # Additions pass and breaking changes fail, whatever the version numbers say.
            cargo semver-checks --release-type minor --baseline-rustdoc "$old" --current-rustdoc "$home/checkout/$crate.json" || status=1
        done
    done
    return "$status"
}

# Reads a tar archive of the sources, and writes their rustdoc JSON to HOME/NAME. The tool would build the dependencies anew for
# each crate. All sources share a build folder, so their files get the present time: Cargo would take older ones for built.
api_of() {
    local home=$1 name=$2
    rm -rf "${home:?}"/{sources,build/doc,"$name"}
    mkdir -p "$home/sources" && tar -x --touch -C "$home/sources" &&
        rustdoc_json --manifest-path "$home/sources/Cargo.toml" --target-dir "$home/build" &&
        mv "$home/build/doc" "$home/$name"
}

# Writes the rustdoc JSON of every library to the `doc` folder of the build. Its arguments go to Cargo.
rustdoc_json() {
    RUSTDOC=$PWD/.ci/rustdoc-json.sh cargo doc --quiet --locked --no-deps --lib --workspace \
        --exclude tribunal-tests --exclude tribunal-frames --exclude tribunal-barnabas "$@"
}

# Every path of a release still exists, and has the same fields, variants, signatures and traits. Unlike cargo-semver-checks, this
# sees hidden items and types in signatures, and follows re-exports into other crates.
released_paths() {
    local home
    home=$(realpath -m "${CARGO_TARGET_DIR:-target}/semver")
    python3 tests/compatibility/test_paths.py --quiet || return 1
    git ls-files -z | tar --null -c -T - | api_of "$home" checkout && python3 tests/compatibility/paths.py check "$home/checkout"
}
