//! A report of a small run that is made by hand: what its figures must be is known.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use tribunal_contract::{ConnId, Lane, NodeId, SyncOp, Time};
use tribunal_reports::compare::{Comparison, Group};
use tribunal_reports::{
    FORMAT, FaultRecord, GroupEvent, GroupRecord, NodeRecord, OperationRow, RUN_FORMAT, Reading, ReportOptions, Role,
    RunFolder, RunRecord, SeriesRow, TopicRecord, VerdictRecord, write_report,
};
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

const ZERO_NS: u64 = 1_000_000_000;

fn verdict() -> VerdictRecord {
    VerdictRecord {
        format: FORMAT,
        tribunal: "0.1.0".into(),
        scenario: "by-hand".into(),
        path: "by-hand.toml".into(),
        seed: "0x7".into(),
        verdict: "held".into(),
        violations: Vec::new(),
        expected: Vec::new(),
        allowed: Vec::new(),
        simulated_s: 11.0,
        wall_s: 0.1,
        operations: 24,
        faults: 1,
        trace_hash: "0x1".into(),
        other_hash: None,
        limit: None,
        notes: Vec::new(),
        reached: vec!["leader-elected".into()],
        bugs: Vec::new(),
        replay: "tribunal replay by-hand.toml --seed 0x7 --bug <none>".into(),
        folder: None,
    }
}

fn run() -> RunRecord {
    let node = |id, name: &str, role| NodeRecord { id, name: name.into(), role, controller: role == Role::Broker };
    RunRecord {
        format: RUN_FORMAT,
        about: "A promise of <two> words.".into(),
        zero_ns: ZERO_NS,
        healed_s: Some(9.0),
        end_s: 10.0,
        nodes: vec![
            node(1, "b1", Role::Broker),
            node(2, "b2", Role::Broker),
            node(3, "producer 0", Role::Producer),
            node(4, "consumer 0", Role::Consumer),
        ],
        read_committed: Vec::new(),
        topics: vec![TopicRecord { name: "orders".into(), partitions: 1, replication: 2, min_insync: 1 }],
        sometimes: vec!["leader-elected".into(), "isr-shrunk".into()],
        reached: BTreeMap::from([("leader-elected".into(), 2)]),
    }
}

/// A send every half second: those due from 3 s to 5 s wait for the new leader at 5 s, and one of them fails.
fn operations() -> Vec<OperationRow> {
    let send = |n: u32| {
        let due_s = f64::from(n) * 0.5;
        let waits = (3.0..5.0).contains(&due_s);
        let completed_s = if waits { 5.1 + f64::from(n) * 0.001 } else { due_s + 0.01 };
        let failed = n == 7;
        OperationRow {
            client: "producer 0".into(),
            operation: "send".into(),
            invoked_s: due_s,
            completed_s: Some(completed_s),
            latency_ms: Some((completed_s - due_s) * 1e3),
            outcome: if failed { "fail" } else { "ok" }.into(),
            topic: "orders".into(),
            partition: Some(0),
            offset: (!failed).then_some(i64::from(n) - i64::from(n > 7)),
            records: 1,
            error: if failed { "NOT_ENOUGH_REPLICAS" } else { "" }.into(),
        }
    };
    let mut rows: Vec<OperationRow> = (0..18).map(send).collect();
    rows.push(OperationRow {
        client: "consumer 0".into(),
        operation: "poll".into(),
        invoked_s: 9.5,
        completed_s: Some(9.5),
        latency_ms: Some(0.0),
        outcome: "ok".into(),
        topic: "orders".into(),
        partition: Some(0),
        offset: Some(0),
        records: 17,
        error: String::new(),
    });
    rows
}

fn series() -> Vec<SeriesRow> {
    let row = |time_s, broker, leader, leader_epoch, end, isr_size| SeriesRow {
        time_s,
        topic: "orders".into(),
        partition: 0,
        broker,
        leader,
        leader_epoch,
        log_end_offset: end,
        high_watermark: end,
        isr_size,
    };
    vec![
        row(-0.5, 1, true, 0, 0, Some(2)),
        row(2.5, 1, true, 0, 6, Some(2)),
        row(2.6, 2, false, 0, 6, None),
        row(5.0, 2, true, 1, 6, Some(1)),
        row(5.005, 2, true, 1, 9, Some(1)),
        row(7.0, 1, false, 1, 5, None),
        row(8.0, 2, true, 1, 17, Some(2)),
    ]
}

