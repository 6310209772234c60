# shellcheck shell=bash
# Compares the API of the crates that the docs tell users to depend on with the latest release.

readonly CARGO_SEMVER_CHECKS=0.51.0 LATEST_RELEASE=846490e0
# The tool does not follow re-exports across crates, so the crates that `tribunal` re-exports are listed too.
readonly PUBLIC_CRATES=(
    tribunal tribunal-app tribunal-app-database tribunal-app-tokio tribunal-client tribunal-contract tribunal-hunt
    tribunal-language tribunal-outbox tribunal-patterns tribunal-patterns-app tribunal-registry-client tribunal-webhook
    tribunal-world
)

semver() {
    if ! git cat-file -e "$LATEST_RELEASE^{commit}" 2>/dev/null; then
        echo "commit $LATEST_RELEASE is not in this clone: run git fetch --unshallow"
        return 1
    fi
    cargo semver-checks --version 2>/dev/null | grep -q " $CARGO_SEMVER_CHECKS$" ||
        cargo install --quiet --locked --debug "cargo-semver-checks@$CARGO_SEMVER_CHECKS" || return 1
    # Additions pass and breaking changes fail, whatever the version numbers say.
    cargo semver-checks --baseline-rev "$LATEST_RELEASE" --release-type minor --default-features \
        "${PUBLIC_CRATES[@]/#/--package=}"
}
