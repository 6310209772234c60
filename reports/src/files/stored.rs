//! The large files of a run. Each is plain, or compressed with `.zst` after its name.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use tempfile::TempPath;

use crate::files::whole_file::part_beside;

/// The files that may be compressed.
pub const LARGE: [&str; 5] = ["groups.jsonl", "history.jsonl", "observations.jsonl", "series.csv", "trace.bin"];

/// The fastest of the ordinary levels of compression.
const ZSTD_LEVEL: i32 = 1;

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

/// A file that is being written, and can change to the compressed form midway. It gets its name when it is complete.
pub struct Sink {
    path: PathBuf,
    /// Where it is until then. `None` afterwards.
    part: Option<TempPath>,
    file: File,
    encoder: Option<zstd::Encoder<'static, File>>,
    length: u64,
    /// Whether a write has failed or a change of form is unfinished. Dropping the sink then discards the file.
    is_damaged: bool,
}

impl std::fmt::Debug for Sink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

impl Sink {
    /// Creates a plain file.
    pub fn create(path: &Path) -> io::Result<Sink> {
        let (file, part) = part_beside(path)?.into_parts();
        Ok(Sink { path: path.to_owned(), part: Some(part), file, encoder: None, length: 0, is_damaged: false })
    }

    /// The bytes written so far, before compression.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// Compresses what has been written and all that follows.
    pub fn compress(&mut self) -> io::Result<()> {
        if self.encoder.is_some() {
            return Ok(());
        }
        let Some(plain_part) = &self.part else { return Ok(()) };
        // An early return leaves this set, so that half a file never gets its name.
        self.is_damaged = true;
        let mut plain = File::open(plain_part)?;
        let (compressed_file, compressed_part) = part_beside(&self.path)?.into_parts();
        self.path = compressed(&self.path);
        self.file = compressed_file;
        // This removes the plain file, which stays readable while it is open.
        self.part = Some(compressed_part);
        let encoder = self.encoder.insert(zstd::Encoder::new(self.file.try_clone()?, ZSTD_LEVEL)?);
        encoder.include_checksum(true)?;
        io::copy(&mut plain, encoder)?;
        self.is_damaged = false;
        Ok(())
    }

    /// Completes the file.
    pub fn finish(&mut self) -> io::Result<()> {
        self.encoder.as_mut().map_or(Ok(()), zstd::Encoder::do_finish)?;
        if let Some(part) = self.part.take()
            && let Err(failed) = part.persist(&self.path)
        {
            self.part = Some(failed.path);
            return Err(failed.error);
        }
        Ok(())
    }

    /// Completes the file and moves it to `path`, behind a header. Frames of zstd may follow each other.
    pub fn finish_as(mut self, path: &Path, header: &[u8]) -> io::Result<()> {
        // Neither this file nor the new one may get its name by being dropped. Only the last step publishes the new one.
        self.is_damaged = true;
        self.encoder.as_mut().map_or(Ok(()), zstd::Encoder::do_finish)?;
        let (mut whole, header) = match self.encoder {
            Some(_) => (Sink::create(&compressed(path))?, zstd::encode_all(header, ZSTD_LEVEL)?),
            None => (Sink::create(path)?, header.to_vec()),
        };
        whole.is_damaged = true;
        let body = match self.part.take() {
            Some(part) => part,
            // The file has its name already. A `TempPath` removes it after the copy.
            None => TempPath::try_from_path(&self.path)?,
        };
        io::copy(&mut header.chain(File::open(&body)?), &mut whole.file)?;
        whole.finish()
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        if !self.is_damaged {
            _ = self.finish();
        }
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.encoder.as_mut().map_or_else(|| self.file.write(bytes), |encoder| encoder.write(bytes));
        let written = written.inspect_err(|_| self.is_damaged = true)?;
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
    // The operations come last, because they mark a long run's folder as complete.
    for name in LARGE.into_iter().chain(["operations.csv"]).filter(|name| exists(&folder.join(name))) {
        let (from, to) = (folder.join(name), out.join(name));
        let copy = || -> io::Result<()> {
            let part = part_beside(&to)?;
            io::copy(&mut open(&from)?, &mut part.as_file())?;
            part.persist(&to)?;
            Ok(())
        };
        copy().map_err(crate::ReportError::io(&from))?;
    }
    Ok(())
}