fn trace() -> Trace {
    let conn = ConnId { initiator: NodeId(3), acceptor: NodeId(1), lane: Lane(0), attempt: 0 };
    let op = SyncOp { class: 1, index: 0 };
    let events = [
        (0.1, 3, TraceKind::Sent { conn, label: 0, bytes: 100 }),
        (0.101, 1, TraceKind::Delivered { conn, label: 0, digest: 0 }),
        (0.2, 1, TraceKind::SyncAsked { op }),
        (0.204, 1, TraceKind::Synced { op, ok: true }),
        (3.0, 1, TraceKind::Crashed),
        (3.05, 3, TraceKind::Sent { conn, label: 0, bytes: 50 }),
        (6.0, 1, TraceKind::Started { incarnation: 1 }),
    ];
    let mut seq = 0;
    let event = |(at_s, node, kind): (f64, u32, TraceKind)| {
        let event = TraceEvent { at: Time(ZERO_NS + (at_s * 1e9) as u64), seq, node: NodeId(node), kind };
        seq += u64::from(kind.is_event());
        event
    };
    Trace { labels: vec!["Produce".into()], events: events.into_iter().map(event).collect() }
}

pub(crate) fn folder(test: &str) -> RunFolder {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("report").join(test);
    let _ = fs::remove_dir_all(&path);
    let folder = RunFolder::create(&path).unwrap();
    folder.write_verdict(&verdict()).unwrap();
    folder.write_run(&run()).unwrap();
    folder.write_text("plan.toml", "# <plan>\n").unwrap();
    let mut table = folder.operations().unwrap();
    operations().iter().for_each(|row| table.push(row).unwrap());
    table.finish().unwrap();
    let mut table = folder.series().unwrap();
    series().iter().for_each(|row| table.push(row).unwrap());
    table.finish().unwrap();
    let mut faults = folder.faults().unwrap();
    faults
        .push(&FaultRecord {
            fault: 0,
            kind: "crash".into(),
            began_s: 3.0,
            ended_s: Some(6.0),
            nodes: vec!["b1".into()],
            text: "at = \"3s\"\n".into(),
            ..FaultRecord::default()
        })
        .unwrap();
    faults
        .push(&FaultRecord {
            fault: 1,
            kind: "full_disk".into(),
            began_s: 3.5,
            ended_s: None,
            nodes: Vec::new(),
            spared: vec!["b2".into()],
            text: "at = \"3.5s\"\n".into(),
            ..FaultRecord::default()
        })
        .unwrap();
    faults.finish().unwrap();
    folder.write_bytes("trace.bin", &trace().encode()).unwrap();
    folder
}

