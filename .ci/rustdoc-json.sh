#!/bin/sh
# Starts rustdoc with JSON output, which is unstable. With RUSTC_BOOTSTRAP set for all of Cargo, every dependency would be built again.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@" -Z unstable-options --output-format json --document-private-items --document-hidden-items --cap-lints allow
