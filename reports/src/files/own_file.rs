//! Tells the files that Tribunal has written from those of a user, so that a command replaces only its own earlier output.
//!
//! If a user's file has the name that Tribunal has chosen, the output gets the next free name, such as `demo.2.toml`. If the
//! user has chosen the path, [`check`] refuses it.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use tribunal_sim::stable_hash;

use crate::files::secrets::without_passwords;
use crate::files::whole_file;

/// The number of bytes at the start of a file that show its kind.
const HEAD: u64 = 1 << 16;
/// What the head of each of our pages has.
const PAGE_MARK: &str = r#"<link rel="icon" href="data:,"><style>"#;
/// How the last line of a generated scenario begins. A hash of the other lines follows.
const SIGNATURE: &str = "# Tribunal replaces this file only as long as you have not edited it: ";

/// A path, and then the same with 2, 3 and so on before its ending.
pub fn numbered(wanted: &Path) -> impl Iterator<Item = PathBuf> {
    let ending = wanted.extension().unwrap_or_default().display();
    let others = (2u64..).map(move |number| wanted.with_extension(format!("{number}.{ending}")));
    [wanted.to_owned()].into_iter().chain(others)
}

/// Requires that nothing is lost if this path is written. `mark` is near the start of every earlier output of the same kind.
///
/// # Errors
/// If another file is there.
pub fn check(path: &Path, mark: &str) -> io::Result<()> {
    if may_replace(path, mark) {
        return Ok(());
    }
    let why =
        "this file is no earlier output of the same kind, so it is left as it is; move it, or choose another path";
    Err(io::Error::new(io::ErrorKind::AlreadyExists, why))
}

fn may_replace(path: &Path, mark: &str) -> bool {
    // Reading a pipe or a device such as /dev/stdout would block, even if that leads to a file.
    if !path.is_file() || path.starts_with("/dev") && path.is_symlink() {
        return true;
    }
    let mut head = Vec::new();
    let is_read = File::open(path).and_then(|file| file.take(HEAD).read_to_end(&mut head)).is_ok();
    is_read && (head.is_empty() || String::from_utf8_lossy(&head).contains(mark))
}

/// The place for a page: the wanted one, unless another program's page is there.
pub fn page_place(wanted: &Path) -> PathBuf {
    numbered(wanted).find(|path| may_replace(path, PAGE_MARK)).expect("the numbers have no end")
}

/// The place for a generated scenario: the wanted one, unless a user has written or edited the file there.
pub fn scenario_place(wanted: &Path) -> PathBuf {
    numbered(wanted).find(|path| !path.is_file() || is_unedited(path)).expect("the numbers have no end")
}

/// Writes a generated scenario or plan without its passwords, and the folders above it. `path` is from [`scenario_place`].
///
/// # Errors
/// If it cannot be written.
pub fn write_scenario(path: &Path, text: &str) -> io::Result<()> {
    let text = without_passwords(text) + "\n";
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    whole_file::write(path, format!("{text}{}", signature(&text)))
}

/// Removes a generated scenario, unless a user has edited it.
pub fn remove_scenario(path: &Path) {
    if is_unedited(path) {
        _ = fs::remove_file(path);
    }
}

/// Removes one of our pages.
pub fn remove_page(path: &Path) {
    if may_replace(path, PAGE_MARK) {
        _ = fs::remove_file(path);
    }
}

fn signature(text: &str) -> String {
    format!("{SIGNATURE}{:08x}\n", stable_hash(&text) as u32)
}

fn is_unedited(path: &Path) -> bool {
    let Ok(file) = fs::read_to_string(path) else { return false };
    let Some(last_line) = file.rfind(SIGNATURE) else { return false };
    file[last_line..] == signature(&file[..last_line])
}
