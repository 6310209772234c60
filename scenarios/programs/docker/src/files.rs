//! The files of a container: those that the client copies in and out, its mounts, and its own root folder.
//!
//! Its processes see this computer's programs and libraries, and can change only that folder and the mounts.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::{fs, iter};

use tribunal_hosts::{Launch, Programs, at, clock, find_program};
use tribunal_language::ImageKind;
use tribunal_process::{PrivateRoot, TEMPORARY};
use tribunal_sim::stable_hash;

use crate::container::{Container, texts};
use crate::engine::Engine;
use crate::error::FilesError;
use crate::installed::installed;
use crate::names::{identifier, volume};

/// The most bytes that an archive may unpack to.
const MAX_FILES: u64 = 256 << 20;
const SHARED: [&str; 8] = ["/bin", "/etc", "/lib", "/lib32", "/lib64", "/proc", "/sbin", "/usr"];
const DEVICES: [&str; 4] = ["/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];
const OWN: [&str; 7] = ["data", "dev/shm", "home", "tmp", "var/lib/mysql-files", "var/lib/postgresql", "var/tmp"];
/// Its arguments are the path of `mount`, then options, source and target of each mount, and after `--` the command.
const MOUNT_AND_RUN: &str = r#"while [ "$1" != -- ]; do "$0" -n -o "$1" "$2" "$3"; shift 3; done; shift; exec "$@""#;

/// The paths of `unshare` and `mount`, if this computer lets a user have mounts of their own.
static NAMESPACES: LazyLock<Option<(PathBuf, PathBuf)>> = LazyLock::new(|| {
    let programs = find_program("unshare").zip(find_program("mount"))?;
    let mut probe = in_namespace(&programs, &[("rbind,ro", "/usr".into(), "/usr".into())], ["/", "/"].map(Path::new));
    probe.arg("true").stdin(Stdio::null()).output().ok()?.status.success().then_some(programs)
});

/// A command that makes the mounts, and then runs its further arguments in a root folder, as a user who cannot change them.
fn in_namespace(
    (unshare, mount): &(PathBuf, PathBuf),
    mounts: &[(&str, PathBuf, PathBuf)],
    [root, working]: [&Path; 2],
) -> Command {
    let mut command = Command::new(unshare);
    command.args(["--map-root-user", "--mount", "/bin/sh", "-ec", MOUNT_AND_RUN]).arg(mount);
    mounts.iter().for_each(|(options, source, target)| _ = command.arg(options).arg(source).arg(target));
    command
        .arg("--")
        .arg(unshare)
        .args(["--map-user=65534", "--map-group=65534", "--root"])
        .arg(root)
        .arg("--wd")
        .arg(working);
    command
}

pub(crate) fn are_private() -> bool {
    clock::is_simulated() || NAMESPACES.is_some()
}

/// A path from the root, in which no `..` leads above that.
fn from_root(path: &Path) -> PathBuf {
    path.components().fold("/".into(), |mut whole: PathBuf, part| {
        match part {
            Component::Normal(name) => whole.push(name),
            Component::ParentDir => _ = whole.pop(),
            _ => {}
        }
        whole
    })
}

fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path)).components().collect()
}

pub(crate) struct Mount {
    /// A path of the client, or the name of a volume.
    pub(crate) source: String,
    pub(crate) target: PathBuf,
    is_read_only: bool,
}

impl Container {
    pub(crate) fn mounts(&self) -> Vec<Mount> {
        let mount = |source: &str, target: &str, is_read_only| Mount {
            source: source.to_owned(),
            target: from_root(target.as_ref()),
            is_read_only,
        };
        let (host, binds) = (&self.config["HostConfig"], texts(&self.config["HostConfig"]["Binds"]));
        let of_binds = binds.iter().filter_map(|bind| {
            let mut parts = bind.split([':', ',']);
            Some(mount(parts.next()?, parts.next()?, parts.any(|option| option == "ro")))
        });
        let of_mounts = host["Mounts"].as_array().into_iter().flatten().filter_map(|one| {
            Some(mount(
                one["Source"].as_str().filter(|source| !source.is_empty())?,
                one["Target"].as_str()?,
                one["ReadOnly"] == true,
            ))
        });
        of_binds.chain(of_mounts).collect()
    }

