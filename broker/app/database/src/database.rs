//! A database, and what a call leaves on the disk.

use std::future::Future;
use std::rc::Rc;

use bytes::Bytes;
use rusqlite::{Connection, OpenFlags};
use tokio::sync::Mutex;
use tribunal_app::{Context, DiskError};
use tribunal_contract::{Disk, FileId, SortedMap};

use crate::vfs::{self, Change};

/// The settings of every connection. A commit is durable when SQLite returns.
const SETTINGS: &str = "PRAGMA synchronous = FULL; PRAGMA temp_store = MEMORY;";

/// An SQLite database of an application. A clone is the same database.
///
/// SQL that reads a clock or draws random numbers (`CURRENT_TIMESTAMP`, `random()`) differs between two runs of a seed: pass
/// `ctx.now()` and `ctx.random()` as parameters instead.
#[derive(Clone, Debug)]
pub struct Database(Rc<Mutex<Open>>);

/// The reason that a call of a database failed.
#[derive(Debug)]
pub enum DatabaseError {
    /// SQLite's error. A transaction that it ended is rolled back.
    Sql(rusqlite::Error),
    /// The disk has failed. It is unknown whether the transaction is stored; open the database again to find out.
    Disk(DiskError),
    /// An earlier call has failed on the disk, or was dropped before its data was there. Open the database again.
    Closed,
}

impl core::fmt::Display for DatabaseError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            DatabaseError::Sql(error) => error.fmt(f),
            DatabaseError::Disk(error) => write!(f, "the database's disk has failed: {error}"),
            DatabaseError::Closed => f.write_str("an earlier call did not end: open the database again"),
        }
    }
}

impl core::error::Error for DatabaseError {}

impl From<rusqlite::Error> for DatabaseError {
    fn from(error: rusqlite::Error) -> DatabaseError {
        DatabaseError::Sql(error)
    }
}

impl From<DiskError> for DatabaseError {
    fn from(error: DiskError) -> DatabaseError {
        DatabaseError::Disk(error)
    }
}

/// Adds [`OpenDatabase::database`] to [`Context`].
pub trait OpenDatabase {
    /// Opens a database among the files of this process, or makes an empty one. What a crash has left half done is rolled
    /// back. Open a database once, and clone it for other tasks.
    ///
    /// # Errors
    /// If the disk fails, or the file is no database.
    fn database(&self, name: &str) -> impl Future<Output = Result<Database, DatabaseError>>;
}

impl OpenDatabase for Context {
    async fn database(&self, name: &str) -> Result<Database, DatabaseError> {
        let mut open = match self.folder() {
            Some(folder) => {
                let connection = Connection::open(folder.join(name))?;
                Open { connection, simulated: None, is_closed: false }
            }
            None => simulated(self, name).await?,
        };
        // A write-ahead log is a property of the file, and cannot be turned off while another connection has it open.
        let mode = |row: &rusqlite::Row<'_>| row.get::<_, String>(0);
        if open.simulated.is_some() || open.connection.pragma_query_value(None, "journal_mode", mode)? != "wal" {
            open.connection.execute_batch("PRAGMA journal_mode = TRUNCATE;")?;
        }
        open.connection.execute_batch(SETTINGS)?;
        open.store().await?;
        Ok(Database(Rc::new(Mutex::new(open))))
    }
}

impl Database {
    /// Runs SQL. When this returns, what was committed is durable. Calls of several tasks follow one another, and within a
    /// call nothing else of the application happens, so one call is a good place for a transaction
    /// (`sql.transaction()?`).
    ///
    /// # Errors
    /// The error of `work`, or of the disk.
    pub async fn call<T>(&self, work: impl FnOnce(&mut Connection) -> rusqlite::Result<T>) -> Result<T, DatabaseError> {
        let mut open = self.0.lock().await;
        if open.is_closed {
            return Err(DatabaseError::Closed);
        }
        let result = work(&mut open.connection);
        open.store().await?;
        Ok(result?)
    }
}

/// An open database.
#[derive(Debug)]
struct Open {
    // The connection is closed first, because closing it may still use the volume.
    connection: Connection,
    simulated: Option<Simulated>,
    is_closed: bool,
}

