//! Computes the build id, `VERSION+COMMIT.DIGEST`. The digest of the sources tells apart builds with uncommitted changes, and
//! builds whose commit is unknown.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

// These only select features (see Cargo.toml). Cargo warns of a dependency that no code names.
use syn as _;
use syn2 as _;

/// `git archive` replaces this with the commit, because `.gitattributes` says so.
const ARCHIVED: &str = "$Format:%H$";

fn main() {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    // A packaged or vendored crate has no workspace around it, and may lie in another project's repository.
    let workspace = package.ancestors().nth(2).filter(|_| package.ends_with("scenarios/cli"));
    let commit = commit_in(ARCHIVED)
        .or_else(|| checked_out(workspace?))
        .or_else(|| commit_in(&fs::read_to_string(package.join(".cargo_vcs_info.json")).ok()?))
        .unwrap_or_else(|| "unknown".to_owned());
    let folders = match workspace {
        Some(root) => ["broker", "model", "reports", "scenarios", "sim"].map(|name| root.join(name)).to_vec(),
        None => vec![package.clone()],
    };
    let digest = folders.iter().fold(0x811c_9dc5, |hash, folder| digest(hash, folder, false));
    println!("cargo::rustc-env=TRIBUNAL_BUILD={}+{commit}.{digest:08x}", env!("CARGO_PKG_VERSION"));
    println!("cargo::rustc-env=TRIBUNAL_PROFILE={}", std::env::var("PROFILE").expect("cargo sets it"));
}

/// The first commit hash in a text, abbreviated.
fn commit_in(text: &str) -> Option<String> {
    text.split(|c: char| !c.is_ascii_hexdigit()).find(|word| word.len() >= 40).map(|hash| hash[..12].to_owned())
}

fn checked_out(root: &Path) -> Option<String> {
    let rev_parse = |arguments: &[&str]| {
        let output =
            Command::new("git").current_dir(root).args(["--git-dir=.git", "rev-parse"]).args(arguments).output();
        Some(String::from_utf8(output.ok().filter(|output| output.status.success())?.stdout).ok()?.trim().to_owned())
    };
    for name in ["HEAD", "logs/HEAD", &rev_parse(&["--symbolic-full-name", "HEAD"])?] {
        let path = root.join(rev_parse(&["--git-path", name])?);
        // Cargo counts a missing file as changed.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    commit_in(&rev_parse(&["HEAD"])?)
}

/// Adds the source files below a folder to an FNV-1a hash. `is_source` says that the folder holds sources.
fn digest(mut hash: u32, folder: &Path, is_source: bool) -> u32 {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    for path in paths {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if name.starts_with('.') || ["fuzz", "target", "tests"].contains(&name) || path.is_symlink() {
            continue;
        }
        if path.is_dir() {
            hash = digest(hash, &path, is_source || ["generator", "src", "tables"].contains(&name));
        } else if is_source {
            println!("cargo::rerun-if-changed={}", path.display());
            for byte in fs::read(&path).expect("source files are readable") {
                hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
            }
        }
    }
    hash
}
