//! Downloads jars with Maven, and verifies them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

use super::CacheError;
use crate::{FileError, at};

/// Without a version, each release of Maven would choose another.
const PLUGIN: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0";

/// A download of artifacts, a logger and their dependencies.
pub struct Maven {
    project: PathBuf,
    /// The file in which Maven lists the jars, by their paths in its local repository.
    classpath: PathBuf,
}

impl Maven {
    /// Writes the project file into `scratch`.
    pub fn new(artifacts: &[[&str; 3]], scratch: &Path) -> Result<Maven, FileError> {
        let named = |[group, name, version]: &[&str; 3]| {
            format!("<groupId>{group}</groupId><artifactId>{name}</artifactId><version>{version}</version>")
        };
        let all = artifacts.iter().chain(&[["org.slf4j", "slf4j-simple", "1.7.36"]]);
        let all = String::from_iter(all.map(|one| format!("<dependency>{}</dependency>", named(one))));
        let own = named(&["tribunal", "download", "1"]);
        let pom =
            format!("<project><modelVersion>4.0.0</modelVersion>{own}<dependencies>{all}</dependencies></project>");
        let project = scratch.join("pom.xml");
        fs::write(&project, pom).map_err(at(&project))?;
        Ok(Maven { project, classpath: scratch.join("classpath.txt") })
    }

    /// The command that copies the jars `into` a folder. By default Maven 3 only warns of a download with a wrong checksum.
    pub fn command(&self, into: &Path) -> Command {
        let mut maven = Command::new("mvn");
        maven.args(["--batch-mode", "--strict-checksums", "--file"]).arg(&self.project);
        maven.args([format!("{PLUGIN}:copy-dependencies"), format!("-DoutputDirectory={}", into.display())]);
        maven.args([format!("{PLUGIN}:build-classpath"), format!("-Dmdep.outputFile={}", self.classpath.display())]);
        maven.arg("-DoutputEncoding=UTF-8");
        maven.envs(std::env::var_os("JAVA_HOME").and_then(|home| Some(("JAVA_HOME", std::path::absolute(home).ok()?))));
        maven
    }

    /// What the repositories have said of an artifact's versions, after the command has run for its version `RELEASE`.
    pub fn metadata(&self, name: &str) -> Option<String> {
        let classpath = fs::read_to_string(&self.classpath).ok()?;
        let folder = std::env::split_paths(&classpath)
            .find_map(|jar| jar.ancestors().nth(2).filter(|folder| folder.ends_with(name)).map(Path::to_owned))?;
        let files = fs::read_dir(folder)
            .ok()?
            .flatten()
            .map(|one| one.path())
            .filter(|file| file.extension().is_some_and(|end| end == "xml"));
        Some(files.filter_map(|file| fs::read_to_string(file).ok()).collect())
    }

    /// Checks the jars after the command has run. Maven itself trusts those that its local repository already had.
    pub fn verify(&self) -> Result<(), CacheError> {
        let classpath = fs::read_to_string(&self.classpath).map_err(at(&self.classpath))?;
        for jar in std::env::split_paths(classpath.trim_end()) {
            // A jar that the user has built and installed has no checksum.
            let Ok(published) = fs::read_to_string(jar.with_added_extension("sha1")) else { continue };
            let found = digest(&SHA1_FOR_LEGACY_USE_ONLY, &fs::read(&jar).map_err(at(&jar))?);
            let found = String::from_iter(found.as_ref().iter().map(|byte| format!("{byte:02x}")));
            if !published.to_lowercase().contains(&found) {
                return Err(CacheError::WrongChecksum(jar));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jar_that_was_damaged_in_the_local_repository_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let (maven, jar) = (Maven::new(&[], folder.path()).unwrap(), folder.path().join("a.jar"));
        fs::write(&maven.classpath, jar.to_str().unwrap()).unwrap();
        fs::write(folder.path().join("a.jar.sha1"), "a9993e364706816aba3e25717850c26c9cd0d89d  a.jar\n").unwrap();
        fs::write(&jar, "abc").unwrap();
        maven.verify().unwrap();
        fs::write(&jar, "abd").unwrap();
        assert!(maven.verify().unwrap_err().to_string().contains("a.jar has a wrong checksum"));
    }
}