    pub(crate) fn working_folder(&self) -> PathBuf {
        let of_image = if self.image_kind() == Some(ImageKind::Redis) { "/data" } else { "/" };
        from_root(self.config["WorkingDir"].as_str().filter(|given| !given.is_empty()).unwrap_or(of_image).as_ref())
    }

    fn root_name(&self) -> String {
        format!("{}.root", self.folder)
    }

    /// The folders of this computer that its processes can read: those of the system, and those in which its server and bash are
    /// installed. None lies inside an earlier one.
    fn shared(&self) -> Vec<PathBuf> {
        let server = self.image_kind().and_then(|kind| installed(self, kind).ok());
        let programs = server.map(|server| server.program().to_owned()).into_iter().chain(find_program("bash"));
        let mut candidates = Vec::from(SHARED.map(PathBuf::from));
        for program in programs {
            let behind_links = fs::canonicalize(&program).ok();
            for file in behind_links.into_iter().chain([program]) {
                let Some(prefix) = file.parent().and_then(Path::parent) else { continue };
                candidates.extend(["bin", "lib", "sbin", "share"].map(|name| prefix.join(name)));
            }
        }
        let mut shared = Vec::<PathBuf>::new();
        for folder in candidates {
            if folder.exists() && !shared.iter().any(|known| folder.starts_with(known)) {
                shared.push(folder);
            }
        }
        shared
    }
}

/// What a container's root folder has before anything is mounted. All paths are those inside the container.
#[derive(Default)]
struct RootLayout {
    /// Empty files and folders, each with whether it is a file.
    places: Vec<(PathBuf, bool)>,
    /// Symbolic links, each with its target.
    links: Vec<(PathBuf, PathBuf)>,
}

impl RootLayout {
    fn add_folder(&mut self, folder: PathBuf) {
        self.places.push((folder, false));
    }

    /// Adds what a real process needs of this computer: devices, the stand-in's own folder, and the `shared` folders.
    fn add_system(&mut self, own_folder: &Path, shared: Vec<PathBuf>) {
        self.places.extend(DEVICES.map(|device| (device.into(), true)));
        self.add_folder(own_folder.to_owned());
        for (name, descriptor) in [("fd", ""), ("stdin", "/0"), ("stdout", "/1"), ("stderr", "/2")] {
            self.links.push((Path::new("/dev").join(name), format!("/proc/self/fd{descriptor}").into()));
        }
        for folder in shared {
            // Many systems have `/bin` and `/lib` as links into `/usr`.
            let is_of_system = SHARED.iter().any(|usual| folder == Path::new(usual));
            match fs::read_link(&folder) {
                Ok(target) if is_of_system => self.links.push((folder, target)),
                _ => self.add_folder(folder),
            }
        }
    }

    /// Creates the files, folders and links below `root`.
    fn write(self, root: &Path) -> io::Result<()> {
        for (place, is_file) in self.places {
            let place = below(root, &place);
            if is_file {
                fs::create_dir_all(place.parent().unwrap_or(root))?;
                fs::write(place, "")?;
            } else {
                fs::create_dir_all(place)?;
            }
        }
        self.links.into_iter().try_for_each(|(link, target)| symlink(target, below(root, &link)))
    }
}

impl Engine {
    /// Lets `write` make a file or a folder with this name. `key` stands for what it writes. Returns the path at which programs see it.
    pub(crate) fn make<E: Display>(
        &self,
        name: &str,
        key: u64,
        write: impl FnOnce(&Path) -> Result<(), E> + 'static,
    ) -> Result<String, FilesError> {
        let path = self.folder.0.join(name);
        let write = move |path: &Path| write(path).map_err(|error| error.to_string());
        let written = match Programs::current() {
            Some(programs) => programs.processes.borrow_mut().write_file(stable_hash(&(name, key)), path, write),
            None => write(&path),
        };
        written.map_err(FilesError::NotWritten)?;
        Ok(format!("{}/{name}", self.folder.1))
    }

