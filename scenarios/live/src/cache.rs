//! The folder for downloads, and the package managers that fill it.

use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::hunt::quoted;
use crate::real::at;

pub(crate) fn folder() -> Result<PathBuf, String> {
    let places = [("TRIBUNAL_CACHE", ""), ("XDG_CACHE_HOME", "tribunal"), ("HOME", ".cache/tribunal")];
    let found =
        places.iter().find_map(|(name, below)| Some(std::path::absolute(std::env::var_os(name)?).ok()?.join(below)));
    found.ok_or("there is no folder for downloads: set TRIBUNAL_CACHE".to_owned())
}

/// Adds a file or folder whole or not at all. `make` gets a scratch folder and the path to fill. Another process may be first.
pub(crate) fn publish(folder: &Path, make: impl FnOnce(&Path, &Path) -> Result<(), String>) -> Result<(), String> {
    let scratch = tempfile::tempdir_in(folder.parent().unwrap_or(folder)).map_err(at(folder))?;
    let part = scratch.path().join("part");
    make(scratch.path(), &part)?;
    fs::rename(part, folder).or_else(|error| if folder.exists() { Ok(()) } else { Err(at(folder)(error)) })
}

/// The command that copies artifacts, a logger and their dependencies `into` a folder. Its project file goes into `scratch`.
pub(crate) fn maven(artifacts: &[[&str; 3]], scratch: &Path, into: &Path) -> Result<Command, String> {
    let named = |[group, name, version]: &[&str; 3]| {
        format!("<groupId>{group}</groupId><artifactId>{name}</artifactId><version>{version}</version>")
    };
    let all = artifacts.iter().chain(&[["org.slf4j", "slf4j-simple", "1.7.36"]]);
    let all = String::from_iter(all.map(|one| format!("<dependency>{}</dependency>", named(one))));
    let own = named(&["tribunal", "download", "1"]);
    let pom = format!("<project><modelVersion>4.0.0</modelVersion>{own}<dependencies>{all}</dependencies></project>");
    fs::write(scratch.join("pom.xml"), pom).map_err(at(scratch))?;
    let mut maven = Command::new("mvn");
    maven.args(["--batch-mode", "dependency:copy-dependencies", &format!("-DoutputDirectory={}", into.display())]);
    maven.envs(std::env::var_os("JAVA_HOME").and_then(|home| Some(("JAVA_HOME", std::path::absolute(home).ok()?))));
    maven.current_dir(scratch);
    Ok(maven)
}

/// Runs a package manager or compiler, and shows what it downloads. The inner error quotes why it has failed.
pub(crate) fn run(mut command: Command) -> io::Result<Result<(), String>> {
    let (output, writer) = io::pipe()?;
    let mut child = command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
    drop(command);
    let mut others = Vec::new();
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        let jar = line
            .split_once(".jar ")
            .filter(|_| line.contains("Downloaded from"))
            .and_then(|(url, _)| url.rsplit('/').next());
        match jar.or(line.strip_prefix("Collecting ")).or(line.strip_prefix("go: downloading ")) {
            Some(package) => eprintln!("  {}", tribunal_language::text::one_line(package)),
            None => others.push(line),
        }
    }
    let why = others.iter().find(|line| line.contains("[ERROR]")).cloned().unwrap_or_else(|| others.join("\n"));
    Ok(child.wait()?.success().then_some(()).ok_or(quoted(&why)))
}
