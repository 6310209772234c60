//! Saved processes.

use tribunal_process::Processes;

use crate::run::{Run, SECOND};

#[test]
fn each_copy_has_the_saved_memory_threads_and_handlers_and_its_own_input() {
    let (folder, mut original) = (tempfile::tempdir().unwrap(), Run::for_snapshot("exec $PROGRAM prepared kept"));
    original.advance(5 * SECOND).unwrap();
    assert!(!Processes::can_restore(folder.path()));
    original.processes.save(original.tree, folder.path()).unwrap();
    assert!(Processes::can_restore(folder.path()));
    for input in ["a", "b"] {
        let mut copy = Run::on_host("false");
        copy.processes.restore(copy.tree, folder.path()).unwrap();
        copy.processes.write_input(copy.tree, input.as_bytes());
        copy.finish();
        assert_eq!(copy.output, format!("handled {input}ept ELF later\n"));
    }
}

#[test]
fn a_process_that_waits_for_another_is_not_saved() {
    let (folder, mut run) = (tempfile::tempdir().unwrap(), Run::for_snapshot("sleep 9; true"));
    run.advance(SECOND).unwrap();
    assert!(run.processes.save(run.tree, folder.path()).is_err());
}