    /// The real path for one that the run's programs have. They may have written there, so they must have caught up.
    fn real(&self, path: &Path) -> PathBuf {
        Programs::current().iter().filter(|_| path.starts_with(TEMPORARY)).for_each(|programs| drop(programs.direct()));
        Programs::real_path(path)
    }

    /// The path that the run's programs have for the source of a mount.
    fn source(&self, mount: &Mount) -> PathBuf {
        match mount.source.contains('/') {
            true => mount.source.clone().into(),
            false => format!("{}/{}", self.folder.1, volume(&mount.source)).into(),
        }
    }

    /// The path that the run's programs have for a path in a container.
    fn outer_path(&self, container: &Container, path: &Path) -> PathBuf {
        let mounts = container.mounts().into_iter().filter(|mount| path.starts_with(&mount.target));
        match mounts.max_by_key(|mount| mount.target.as_os_str().len()) {
            Some(mount) => below(&self.source(&mount), path.strip_prefix(&mount.target).unwrap_or(path)),
            None => below(&Path::new(&self.folder.1).join(container.root_name()), path),
        }
    }

    /// Makes a container's root folder, with its usual folders and an empty file or folder at the target of each mount.
    pub(crate) fn make_root(&self, container: &Container) -> Result<(), FilesError> {
        let mut root = RootLayout::default();
        OWN.into_iter().for_each(|folder| root.add_folder(folder.into()));
        root.add_folder(container.working_folder());
        for folder in texts(&container.config["HostConfig"]["Tmpfs"]) {
            root.add_folder(from_root(folder.as_ref()));
        }
        for mount in container.mounts() {
            let is_volume = !mount.source.contains('/');
            if is_volume {
                self.make(&volume(&mount.source), 0, |folder| fs::create_dir_all(folder).map_err(at(folder)))?;
            }
            let is_file = !is_volume && self.real(&self.source(&mount)).is_file();
            root.places.push((mount.target, is_file));
        }
        if !clock::is_simulated() {
            root.add_system(&self.folder.0, container.shared());
        }
        let key = stable_hash(&root.places);
        self.make(&container.root_name(), key, |folder| root.write(folder).map_err(at(folder)))?;
        Ok(())
    }

