//! Starts from images.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::run::{REMOTE, Run, SECOND, compile};

static SLOW: LazyLock<PathBuf> = LazyLock::new(|| compile("slow_start"));

/// Starts the program at each of these seconds. The error is an image that does not fit.
fn run(input: &Path, images: Option<&Path>, seconds: &[u64]) -> Result<Run, u64> {
    let mut run = Run::new(1, "true", false, |settings| {
        (settings.images, settings.has_early_starts) = (images.map(Path::to_owned), true);
        settings.brokers.push(REMOTE.parse().unwrap());
    });
    for second in seconds {
        run.advance(second * SECOND).unwrap();
        let tree = run.processes.spawn_app("app", Command::new(&*SLOW).arg(input)).unwrap();
        run.processes.allow_images(tree);
        run.processes.set_clock(tree, 1_000 * SECOND);
        run.advance((second + 1) * SECOND).map_err(|why| run.processes.unfit_image().ok_or(why).unwrap())?;
    }
    Ok(run)
}

fn write_input(folder: &Path, last: char) -> PathBuf {
    fs::write(folder.join("input"), format!("{}{last}", "-".repeat(6_000))).unwrap();
    folder.join("input")
}

#[test]
fn a_run_has_the_same_calls_with_and_without_images() {
    let folder = tempfile::tempdir().unwrap();
    let (input, images) = (write_input(folder.path(), 'a'), Some(folder.path()));
    let first = run(&input, images, &[1, 5]).unwrap();
    let [mut with, mut without] = [images, None].map(|images| run(&input, images, &[1, 70]).unwrap());
    assert_eq!([&first, &with, &without].map(|run| run.processes.images_used()), [0, 2, 0]);
    assert_eq!(with.processes.take_log().first_difference(&without.processes.take_log()), None);
    assert_eq!((with.processes.digest(), &with.output), (without.processes.digest(), &without.output));
    let lines = Vec::from_iter(with.output.lines().map(|line| Vec::from_iter(line.split(' '))));
    assert_eq!([&lines[0][..5], &lines[1][..5]], [["aa", "2", "0", "1001", "1001"], ["aa", "2", "0", "1001", "1070"]]);
    assert_ne!(lines[0][5], lines[1][5], "a restart has its own random numbers");
}

#[test]
fn a_changed_file_or_a_damaged_image_means_a_normal_start() {
    let folder = tempfile::tempdir().unwrap();
    let start = |last| {
        run(&write_input(folder.path(), last), Some(folder.path()), &[1])
            .map(|run| (run.processes.images_used(), run.output[..2].to_owned()))
    };
    let damage = |from_end: bool| {
        let mut files = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
        let image = files.find(|file| file.extension().is_some_and(|ending| ending == "image")).unwrap();
        let mut bytes = fs::read(&image).unwrap();
        let place = if from_end { bytes.len() - 100 } else { 100 };
        bytes[place] ^= 1;
        fs::write(image, bytes).unwrap();
    };
    let normal = Ok((0, "bb".to_owned()));
    start('a').unwrap();
    assert!(start('b').is_err());
    assert_eq!(start('b'), normal);
    damage(true);
    assert_eq!(start('b'), normal);
    damage(false);
    assert!(start('b').is_err());
    assert_eq!(start('b'), normal);
}
