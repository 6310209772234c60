//! The brokers' disk against the specification that the hosts' disk and real file systems are held to.

mod specification;

use tribunal_contract::{Disk, DiskError, SortedSet, SyncOp};

use self::specification::{NAMES, Program, Step};
use super::NodeDisk;
use crate::{DiskConfig, DiskOp, Repeat, Seed};

fn perform(disk: &mut NodeDisk, step: &Step) -> Result<(), DiskError> {
    let ([name, other], op) = ([step.name, step.other].map(|at| NAMES[at]), SyncOp { class: 0, index: 0 });
    let file = if step.call == "create" { disk.create(name) } else { disk.open(name) }?;
    let bytes = vec![step.byte; step.range.len()].into();
    match step.call {
        "append" => _ = disk.append(file, bytes)?,
        "failed-fsync" => {
            disk.fail(DiskOp::Sync, DiskError::Io, Repeat::Once);
            disk.sync(file, op);
        }
        "fsync" => disk.sync(file, op),
        "fsync-folder" => disk.sync_dir("", op),
        "ftruncate" => disk.truncate(file, step.range.start as u64)?,
        "pwrite" => disk.write(file, step.range.start as u64, bytes)?,
        "rename" => disk.rename(name, other)?,
        "unlink" => disk.remove(name)?,
        _ => {}
    }
    let mut syncs = Vec::new();
    disk.start_syncs(0, |_, index, _| syncs.push(index));
    syncs.into_iter().for_each(|index| assert_eq!(disk.complete(index).1.is_err(), step.call == "failed-fsync"));
    disk.close(file);
    Ok(())
}

#[test]
fn a_power_loss_keeps_what_is_synced_and_damages_the_rest() {
    let mut damage = SortedSet::new();
    for seed in (0..200).map(Seed) {
        let mut program = Program::draw(
            seed,
            "append append failed-fsync fsync fsync fsync-folder ftruncate pwrite rename unlink",
            false,
        );
        program.has_stale_blocks = true;
        let mut disk = NodeDisk::new(seed, DiskConfig::default());
        program.steps.iter().for_each(|step| perform(&mut disk, step).unwrap());
        disk.process_ended();
        disk.power_lost();
        damage.extend(program.check(|name| disk.contents(name).map(Vec::from)));
    }
    assert_eq!(Vec::from_iter(damage), ["a lost write", "a torn write", "an empty file", "an old name"]);
}
