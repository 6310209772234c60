//! The error of the installation of a client library.

use std::io;

use tribunal_hosts::FileError;
use tribunal_hosts::cache::CacheError;
use tribunal_language::Library;

/// Why a client library is not installed. Each message continues a sentence that begins with the library's name.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// The user's own build does not exist.
    #[error("cannot be read ({0}): give a path from the working folder")]
    UnreadableBuild(io::Error),
    /// The user's own build is not one of the Java client.
    #[error("has neither classes nor exactly one kafka-clients jar: give the path of the jar")]
    NoJar,
    /// A tool of the library's language is missing.
    #[error("needs {}, but {program} cannot be run ({error}): install it", toolchain_of(*library))]
    ToolNotRun {
        /// The client library.
        library: Library,
        /// The name or path of the executable.
        program: String,
        /// The underlying error.
        error: io::Error,
    },
    /// The interpreter does not tell its version.
    #[error("needs {}, but {program} is too old or fails: install it{quote}", toolchain_of(*library))]
    ToolTooOld {
        /// The client library.
        library: Library,
        /// The name or path of the executable.
        program: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// The package manager or the compiler has failed.
    #[error("cannot be installed: check the version, the network and {}{quote}", toolchain_of(*library))]
    StepFailed {
        /// The client library.
        library: Library,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// A downloaded jar is damaged.
    #[error("cannot be installed: {0}")]
    Unverified(CacheError),
    /// The chosen Python cannot be run.
    #[error("needs {program}, which cannot be run ({error})")]
    PythonNotRun {
        /// The name or path of the executable.
        program: String,
        /// The underlying error.
        error: io::Error,
    },
    /// The release needs one of these minor versions of Python 3, the best one first.
    #[error("needs Python {}, for which it has a wheel: put python3.{} on PATH, or install uv, which downloads it", python_versions(.0), .0[0])]
    NeedsPython(Vec<u32>),
    /// The release is too old for its driver.
    #[error("has wheels only up to Python 3.{newest}, but its driver needs 3.{needed}: choose a later release")]
    OnlyOldWheels {
        /// The newest minor version of Python 3 with a wheel.
        newest: u32,
        /// The oldest one that the driver runs on.
        needed: u32,
    },
    /// The cache cannot keep the library.
    #[error(transparent)]
    Cache(#[from] CacheError),
    /// A file of the driver cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
}

/// What the installation of a library needs on this computer.
fn toolchain_of(library: Library) -> &'static str {
    match library {
        Library::Aiokafka => "Python 3.11 or later",
        Library::FranzGo | Library::Sarama => "Go",
        Library::Java => "JDK 17 or later and Maven",
        Library::Kafkajs => "Node.js 18 or later with npm",
        Library::Librdkafka => "Python 3.10 or later",
    }
}

/// Writes minor versions as `3.13 or 3.12`.
fn python_versions(minors: &[u32]) -> String {
    Vec::from_iter(minors.iter().map(|minor| format!("3.{minor}"))).join(" or ")
}