    /// Lets a process run in the container's root folder, if this computer can. `folder` replaces its working folder.
    pub(crate) fn confine(&self, container: &Container, launch: &mut Launch, folder: Option<&str>) {
        let root = Path::new(&self.folder.1).join(container.root_name());
        let working = folder.map_or_else(|| container.working_folder(), |folder| from_root(folder.as_ref()));
        if clock::is_simulated() {
            launch.private_root = Some(self.simulated_root(container, root));
            launch.command.current_dir(self.outer_path(container, &working));
        } else if let Some(programs) = &*NAMESPACES {
            let mut outer = in_namespace(programs, &self.real_mounts(container, &root), [&root, &working]);
            outer.arg(launch.command.get_program()).args(launch.command.get_args()).env_clear();
            outer.envs(launch.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
            launch.command = outer;
            // The namespace has made it another user already.
            launch.refuses_root = false;
        } else {
            launch.command.current_dir(self.outer_path(container, &working));
        }
    }

    /// The file system that the simulator shows to a container's processes, whose root folder is `root`.
    fn simulated_root(&self, container: &Container, root: PathBuf) -> PrivateRoot {
        let mut private = PrivateRoot { folder: root, shared: container.shared(), ..PrivateRoot::default() };
        private.shared.extend(["/dev", "/sys"].map(PathBuf::from));
        for mount in container.mounts() {
            let source = self.source(&mount);
            let is_outside_run = !source.starts_with(TEMPORARY);
            if is_outside_run && !mount.is_read_only {
                private.writable.extend(fs::canonicalize(Programs::real_path(&source)).ok());
            }
            private.mounts.push((mount.target, source));
        }
        private
    }

    /// The bind mounts that fill a container's `root` folder in real time, each with its options, its source and its target.
    fn real_mounts(&self, container: &Container, root: &Path) -> Vec<(&'static str, PathBuf, PathBuf)> {
        let mut shared = container.shared();
        shared.retain(|folder| !below(root, folder).is_symlink());
        let mut mounts = Vec::new();
        for folder in &shared {
            // Linux refuses to change the options of `/proc`.
            let options = if folder == "/proc" { "rbind" } else { "rbind,ro" };
            mounts.push((options, folder.clone(), below(root, folder)));
        }
        mounts.extend(DEVICES.map(|device| ("bind", device.into(), below(root, device.as_ref()))));
        for mount in container.mounts() {
            let source = self.source(&mount);
            let is_in_shared = shared.iter().any(|folder| mount.target.starts_with(folder));
            if source.exists() && !is_in_shared {
                let options = if mount.is_read_only { "rbind,ro" } else { "rbind" };
                mounts.push((options, source, below(root, &mount.target)));
            }
        }
        mounts.push(("bind", self.folder.0.clone(), below(root, &self.folder.0)));
        mounts
    }

    /// Unpacks a tar archive into a folder of the container.
    pub(crate) fn add_files(&self, container: &Container, folder: &str, archive: &[u8]) -> Result<(), FilesError> {
        for (name, mode, bytes) in unpacked(archive).map_err(FilesError::UnreadableArchive)? {
            let path = from_root(&Path::new(folder).join(name.strip_prefix("/").unwrap_or(&name)));
            container.copied.borrow_mut().extend(bytes.clone().map(|bytes| (path.clone(), bytes)));
            // The user's own folder gets no copy.
            let Ok(own) = self.outer_path(container, &path).strip_prefix(&self.folder.1).map(Path::to_owned) else {
                continue;
            };
            let depth = own.iter().count();
            self.make(&own.display().to_string(), stable_hash(&(mode, &bytes)), move |file| {
                // A process of the container may have made a link that leads out of it.
                if file.ancestors().take(depth).any(Path::is_symlink) {
                    return Ok(());
                }
                let Some(bytes) = bytes else { return fs::create_dir_all(file).map_err(at(file)) };
                let written = file.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(file, bytes));
                written
                    .and_then(|()| fs::set_permissions(file, fs::Permissions::from_mode(mode & 0o777 | 0o600)))
                    .map_err(at(file))
            })?;
        }
        Ok(())
    }

    /// A file or folder of the container as a tar archive, with its name and its metadata.
    pub(crate) fn archive_of(&self, container: &Container, path: &str) -> Option<(String, fs::Metadata, Vec<u8>)> {
        let path = from_root(path.as_ref());
        let (real, name) = (self.real(&self.outer_path(container, &path)), path.file_name()?);
        let (metadata, mut archive) = (real.symlink_metadata().ok()?, tar::Builder::new(Vec::new()));
        archive.follow_symlinks(false);
        // The real times and owners differ between runs.
        archive.mode(tar::HeaderMode::Deterministic);
        if metadata.is_dir() {
            archive.append_dir_all(name, &real)
        } else {
            archive.append_path_with_name(&real, name)
        }
        .ok()?;
        Some((name.display().to_string(), metadata, archive.into_inner().ok()?))
    }

    /// The bytes of the copied or mounted file with this path.
    pub(crate) fn file_at(&self, container: &Container, path: &Path) -> Option<Vec<u8>> {
        self.files_at(container, path).remove(path)
    }

