//! Recordings of other builds, whose effects may differ from this build's.

use twox_hash::XxHash3_64;

use super::*;
use crate::support::own_broker;

const REPLAY: &str = "replay recording --message-format json";

/// Rewrites broker 1's file as if `build` had made it, with other effects from its `nth` entry on.
fn diverge(folder: &Path, format: u32, build: &str, nth: usize) {
    let mix = |chain: u64, word: u64| {
        let wide = u128::from(chain ^ word ^ 0x8ebc_6af0_9c88_c6e3) * 0xa076_1d64_78bd_642f;
        wide as u64 ^ (wide >> 64) as u64
    };
    let path = folder.join("recording/broker-1-0001.events");
    let old = fs::read(&path).unwrap();
    let mut rest = old.splitn(2, |byte| *byte == b'\n').nth(1).unwrap();
    let mut new = format!("tribunal recording, format {format}, by tribunal {build}\n").into_bytes();
    let (mut chain, mut count) = (XxHash3_64::oneshot(&new), 0);
    while let Some(len) = rest.first_chunk().copied().map(u32::from_le_bytes) {
        let mut entry = rest[10..][..len as usize].to_vec();
        rest = &rest[10 + entry.len()..];
        if count >= nth && entry[0] == 1 {
            // The hash of an event's effects follows its kind and three varints.
            let hash = (0..entry.len()).filter(|at| entry[*at] < 0x80).nth(3).unwrap() + 1;
            entry[hash] = entry[hash].wrapping_add(1);
        }
        new.extend(len.to_le_bytes());
        new.extend((mix(chain, len.into()) as u16).to_le_bytes());
        (chain, count) = (mix(chain, XxHash3_64::oneshot(&entry)), count + 1);
        new.extend((chain as u32).to_le_bytes());
        new.extend(entry);
    }
    fs::write(path, new).unwrap();
}

/// A file in the run folder of a replay.
fn written(folder: &Path, replay: &Output, file: &str) -> String {
    read(folder.join(lines(replay, "replayed")[0]["folder"].as_str().unwrap()).join(file))
}

#[test]
fn format_5_lists_every_event_and_replays_while_effects_agree() {
    let folder = stored("846490e0", "recording");
    exits(&folder, REPLAY, &[0, 122]);
    for nth in [40, 1] {
        diverge(&folder, 5, "0.1.0", nth);
        let replay = exits(&folder, REPLAY, &[122]);
        assert!(err(&replay).contains("commit 846490e0 replays the rest"), "{replay:?}");
        assert!(written(&folder, &replay, "verdict.json").contains("inconclusive"));
        exits(&folder, "report recording", &[0]);
    }
    let events = lines(&exits(&folder, &format!("{REPLAY} --events"), &[0]), "event");
    assert!(events.iter().enumerate().all(|(number, event)| event["event"] == number));
    assert_eq!(events.iter().filter(|event| event["text"] == "the process ends").count(), 2);
    assert!(events.iter().any(|event| event["text"].as_str().unwrap().contains("third")));
}

#[test]
fn format_6_is_checked_whole_though_effects_differ() {
    for release in ["format-6", "c53790ad", "9e9b0839", "29bac800", "fef26c1a", "8e6612b9", "ec4018cc"] {
        let folder = stored(release, "recording");
        exits(&folder, REPLAY, &[0]);
        diverge(&folder, 6, "0.1.0+other", 1);
        let replay = exits(&folder, REPLAY, &[0]);
        let history = written(&folder, &replay, "history.jsonl");
        assert!(history.lines().any(|line| line.contains("polled") && line.contains("third")), "{history}");
        let verdict = written(&folder, &replay, "verdict.json");
        for word in ["held", "offset-committed", "transaction-marked"] {
            assert!(has_word(&verdict, word), "{verdict}");
        }
    }
}

#[test]
fn stored_outputs_give_the_history_and_violations_of_a_replay() {
    let folder = scratch("stored-outputs");
    let scenario = "name = \"loss\"\n[[topic]]\nname = \"t\"\nreplication = 3\n[expect]\nnever = [\"lost-write\"]\n";
    fs::write(folder.join("live.toml"), own_broker(scenario)).unwrap();
    let (served, ready) = serve(&folder, "--scenario live.toml --console 127.0.0.1:0 --record recording");
    at_last(&brokers(&ready), |broker| produce(broker, "kept"));
    at_last(&brokers(&ready), values);
    let console = said(&ready, "console");
    let cut = r#"{"partition": {"isolate": "leader:t/0", "clients": false}, "heal_after": "1h"}"#;
    assert!(ask(console, "POST", "/faults", "", cut).0 < 300);
    let send = |broker| crate::serve::produce_with(broker, "value", 1).map(|_| broker);
    let isolated = at_last(&brokers(&ready), send);
    let others: Vec<_> = brokers(&ready).into_iter().filter(|broker| *broker != isolated).collect();
    at_last(&others, send);
    ask(console, "DELETE", "/faults", "", "");
    ask(console, "GET", "/wait?until=in-sync", "", "");
    served.interrupt();
    let result = || {
        let replay = exits(&folder, REPLAY, &[100]);
        (lines(&replay, "replayed")[0]["violations"].clone(), written(&folder, &replay, "history.jsonl"))
    };
    let replayed = result();
    diverge(&folder, 6, "0.1.0+other", 1);
    assert_eq!(result(), replayed);
    // In the build that recorded, other effects mean that a broker is not deterministic.
    diverge(&folder, 6, BUILD, 1);
    exits(&folder, REPLAY, &[122]);
}
