//! The hosts' disk, ext4 and XFS against one specification.

#[path = "../../../src/disk/tests/specification.rs"]
mod specification;

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use tribunal_contract::{DiskError, NodeId};
use tribunal_sim::{DiskOp, Fault, Repeat, Seed};

use self::specification::Program;
use crate::run::{Run, SECOND, compile};

const SIMULATED_ONLY: &str = "failed-fsync wait ";
const CALLS: &str = "failed-fsync wait append copy_file_range exchange fallocate fdatasync fsync fsync-folder ftruncate link \
    mmap-MS_ASYNC mmap-MS_SYNC mremap-MS_SYNC O_DSYNC O_SYNC O_TRUNC punch pwrite pwritev2-append rename RWF_DSYNC sendfile \
    sync_file_range syncfs truncate unlink write writev \
    append-O_DSYNC dup-O_SYNC fork-O_DSYNC RWF_SYNC sendfile-O_SYNC writev-O_DSYNC";
const DAMAGE: [&str; 4] = ["a lost write", "a torn write", "an empty file", "an old name"];

fn check_simulated(seeds: std::ops::Range<u64>) {
    let (files, node, mut damage) = (compile("files"), NodeId(1), BTreeSet::new());
    for seed in seeds {
        let program = Program::draw(Seed(seed), CALLS, true);
        let mut run = Run::new(seed, &format!("exec {} {}", files.display(), program.text()), true, |_| {});
        while run.status.is_none() {
            run.advance(run.now.0 + SECOND / 10).unwrap();
            if run.output == "!" {
                run.output.clear();
                run.apply(Fault::DiskFail { node, op: DiskOp::Sync, error: DiskError::Io, repeat: Repeat::Once });
            }
        }
        assert!(run.status.unwrap().success(), "{}", run.output);
        run.apply(Fault::PowerLoss { node });
        damage.extend(program.check(|name| fs::read(run.folder.path().join("disk").join(name)).ok()));
    }
    assert_eq!(Vec::from_iter(damage), DAMAGE);
}

#[test]
fn a_power_loss_keeps_what_is_synced_and_damages_the_rest() {
    check_simulated(0..100);
}

#[test]
#[ignore = "`.ci/nightly fidelity` runs it"]
fn more_programs_keep_what_is_synced() {
    check_simulated(100..3_000);
}

#[test]
#[ignore = "it needs root and loop devices; `.ci/nightly fidelity` runs it"]
fn ext4_and_xfs_meet_the_specification() {
    let (files, folder) = (compile("files"), tempfile::TempDir::new().unwrap());
    // The mounts end with the namespace of each script.
    let shell = |script: String| {
        let status = Command::new("unshare").args(["--mount", "sh", "-ec", &script]).current_dir(&folder).status();
        assert!(status.unwrap().success(), "{script}");
    };
    for system in ["ext4 -b 4096", "xfs"] {
        shell(format!("rm -rf ./*; mkdir disk; truncate -s 512M image; mkfs.{system} -q image"));
        let mut damage = BTreeSet::new();
        for seed in 0..200 {
            let program = Program::draw(Seed(seed), &CALLS[SIMULATED_ONLY.len()..], true);
            shell(format!(
                "mount image disk; mkdir disk/{seed}; sync -f disk; (cd disk/{seed}; {} {} power-loss); umount disk
                mount image disk; cp -r disk/{seed} .; umount disk",
                files.display(),
                program.text()
            ));
            damage.extend(program.check(|name| fs::read(folder.path().join(format!("{seed}/{name}"))).ok()));
        }
        assert_eq!(Vec::from_iter(damage), DAMAGE, "{system}");
    }
}
