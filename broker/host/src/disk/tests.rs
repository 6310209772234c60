use proptest::prelude::*;

use super::*;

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
    let read_only = Arc::new(File::open(folder.path().join("a")).unwrap());
    let whole = std::mem::replace(&mut files.get(file).unwrap().file, read_only);
    assert_eq!(files.create("b"), Err(DiskError::Io));
    files.get(file).unwrap().file = whole;
    assert_eq!(files.append(file, Bytes::from("3")), Err(DiskError::Io));
    assert!(files.is_due() && files.end_turn().is_err() && files.end_turn().is_err());
    assert_eq!(in_system(&folder), b"1");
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