    /// The copied or mounted file with this path, or the files directly in this folder. A copied file hides a mounted one.
    pub(crate) fn files_at(&self, container: &Container, path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let is_wanted = |file: &Path| file == path || file.parent() == Some(path);
        let mut found = BTreeMap::new();
        for mount in container.mounts() {
            let place = if is_wanted(&mount.target) {
                mount.target
            } else if path.starts_with(&mount.target) {
                path.to_owned()
            } else {
                continue;
            };
            let real = self.real(&self.outer_path(container, &place));
            let entries = fs::read_dir(&real).into_iter().flatten().flatten();
            let inner = entries.map(|entry| (place.join(entry.file_name()), entry.path()));
            for (name, real) in inner.chain(iter::once((place.clone(), real))) {
                if is_wanted(&name)
                    && real.is_file()
                    && let Ok(bytes) = fs::read(real)
                {
                    found.insert(name, bytes);
                }
            }
        }
        for (name, bytes) in container.copied.borrow().iter().filter(|(name, _)| is_wanted(name)) {
            found.insert(name.clone(), bytes.clone());
        }
        found
    }

    /// The text with a copy in place of each of the container's files that its processes cannot find under its own path.
    pub(crate) fn with_real_files(&self, container: &Container, text: &str) -> Result<String, FilesError> {
        let is_separator = |one: char| one.is_whitespace() || "\"';<=".contains(one);
        let mut changed = String::new();
        for part in text.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            match self.copy_if_hidden(container, word)? {
                Some(copy) => changed += &part.replacen(word, &copy, 1),
                None => changed += part,
            }
        }
        Ok(changed)
    }

    /// If a word is the path of a file of the container that its processes cannot find there, copies it and returns the copy's path.
    fn copy_if_hidden(&self, container: &Container, word: &str) -> Result<Option<String>, FilesError> {
        let path = Path::new(word);
        // In real time, the folders of this computer are mounted over those of the container.
        let is_covered = !clock::is_simulated() && SHARED.iter().any(|folder| path.starts_with(folder));
        let is_hidden = word.starts_with('/') && (!are_private() || is_covered);
        if !is_hidden {
            return Ok(None);
        }
        let Some(bytes) = self.file_at(container, path) else { return Ok(None) };
        let name = format!("{}-{:.12}", container.folder, identifier(&word));
        let copy = self.make(&name, stable_hash(&bytes), |file| {
            fs::write(file, bytes).map_err(at(file))?;
            fs::set_permissions(file, fs::Permissions::from_mode(0o755)).map_err(at(file))
        })?;
        Ok(Some(copy))
    }

    /// Removes folders of the stand-in, if they exist.
    pub(crate) fn remove_folders(&self, names: impl IntoIterator<Item = String>) -> Result<(), FilesError> {
        let remove =
            |folder: &Path| if folder.exists() { fs::remove_dir_all(folder).map_err(at(folder)) } else { Ok(()) };
        names.into_iter().try_for_each(|name| self.make(&name, 1, remove).map(drop))
    }

    pub(crate) fn remove_files(&self, container: &Container) -> Result<(), FilesError> {
        self.remove_folders([container.folder.clone(), container.root_name()])
    }
}

/// The name and the mode of each file and folder, and the bytes of a file.
type Unpacked = Vec<(PathBuf, u32, Option<Vec<u8>>)>;

fn unpacked(archive: &[u8]) -> io::Result<Unpacked> {
    let plain: Box<dyn Read> = if archive.starts_with(&[0x1f, 0x8b]) {
        Box::new(flate2::read::GzDecoder::new(archive))
    } else {
        Box::new(archive)
    };
    let mut all = Vec::new();
    for entry in tar::Archive::new(plain.take(MAX_FILES)).entries()? {
        let (mut entry, mut bytes) = (entry?, Vec::new());
        let kind = entry.header().entry_type();
        if kind.is_file() || kind.is_dir() {
            entry.read_to_end(&mut bytes)?;
            all.push((
                entry.path()?.into_owned(),
                entry.header().mode().unwrap_or(0o644),
                kind.is_file().then_some(bytes),
            ));
        }
    }
    Ok(all)
}
