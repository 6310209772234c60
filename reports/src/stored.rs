//! The large files of a run. Each is plain, or compressed with `.zst` after its name.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};

/// The files that may be compressed.
pub const LARGE: [&str; 5] = ["groups.jsonl", "history.jsonl", "observations.jsonl", "series.csv", "trace.bin"];

/// The path of a file once it is compressed.
pub fn compressed(path: &Path) -> PathBuf {
    path.with_added_extension("zst")
}

/// Whether a file exists in either form.
pub fn exists(path: &Path) -> bool {
    path.exists() || compressed(path).exists()
}

/// Opens a file in either form.
pub fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    Ok(match File::open(path) {
        Err(_) if let Ok(file) = File::open(compressed(path)) => {
            Box::new(BufReader::with_capacity(1 << 16, zstd::Decoder::new(file)?))
        }
        plain => Box::new(BufReader::new(plain?)),
    })
}

/// Reads a file in either form.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    if path.exists() {
        return fs::read(path);
    }
    // Counting first is quick, and a buffer that doubles would need up to three times the memory.
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(io::copy(&mut open(path)?, &mut io::sink())? as usize)?;
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A file that is being written, and can change to the compressed form midway.
pub struct Sink {
    path: PathBuf,
    file: File,
    encoder: Option<zstd::Encoder<'static, File>>,
    length: u64,
}

impl std::fmt::Debug for Sink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

impl Sink {
    /// Creates a plain file.
    pub fn create(path: &Path) -> io::Result<Sink> {
        Ok(Sink { path: path.to_owned(), file: File::create(path)?, encoder: None, length: 0 })
    }

    /// The bytes written so far, before compression.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// Compresses what has been written and all that follows.
    pub fn compress(&mut self) -> io::Result<()> {
        if self.encoder.is_none() {
            self.file = File::create(compressed(&self.path))?;
            let encoder = self.encoder.insert(zstd::Encoder::new(self.file.try_clone()?, 1)?);
            encoder.include_checksum(true)?;
            io::copy(&mut File::open(&self.path)?, encoder)?;
            fs::remove_file(&self.path)?;
        }
        Ok(())
    }

    /// Completes the file.
    pub fn finish(&mut self) -> io::Result<()> {
        self.encoder.as_mut().map_or(Ok(()), zstd::Encoder::do_finish)
    }

    /// Completes the file and moves it to `path`, behind a header. Frames of zstd may follow each other.
    pub fn finish_as(mut self, path: &Path, header: &[u8]) -> io::Result<()> {
        self.finish()?;
        let (from, to, header) = match self.encoder {
            Some(_) => (compressed(&self.path), compressed(path), zstd::encode_all(header, 1)?),
            None => (self.path, path.to_owned(), header.to_vec()),
        };
        io::copy(&mut header.chain(File::open(&from)?), &mut File::create(to)?)?;
        fs::remove_file(from)
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.encoder.as_mut().map_or_else(|| self.file.write(bytes), |encoder| encoder.write(bytes))?;
        self.length += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Writes the plain form of each large file of `folder` into `out`, which may be the same folder.
pub(crate) fn unpack(folder: &Path, out: &Path) -> Result<(), crate::ReportError> {
    fs::create_dir_all(out).map_err(crate::ReportError::io(out))?;
    for name in LARGE.into_iter().filter(|name| exists(&folder.join(name))) {
        let (from, part) = (folder.join(name), out.join(name).with_added_extension("part"));
        let copy =
            || io::copy(&mut open(&from)?, &mut File::create(&part)?).and_then(|_| fs::rename(&part, out.join(name)));
        copy().map_err(crate::ReportError::io(&from))?;
    }
    Ok(())
}
