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

    /// The folders of this computer that its processes can read.
    fn shared(&self) -> Vec<PathBuf> {
        let server =
            self.image_kind().and_then(|kind| installed(self, kind).ok()).map(|server| server.program().to_owned());
        let programs = server
            .into_iter()
            .chain(find_program("bash"))
            .flat_map(|file| [fs::canonicalize(&file).ok(), Some(file)])
            .flatten();
        let prefixes = Vec::from_iter(programs.filter_map(|file| Some(file.parent()?.parent()?.to_owned())));
        let beside = prefixes.iter().flat_map(|prefix| ["bin", "lib", "sbin", "share"].map(|name| prefix.join(name)));
        let mut all = Vec::<PathBuf>::new();
        for folder in SHARED.map(PathBuf::from).into_iter().chain(beside).filter(|folder| folder.exists()) {
            all.extend((!all.iter().any(|known| folder.starts_with(known))).then_some(folder));
        }
        all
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

    /// Makes its root folder, with the places for its mounts.
    pub(crate) fn make_root(&self, container: &Container) -> Result<(), FilesError> {
        let mut places = Vec::from_iter(
            OWN.map(PathBuf::from).into_iter().chain([container.working_folder()]).map(|folder| (folder, false)),
        );
        places.extend(
            texts(&container.config["HostConfig"]["Tmpfs"]).iter().map(|folder| (from_root(folder.as_ref()), false)),
        );
        for mount in container.mounts() {
            if !mount.source.contains('/') {
                self.make(&volume(&mount.source), 0, |folder| fs::create_dir_all(folder).map_err(at(folder)))?;
            }
            places
                .push((mount.target.clone(), mount.source.contains('/') && self.real(&self.source(&mount)).is_file()));
        }
        let mut links = Vec::new();
        if !clock::is_simulated() {
            places.extend(
                DEVICES.map(|device| (device.into(), true)).into_iter().chain([(self.folder.0.clone(), false)]),
            );
            links.extend(
                [("fd", ""), ("stdin", "/0"), ("stdout", "/1"), ("stderr", "/2")]
                    .map(|(name, fd)| (Path::new("/dev").join(name), PathBuf::from(format!("/proc/self/fd{fd}")))),
            );
            for folder in container.shared() {
                match fs::read_link(&folder).ok().filter(|_| SHARED.iter().any(|usual| folder == Path::new(usual))) {
                    Some(target) => links.push((folder, target)),
                    None => places.push((folder, false)),
                }
            }
        }
        let key = stable_hash(&places);
        let write = move |root: &Path| {
            for (place, is_file) in places {
                let place = below(root, &place);
                fs::create_dir_all(if is_file { place.parent().unwrap_or(root) } else { &place })?;
                is_file.then(|| fs::write(place, "")).transpose()?;
            }
            links.into_iter().try_for_each(|(link, target)| symlink(target, below(root, &link)))
        };
        self.make(&container.root_name(), key, |root| write(root).map_err(at(root))).map(drop)
    }

    /// Lets a process run in the container's root folder, if this computer can. `folder` replaces its working folder.
    pub(crate) fn confine(&self, container: &Container, launch: &mut Launch, folder: Option<&str>) {
        let (root, mut shared) = (Path::new(&self.folder.1).join(container.root_name()), container.shared());
        let working = folder.map_or_else(|| container.working_folder(), |folder| from_root(folder.as_ref()));
        if clock::is_simulated() {
            let mut private = PrivateRoot::default();
            for mount in container.mounts() {
                let source = self.source(&mount);
                let real =
                    fs::canonicalize(Programs::real_path(&source)).ok().filter(|_| !source.starts_with(TEMPORARY));
                private.writable.extend(real.filter(|_| !mount.is_read_only));
                private.mounts.push((mount.target, source));
            }
            launch.command.current_dir(self.outer_path(container, &working));
            shared.extend(["/dev", "/sys"].map(PathBuf::from));
            (private.folder, private.shared) = (root, shared);
            launch.private_root = Some(private);
        } else if let Some(programs) = &*NAMESPACES {
            shared.retain(|folder| !below(&root, folder).is_symlink());
            // Linux refuses to change the options of `/proc`.
            let mut mounts =
                Vec::from_iter(shared.iter().map(|folder| {
                    (if folder == "/proc" { "rbind" } else { "rbind,ro" }, folder.clone(), folder.clone())
                }));
            mounts.extend(DEVICES.map(|device| ("bind", device.into(), device.into())));
            let own = container
                .mounts()
                .into_iter()
                .filter(|mount| !shared.iter().any(|folder| mount.target.starts_with(folder)));
            let own = own.map(|mount| {
                (if mount.is_read_only { "rbind,ro" } else { "rbind" }, self.source(&mount), mount.target)
            });
            mounts.extend(own.filter(|(_, source, _)| source.exists()).chain([(
                "bind",
                self.folder.0.clone(),
                self.folder.0.clone(),
            )]));
            mounts.iter_mut().for_each(|(.., target)| *target = below(&root, target));
            let mut outer = in_namespace(programs, &mounts, [&root, &working]);
            outer.arg(launch.command.get_program()).args(launch.command.get_args()).env_clear();
            outer.envs(launch.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
            (launch.command, launch.refuses_root) = (outer, false);
        } else {
            launch.command.current_dir(self.outer_path(container, &working));
        }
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

    /// The copied or mounted file with this path, or the files directly in this folder.
    pub(crate) fn files_at(&self, container: &Container, path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let is_wanted = |file: &Path| file == path || file.parent() == Some(path);
        let mut all = BTreeMap::new();
        for mount in
            container.mounts().into_iter().filter(|mount| is_wanted(&mount.target) || path.starts_with(&mount.target))
        {
            let place = if is_wanted(&mount.target) { mount.target } else { path.to_owned() };
            let real = self.real(&self.outer_path(container, &place));
            let inner = fs::read_dir(&real)
                .into_iter()
                .flatten()
                .flatten()
                .map(|one| (place.join(one.file_name()), one.path()));
            let own =
                inner.chain(iter::once((place.clone(), real))).filter(|(name, real)| is_wanted(name) && real.is_file());
            all.extend(own.filter_map(|(name, real)| Some((name, fs::read(real).ok()?))));
        }
        all.extend(
            container
                .copied
                .borrow()
                .iter()
                .filter(|(name, _)| is_wanted(name))
                .map(|(name, bytes)| (name.clone(), bytes.clone())),
        );
        all
    }

    /// The text with a copy in place of each of the container's files that its processes cannot find under its own path.
    pub(crate) fn with_real_files(&self, container: &Container, text: &str) -> Result<String, FilesError> {
        let is_separator = |one: char| one.is_whitespace() || "\"';<=".contains(one);
        let is_hidden = |word: &Path| {
            !are_private() || !clock::is_simulated() && SHARED.iter().any(|folder| word.starts_with(folder))
        };
        let parts = text.split_inclusive(is_separator).map(|part| {
            let word = part.trim_end_matches(is_separator);
            let file = (word.starts_with('/') && is_hidden(word.as_ref()))
                .then(|| self.files_at(container, word.as_ref()).remove(Path::new(word)));
            let Some(bytes) = file.flatten() else { return Ok(part.to_owned()) };
            let copy =
                self.make(&format!("{}-{:.12}", container.folder, identifier(&word)), stable_hash(&bytes), |file| {
                    fs::write(file, bytes)
                        .and_then(|()| fs::set_permissions(file, fs::Permissions::from_mode(0o755)))
                        .map_err(at(file))
                })?;
            Ok(part.replacen(word, &copy, 1))
        });
        parts.collect()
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
