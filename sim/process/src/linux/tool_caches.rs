//! The caches of test tools. What one run adds to them would change the next, or make it skip its tests.

use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use super::Processes;
use super::disk::walk;

/// Each run finds the cache of Vite and vitest empty.
const VITE: &str = "/node_modules/.vite/";
/// Go's build cache is too costly to fill in each run, so runs read the user's, and keep their own changes apart.
const GO_BUILD: &str = "/go-build/";
/// With more new files, a run has compiled more than its own package. They then go to the user's cache after all.
const FEW_FILES: usize = 60;
/// The beginning of the file by which Go knows that a test has passed.
const GO_TEST_LOG: &[u8] = b"# test log";

impl Processes {
    fn own_caches(&self) -> PathBuf {
        self.files.folders("caches").1
    }

    /// The real path for one in a cache, which the current call perhaps `writes`. `None` if it is the same.
    pub(super) fn path_in_cache(&self, given: &[u8], writes: bool) -> Option<Vec<u8>> {
        let given = str::from_utf8(given).ok().filter(|given| given.starts_with('/'))?;
        let of_each_run = given.find(VITE);
        (of_each_run.is_some() || given.contains(GO_BUILD) && is_in_go_cache(given)).then_some(())?;
        let own = (!given.contains("/../")).then(|| self.own_caches().join(given.trim_start_matches('/')))?;
        if let Some(start) = of_each_run {
            fs::create_dir_all(self.own_caches().join(given[..start].trim_start_matches('/')).join(&VITE[1..])).ok()?;
        } else if !own.is_file() {
            writes.then(|| fs::create_dir_all(own.parent()?).ok())??;
            _ = fs::copy(given, &own);
        }
        Some(own.into_os_string().into_vec())
    }

    /// Gives the user's cache what a run has compiled, if that is much. Returns a note if it does.
    pub fn keep_compiled_files(&self) -> Option<String> {
        let root = self.own_caches();
        let with_real = |own: PathBuf| Some((Path::new("/").join(own.strip_prefix(&root).ok()?), own));
        let is_compiled = |real: &Path| {
            matches!(real.as_os_str().as_bytes(), [.., b'-', b'a' | b'd']) && real.to_str().is_some_and(is_in_go_cache)
        };
        let new = Vec::from_iter(
            walk(&root).into_iter().filter_map(with_real).filter(|(real, _)| is_compiled(real) && !real.exists()),
        );
        (new.len() > FEW_FILES).then_some(())?;
        for (real, own) in new {
            // Go checks the length of what it reads, and compiles again what is missing.
            _ = fs::read(own).ok().filter(|bytes| !bytes.starts_with(GO_TEST_LOG)).map(|bytes| fs::write(real, bytes));
        }
        Some("this run has filled Go's build cache, so later runs differ from it".to_owned())
    }
}

/// A folder of the user's may have the same name.
fn is_in_go_cache(path: &str) -> bool {
    path.split_once(GO_BUILD).is_some_and(|(parent, _)| Path::new(&format!("{parent}{GO_BUILD}ff")).is_dir())
}
