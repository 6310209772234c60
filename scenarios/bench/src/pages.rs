//! `bench pages`: the time in which a browser opens the page of a large run.

use std::process::Command;
use std::time::Instant;
use std::{fs, io};

use crate::error::Resource;
use crate::{BenchError, Figure, Goal};

/// An hour of 50 brokers, which restart one after the other.
const LARGE_RUN: &str = "name = 'large'\nseeds = '0..1'\ncluster = { brokers = 50, defaults = 'kafka' }\n\
    topic = [{ name = 'o', partitions = 50, replication = 3, min_insync = 2 }]\n\
    workload = [{ kind = 'producer', topic = 'o', rate = '10/s', for = '3600s' }]\n\
    fault = [{ at = '60s', rolling_restart = { every = '60s', down = '20s' } }]";
/// The faults and the cluster of a post-mortem. [`production_run`] adds its topics and clients.
const PRODUCTION: &str = "name = 'production'\nseeds = '0..1'\nduration = '30s'\n\
    cluster = { brokers = 12, dedicated_controllers = 3, racks = ['a', 'b', 'c'] }\n\
    fault = [{ at = '8s', crash = { broker = 'rack:b' }, restart_after = '12s' }]\n";
const BROWSERS: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];

/// Measures how long the pages of large runs take to open, and tells each figure.
pub fn measure_pages(tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let pages = [
        ("the page of 50 brokers and an hour", LARGE_RUN.to_owned()),
        ("the page of 2,000 partitions", production_run()),
    ];
    for (name, scenario) in pages {
        let rounds = open_page(&scenario).map_err(|error| Resource::Figure(name.to_string()).failed(error))?;
        tell(&Figure::new(name, "seconds to open", rounds, Some(Goal::AtMost(2.0))));
    }
    Ok(())
}

/// A zone's loss in a cluster with 20 topics of 100 partitions, each with a producer and a group.
fn production_run() -> String {
    let mut scenario = PRODUCTION.to_owned();
    for n in 0..20 {
        scenario += &format!(
            "[[topic]]\nname = 't{n}'\npartitions = 100\nreplication = 3\nmin_insync = 2\n\
             [[workload]]\nkind = 'producer'\ntopic = 't{n}'\nrate = '200/s'\nkeys = 10000\npartitioner = 'key'\n\
             [[workload]]\nkind = 'group'\ngroup = 'g{n}'\ntopics = ['t{n}']\ncommit = 'auto'\n"
        );
    }
    scenario
}

/// The seconds in which a browser starts, runs the scripts of a scenario's page and draws its first screen, for each of three
/// rounds.
fn open_page(scenario: &str) -> io::Result<Vec<f64>> {
    let browser = BROWSERS.into_iter().find(|name| Command::new(name).arg("--version").output().is_ok());
    let browser = browser.ok_or_else(|| io::Error::other("this benchmark needs Chromium or Chrome on the PATH"))?;
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("large.toml"), scenario)?;
    let run = ["run", "large.toml", "--out", "."];
    if !Command::new(std::env::current_exe()?).args(run).current_dir(&folder).output()?.status.success() {
        return Err(io::Error::other("the run did not pass"));
    }
    let open = |_| {
        let began = Instant::now();
        let shown = Command::new(browser)
            .args(["--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking"])
            .args(["--user-data-dir=profile", "--window-size=1280,900", "--screenshot=page.png", "--dump-dom"])
            .arg(folder.path().join("latest/report.html"))
            .current_dir(&folder)
            .output()?;
        // Only the page's script makes this table.
        let has_state = String::from_utf8_lossy(&shown.stdout).contains("<table class=\"replicas\">");
        has_state.then(|| began.elapsed().as_secs_f64()).ok_or_else(|| io::Error::other("the page shows no replicas"))
    };
    (0..3).map(open).collect()
}
