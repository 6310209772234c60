use proptest::prelude::*;

use super::*;
use crate::descriptors::MOST_OPEN;

/// Files in turns, with an empty file `a`.
fn files() -> (tempfile::TempDir, Files, FileId) {
    let folder = tempfile::tempdir().unwrap();
    let (syncer, _) = Syncer::start("sync", Arc::default()).unwrap();
    let mut files = Files::new(folder.path().to_owned(), syncer, Arc::default()).in_turns();
    let file = files.create("a").unwrap();
    (folder, files, file)
}

fn append(files: &mut Files, file: FileId, texts: &[&'static str]) {
    for text in texts {
        files.append(file, Bytes::from(*text)).unwrap();
    }
}

fn in_system(folder: &tempfile::TempDir) -> Vec<u8> {
    fs::read(folder.path().join("a")).unwrap()
}

#[test]
fn appends_behind_the_first_wait_for_the_end_of_the_turn() {
    let (folder, mut files, file) = files();
    append(&mut files, file, &["1", "2", "3"]);
    assert_eq!(files.read(file, 1, 9).unwrap(), "23");
    assert!(files.is_due() && in_system(&folder) == b"1");
    files.end_turn().unwrap();
    append(&mut files, file, &["4"]);
    assert!(!files.is_due() && in_system(&folder) == b"1234");
}

#[test]
fn no_other_operation_overtakes_held_appends() {
    let operations: [fn(&mut Files, FileId); 6] = [
        |files, file| files.sync(file, SyncOp { class: 0, index: 0 }),
        |files, file| files.close(file),
        |files, _| _ = files.open("a"),
        |files, _| _ = files.create("b"),
        |files, _| _ = files.rename("b", "c"),
        |files, _| _ = files.remove("b"),
    ];
    for operation in operations {
        let (folder, mut files, file) = files();
        append(&mut files, file, &["1", "2"]);
        operation(&mut files, file);
        assert_eq!(in_system(&folder), b"12");
    }
}

#[test]
fn a_power_loss_spares_what_linux_has_written_back() {
    let (folder, mut files, file) = files();
    append(&mut files, file, &["1"]);
    files.end_turn().unwrap();
    files.get(file).unwrap().write_back(Instant::now() + DIRTY_FOR);
    append(&mut files, file, &["2"]);
    files.lose_power();
    drop(files);
    assert_eq!(in_system(&folder), b"1");
}

#[test]
fn a_power_loss_takes_held_appends() {
    let (folder, mut files, file) = files();
    append(&mut files, file, &["1", "2"]);
    files.lose_power();
    drop(files);
    assert_eq!(in_system(&folder), b"");
}

#[test]
fn lost_appends_fail_every_later_turn_and_change() {
    let (folder, mut files, file) = files();
    append(&mut files, file, &["1", "2"]);
    let path = folder.path().join("a");
    let read_only = files.descriptors.add(path.clone(), File::open(path).unwrap());
    let whole = std::mem::replace(&mut files.get(file).unwrap().handle, read_only);
    assert_eq!(files.create("b"), Err(DiskError::Io));
    files.get(file).unwrap().handle = whole;
    assert_eq!(files.append(file, Bytes::from("3")), Err(DiskError::Io));
    assert!(files.is_due() && files.end_turn().is_err() && files.end_turn().is_err());
    assert_eq!(in_system(&folder), b"1");
}

/// Uses so many other files that no earlier one has a descriptor.
fn use_other_files(files: &mut Files) {
    // As a broker does. Several of these tests run at once, and 1,024 descriptors are too few for them.
    crate::file_limit::raise_file_limit();
    for n in 0..3 * MOST_OPEN {
        files.create(&format!("other/{n}")).unwrap();
    }
}

#[test]
#[cfg(target_os = "linux")]
fn idle_files_have_no_descriptor() {
    let (folder, mut files, _) = files();
    use_other_files(&mut files);
    let targets = fs::read_dir("/proc/self/fd").unwrap().filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    let open = targets.filter(|target| target.starts_with(folder.path().canonicalize().unwrap())).count();
    assert!((1..=MOST_OPEN).contains(&open), "{open}");
}

#[test]
fn an_idle_file_follows_renames_of_itself_and_its_folder() {
    let (folder, mut files, _) = files();
    let [moved, neighbour] = ["t-1/a", "t-10/a"].map(|name| files.create(name).unwrap());
    use_other_files(&mut files);
    files.rename("t-1/a", "t-1/b").unwrap();
    files.rename("t-1", "gone").unwrap();
    append(&mut files, moved, &["1"]);
    append(&mut files, neighbour, &["10"]);
    assert_eq!(["gone/b", "t-10/a"].map(|name| fs::read_to_string(folder.path().join(name)).unwrap()), ["1", "10"]);
}

#[test]
fn an_idle_file_keeps_its_contents_when_it_is_replaced() {
    let replacements: [fn(&mut Files); 2] =
        [|files| _ = files.create("a").unwrap(), |files| files.rename("other/0", "a").unwrap()];
    for replace in replacements {
        let (folder, mut files, file) = files();
        append(&mut files, file, &["old"]);
        use_other_files(&mut files);
        replace(&mut files);
        use_other_files(&mut files);
        assert_eq!((files.read(file, 0, 9).unwrap(), in_system(&folder)), ("old".into(), Vec::new()));
    }
}

#[test]
fn a_removed_file_is_not_confused_with_its_successor() {
    let (folder, mut files, file) = files();
    files.remove("a").unwrap();
    files.create("a").unwrap();
    assert_eq!(files.append(file, Bytes::from("1")), Err(DiskError::NotFound));
    assert_eq!(in_system(&folder), b"");
}

#[test]
fn an_idle_file_that_another_program_removes_is_a_disk_error() {
    let (folder, mut files, file) = files();
    use_other_files(&mut files);
    fs::remove_file(folder.path().join("a")).unwrap();
    assert_eq!(files.append(file, Bytes::from("1")), Err(DiskError::Io));
}

#[test]
fn idle_files_are_synced_and_lose_power() {
    let folder = tempfile::tempdir().unwrap();
    let (syncer, mut synced) = Syncer::start("sync", Arc::default()).unwrap();
    let mut files = Files::new(folder.path().to_owned(), syncer, Arc::default());
    let (file, op) = (files.create("a").unwrap(), SyncOp { class: 0, index: 0 });
    append(&mut files, file, &["synced"]);
    use_other_files(&mut files);
    files.sync(file, op);
    assert_eq!(synced.blocking_recv(), Some((op, Ok(()))));
    append(&mut files, file, &[" and not"]);
    use_other_files(&mut files);
    files.lose_power();
    assert_eq!(in_system(&folder), b"synced");
}

proptest! {
    #[test]
    fn a_file_reads_the_same_whatever_is_held(steps in prop::collection::vec((0..12u8, 0..SMALL + 500), 0..80)) {
        let ((folder, mut files, file), mut model) = (files(), Vec::new());
        for (n, (what, size)) in steps.into_iter().enumerate() {
            let from = model.len().saturating_sub(size);
            match what {
                0 => files.end_turn().unwrap(),
                1 => {
                    files.truncate(file, from as u64).unwrap();
                    model.truncate(from);
                }
                2..5 => {
                    let until = model.len().min(from + 3_000);
                    prop_assert_eq!(&files.read(file, from as u64, 3_000).unwrap()[..], &model[from..until]);
                }
                _ => {
                    let data = vec![n as u8; size];
                    prop_assert_eq!(files.append(file, data.clone().into()), Ok(model.len() as u64));
                    model.extend(data);
                }
            }
        }
        drop(files);
        prop_assert_eq!(in_system(&folder), model);
    }
}
