# shellcheck shell=bash
# Compares the API of every library crate with releases. Internal crates count too: what a release offered in them keeps working.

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

# Every path of a release still exists, and has the same fields, variants, signatures and traits. This
# sees hidden items and types in signatures, and follows re-exports into other crates.
released_paths() {
    local home
    home=$(realpath -m "${CARGO_TARGET_DIR:-target}/semver")
    python3 tests/compatibility/test_paths.py --quiet || return 1
    git ls-files -z | tar --null -c -T - | api_of "$home" checkout && python3 tests/compatibility/paths.py check "$home/checkout"
}