/// The place of a database's files in the simulator.
#[derive(Debug)]
struct Simulated {
    context: Context,
    volume: u32,
    files: SortedMap<String, FileId>,
}

impl Drop for Simulated {
    fn drop(&mut self) {
        vfs::unmount(self.volume);
    }
}

async fn simulated(context: &Context, name: &str) -> Result<Open, DatabaseError> {
    let mut files = SortedMap::new();
    for file in [name.to_owned(), format!("{name}-journal")] {
        if let Some(bytes) = context.disk().read(&file).await? {
            files.insert(file, bytes.to_vec());
        }
    }
    let failed = |error: std::io::Error| {
        let code = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_CANTOPEN);
        rusqlite::Error::SqliteFailure(code, Some(error.to_string()))
    };
    let (volume, vfs) = vfs::mount(files, context.random()).map_err(failed)?;
    let simulated = Simulated { context: context.clone(), volume, files: SortedMap::new() };
    let connection = Connection::open_with_flags_and_vfs(vfs::path(volume, name), OpenFlags::default(), &*vfs)?;
    Ok(Open { connection, simulated: Some(simulated), is_closed: false })
}

impl Open {
    /// Does to the disk what SQLite did to its files, and waits for each sync.
    async fn store(&mut self) -> Result<(), DatabaseError> {
        let Some(simulated) = &mut self.simulated else { return Ok(()) };
        let mut changes = vfs::take_changes(simulated.volume).into_iter().peekable();
        // If this future is dropped on the way, the files in memory are ahead of the disk for good.
        self.is_closed = changes.peek().is_some();
        while changes.peek().is_some() {
            let mut batch = Vec::new();
            while let Some(change) = changes.next_if(|change| !matches!(change, Change::Sync(_))) {
                batch.push(change);
            }
            simulated.write(batch).await?;
            if let Some(Change::Sync(file)) = changes.next() {
                simulated.sync(&file).await?;
            }
        }
        self.is_closed = false;
        Ok(())
    }
}

impl Simulated {
    async fn write(&mut self, changes: Vec<Change>) -> Result<(), DiskError> {
        if changes.is_empty() {
            return Ok(());
        }
        let names = changes.iter().any(|change| matches!(change, Change::Create(_) | Change::Delete(_)));
        let mut files = std::mem::take(&mut self.files);
        let (files, result) = self
            .context
            .disk()
            .with(move |disk| {
                let result = changes.into_iter().try_for_each(|change| perform(change, &mut files, disk));
                (files, result)
            })
            .await;
        self.files = files;
        result?;
        // SQLite's own file system syncs the folder before it relies on a journal's name.
        if names { self.context.disk().sync_dir("").await } else { Ok(()) }
    }

    async fn sync(&mut self, name: &str) -> Result<(), DiskError> {
        let (name, known) = (name.to_owned(), self.files.get(name).copied());
        let file = match known {
            Some(file) => file,
            None => {
                let path = name.clone();
                let file = self.context.disk().with(move |disk| disk.open(&path)).await?;
                self.files.insert(name, file);
                file
            }
        };
        self.context.disk().sync(file).await
    }
}

fn perform(change: Change, files: &mut SortedMap<String, FileId>, disk: &mut dyn Disk) -> Result<(), DiskError> {
    let mut open = |name: String, disk: &mut dyn Disk| match files.get(&name) {
        Some(file) => Ok(*file),
        None => {
            let file = disk.open(&name)?;
            files.insert(name, file);
            Ok(file)
        }
    };
    match change {
        Change::Create(name) => {
            let file = disk.create(&name)?;
            files.insert(name, file);
            Ok(())
        }
        Change::Delete(name) => {
            files.remove(&name).into_iter().for_each(|file| disk.close(file));
            disk.remove(&name)
        }
        Change::SetLen(name, len) => {
            let file = open(name, disk)?;
            let now = disk.len(file)?;
            match len.checked_sub(now) {
                None => disk.truncate(file, len),
                Some(0) => Ok(()),
                Some(_) => disk.write(file, len - 1, Bytes::from_static(&[0])),
            }
        }
        Change::Write(name, position, data) => {
            let file = open(name, disk)?;
            disk.write(file, position, data)
        }
        Change::Sync(_) => Ok(()),
    }
}