#[test]
fn figures_of_a_known_run_are_exact() {
    let Reading { series, data, .. } = Reading::of(&folder("figures")).unwrap();
    assert_eq!(series.whole.latency.send.whole.count, 18, "a send that fails after a wait counts");
    assert!(
        (series.whole.latency.send.whole.quantiles_ms[0] - 10.0).abs() < 0.02,
        "{:?}",
        series.whole.latency.send.whole.quantiles_ms
    );
    assert!(
        (series.whole.latency.send.whole.quantiles_ms[3] - 2106.0).abs() < 1e-6,
        "{:?}",
        series.whole.latency.send.whole.quantiles_ms
    );
    assert_eq!(series.whole.latency.delivery.whole.count, 17);
    let [window] = &series.availability.windows[..] else { panic!("{:?}", series.availability.windows) };
    assert!((window.start_s - 3.0).abs() < 1e-9 && (window.end_s - 5.01).abs() < 1e-9, "{window:?}");
    assert_eq!(series.whole.sends.total(), Some(17.0 / 18.0));
    let [row] = &series.recovery.rows[..] else { panic!("{:?}", series.recovery.rows) };
    assert_eq!((row.before, row.leader, row.epoch, row.leader_s), (Some(1), 2, 1, 2.0));
    assert!((row.acknowledged_s.unwrap() - 2.01).abs() < 1e-9 && row.full_isr_s == Some(5.0), "{row:?}");
    let effect = &series.recovery.effects[0];
    assert_eq!((effect.elections, effect.isr_shrinks, effect.failed, effect.unknown), (1, 1, 1, 0));
    assert_eq!(data.replicas.truncations.len(), 1, "b1 had 6 records and has 5");
    let last = *series.lag.all[0].records.values().last().unwrap();
    assert_eq!(last, Some(0), "the consumer has read all 17 records");
    let activity = &series.activity;
    assert_eq!((activity.sent, activity.delivered), (2, 1));
    let syncs: Vec<_> = activity.syncs["b1"].values().filter(|bin| bin.count > 0).collect();
    assert!(syncs.len() == 1 && (syncs[0].slowest_ms - 4.0).abs() < 1e-6 && syncs[0].queue == 1, "{syncs:?}");
    assert_eq!(activity.down[0].until_s, Some(6.0));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn the_same_run_gives_the_same_report_bytes() {
    let (a, b) = (folder("bytes-a"), folder("bytes-b"));
    let options = ReportOptions { png: true };
    write_report(&a, options).unwrap();
    write_report(&b, options).unwrap();
    let mut compared = 0;
    for part in ["charts", "csv"] {
        for entry in fs::read_dir(a.path().join(part)).unwrap() {
            let name = entry.unwrap().file_name();
            let [one, other] = [&a, &b].map(|folder| fs::read(folder.path().join(part).join(&name)).unwrap());
            assert_eq!(one, other, "{name:?}");
            compared += 1;
        }
    }
    assert!(compared > 20, "only {compared} files");
    let [one, other] = [&a, &b].map(|folder| fs::read_to_string(folder.path().join("report.html")).unwrap());
    assert_eq!(one, other);
}

#[test]
fn the_page_loads_nothing_and_escapes_all_texts() {
    let folder = folder("page");
    let path = write_report(&folder, ReportOptions::default()).unwrap();
    let page = fs::read_to_string(path).unwrap();
    for asks in ["src=\"http", "href=\"http", "@import", "url(", "fetch(", "XMLHttpRequest"] {
        assert!(!page.contains(asks), "the page has {asks}");
    }
    assert!(page.contains("--bug &lt;none&gt;") && page.contains("# &lt;plan&gt;"));
    assert!(page.contains("A promise of &lt;two&gt; words."), "the promise stands on the page");
    assert!(page.contains("<li class=\"reached\">✓ leader-elected</li><li class=\"missed\">✗ isr-shrunk</li>"));
}

/// The data that the scripts of the folder's page get.
fn page_data(folder: &RunFolder) -> serde_json::Value {
    carried(folder, "id=\"data\"")
}

/// The data in the script element of the folder's page that has this last attribute.
fn carried(folder: &RunFolder, attribute: &str) -> serde_json::Value {
    let page = fs::read_to_string(write_report(folder, ReportOptions::default()).unwrap()).unwrap();
    let (_, rest) = page.split_once(&format!("{attribute}>")).unwrap();
    serde_json::from_str(rest.split_once("</script>").unwrap().0).unwrap()
}

#[test]
fn a_lane_shows_when_its_broker_was_down() {
    let cluster = &page_data(&folder("lanes"))["cluster"];
    let down = serde_json::json!([{ "from": 3_000, "to": 6_000, "kind": "down", "label": "down", "detail": "" }]);
    assert_eq!((&cluster["lanes"][0]["name"], &cluster["lanes"][0]["spans"]), (&"broker 1".into(), &down));
    assert_eq!(cluster["lanes"][1]["spans"], serde_json::json!([]), "the fault has spared broker 2");
    assert_eq!(cluster["at"], 3_000, "without a finding the cursor opens at the first fault");
}

#[test]
fn an_unobserved_high_watermark_is_empty() {
    // Earlier releases wrote 0 for it.
    for unobserved in [-1, 0] {
        let folder = folder("unobserved");
        let mut table = folder.series().unwrap();
        for row in &series()[..3] {
            let high_watermark = if row.leader { row.high_watermark } else { unobserved };
            table.push(&SeriesRow { high_watermark, ..row.clone() }).unwrap();
        }
        table.finish().unwrap();
        let chart = carried(&folder, "data-offsets-of=\"orders/0\"");
        let lines = Vec::from_iter(chart["layers"].as_array().unwrap().iter().map(|layer| &layer["name"]));
        assert_eq!(lines, ["b1 log end", "b1 high watermark", "b2 log end"]);
        let read = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
        assert!(read("csv/replicas.csv").ends_with(",orders/0,2,6,\n"));
        assert_eq!(read("series.csv").ends_with(",2,false,0,6,,\n"), unobserved < 0);
    }
}

#[test]
fn a_long_run_keeps_exact_offsets_at_its_faults() {
    let folder = folder("thinned");
    let mut table = folder.series().unwrap();
    for offset in 0..40_000 {
        let time_s = offset as f64 / 1e3;
        table
            .push(&SeriesRow { time_s, log_end_offset: offset, high_watermark: offset, ..series().remove(0) })
            .unwrap();
    }
    table.finish().unwrap();
    let data = page_data(&folder);
    let samples: Vec<Vec<i64>> =
        serde_json::from_value(data["cluster"]["partitions"][0]["replicas"][0]["samples"].clone()).unwrap();
    assert!(samples.len() <= 30_000, "{}", samples.len());
    let times = samples.iter().scan(0, |at, sample| {
        *at += sample[0];
        Some(*at)
    });
    let (_, last) = times.zip(&samples).take_while(|(at, _)| *at <= 3_000).last().unwrap();
    assert_eq!(last[2], 3_000, "the log end at the crash");
}

#[test]
fn repeated_notes_are_folded() {
    let folder = folder("notes");
    let notes = ["a fault hit nothing: 1", "a fault hit nothing: 1", "a fault hit nothing: 2", "a link is slow"];
    folder.write_verdict(&VerdictRecord { notes: notes.map(String::from).to_vec(), ..verdict() }).unwrap();
    let page = fs::read_to_string(write_report(&folder, ReportOptions::default()).unwrap()).unwrap();
    let (shown, folded) = page.split_once("<summary>1 more note</summary>").unwrap();
    assert!(shown.matches("hit nothing").count() == 1 && shown.contains("a link is slow"));
    assert!(folded.contains("hit nothing: 2"));
}

#[test]
fn a_run_that_never_began_makes_a_sweep_inconclusive() {
    let folder = folder("missing-runs");
    let mut groups = ["1s", "2s"].map(|value| Group::new(value.to_owned()));
    groups[0].add_folder(&folder).unwrap();
    groups.iter_mut().for_each(|group| group.expect_runs(1));
    let sweep = Comparison { knob: "timeout".to_owned(), groups: groups.into(), ..Comparison::default() };
    assert_eq!(sweep.line().unwrap(), "longest outage by timeout: 1s → 2.01 s · 2s → cut short");
    let page =
        fs::read_to_string(sweep.write(&folder.path().join("sweep"), ReportOptions::default()).unwrap()).unwrap();
    assert!(page.contains(">INCONCLUSIVE<") && page.contains("timeout = 2s: the command ended before 1 run"));
}

#[test]
fn an_unrecorded_run_has_a_report() {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("report").join("bare");
    let folder = RunFolder::create(&path).unwrap();
    let text = r#"{"property":"lost-write","detail":"orders/0 offset 3 is gone"}"#;
    let violations = vec![serde_json::from_str(text).unwrap()];
    folder.write_verdict(&VerdictRecord { verdict: "violated".into(), violations, ..verdict() }).unwrap();
    let page = fs::read_to_string(write_report(&folder, ReportOptions::default()).unwrap()).unwrap();
    assert!(page.contains(">FAIL</span>by-hand"));
    assert!(page.contains("<code>tribunal explain lost-write</code>"), "the page says where the property is explained");
}

#[test]
fn an_error_in_a_file_names_its_line() {
    let folder = folder("damaged");
    folder.write_text("faults.jsonl", "{}\n").unwrap();
    let said = Reading::of(&folder).unwrap_err().to_string();
    assert!(said.contains("faults.jsonl: line 1"), "{said}");
    folder.write_text("faults.jsonl", "").unwrap();
    folder.write_bytes("trace.bin", b"no trace").unwrap();
    let said = Reading::of(&folder).unwrap_err().to_string();
    assert!(said.ends_with("trace.bin: not a trace"), "{said}");
    fs::write(folder.path().join("operations.csv"), "client,operation\nproducer 0,send\n").unwrap();
    let said = Reading::of(&folder).unwrap_err().to_string();
    assert!(said.contains("operations.csv: line 2"), "{said}");
}

/// The known run with a group: `a` hands the partition to `b`, whose process ends, and takes it again.
fn reading_with_a_group(test: &str) -> Reading {
    let folder = folder(test);
    let mut lines = folder.groups().unwrap();
    for (time_s, generation, event, node, members, offset) in [
        (0.5, 1, GroupEvent::Started, "b1", Some(1), None),
        (1.0, 1, GroupEvent::Assigned, "a", None, None),
        (2.75, 1, GroupEvent::Committed, "a", None, Some(4)),
        (4.0, 1, GroupEvent::Revoked, "a", None, None),
        (5.0, 2, GroupEvent::Started, "b2", Some(2), None),
        (5.5, 2, GroupEvent::Assigned, "b", None, None),
        (7.0, 2, GroupEvent::Stopped, "b", None, None),
        (8.0, 3, GroupEvent::Started, "b2", Some(1), None),
        (8.25, 3, GroupEvent::Assigned, "a", None, None),
        (9.0, 3, GroupEvent::Committed, "a", None, Some(17)),
    ] {
        let (group, node, partitions) = ("billing".to_owned(), node.to_owned(), vec!["orders/0".to_owned()]);
        lines.push(&GroupRecord { time_s, group, generation, event, node, members, partitions, offset }).unwrap();
    }
    lines.finish().unwrap();
    Reading::of(&folder).unwrap()
}

#[test]
fn owners_rebalances_and_lag_of_a_known_group_are_exact() {
    let Reading { series, data, .. } = reading_with_a_group("group-series");
    let groups = &series.groups;
    let owners: Vec<_> =
        groups.owners.iter().map(|it| (it.member.as_str(), it.generation, it.from_s, it.to_s)).collect();
    assert_eq!(owners, [("a", 1, 1.0, 4.0), ("b", 2, 5.5, 7.0), ("a", 3, 8.25, 10.0)]);
    let rebalances: Vec<_> =
        groups.rebalances.iter().map(|it| (it.generation, it.members, it.began_s, it.ended_s)).collect();
    assert_eq!(rebalances, [(1, 1, 0.5, 1.0), (2, 2, 4.0, 5.5), (3, 1, 8.0, 8.25)]);
    let [lag] = &groups.lag[..] else { panic!("{:?}", groups.lag) };
    let records = [2.0, 2.85, 6.0, 8.5, 9.5]
        .map(|time_s| lag.records.carried(data.bins).nth(data.bins.of_time(time_s)).flatten().copied().flatten());
    assert_eq!(records, [None, Some(2), Some(5), Some(13), Some(0)]);
}

#[test]
fn charts_show_the_owners_rebalances_and_lag_of_a_group() {
    let Reading { series, data, .. } = reading_with_a_group("group-charts");
    let panels = tribunal_reports::charts::panels(&data, &series, &series.whole);
    let [owners, lag] = ["owners", "group-lag"].map(|id| panels.iter().find(|panel| panel.id == id).unwrap());
    assert_eq!(owners.rows, ["billing rebalances", "orders/0"]);
    let [_, rebalance, _, a, b, a_again] = &owners.cells[..] else { panic!("{:?}", owners.cells) };
    assert_eq!((rebalance.row, rebalance.text.as_str()), (0, "1.50 s to generation 2, 2 members"));
    assert_eq!((b.row, b.from, b.to, b.text.as_str()), (1, 5.5, 7.0, "b since generation 2"));
    assert!(a.colour == a_again.colour && a.colour != b.colour, "each member has its colour");
    let at = |time_s| lag.layers[0].points.iter().rfind(|(end_s, _)| *end_s <= time_s).map(|(_, records)| *records);
    assert_eq!([at(2.0), at(6.0), at(9.5)], [None, Some(5.0), Some(0.0)], "the line begins with the first commit");
}
