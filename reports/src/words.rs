//! Counts, lists, durations and brokers in sentences.

pub use tribunal_words::{count, duration, list, percent, thousands};

/// Begins the note of a verdict that names the real brokers on which its plan ran.
pub const REAL_BROKERS: &str = "real brokers: ";

/// Writes `b2` as `broker 2`, and `b2, b3` as `brokers 2, 3`. The names in `taken` belong to topics or groups.
pub fn spell_brokers(text: &str, taken: &[&str]) -> String {
    let is_broker = |word: &str| {
        let word = word.trim_start_matches('(').trim_end_matches([',', ':', ';', ')']);
        let id = word.strip_suffix("'s").unwrap_or(word).strip_prefix('b');
        id.is_some_and(|id| id.parse::<u16>().is_ok()) && !taken.contains(&word)
    };
    let words: Vec<&str> = text.split(' ').collect();
    let lists = words.chunk_by(|a, b| a.ends_with(',') && is_broker(a) && is_broker(b)).map(|list| match list {
        [word] if !is_broker(word) => (*word).to_owned(),
        [word] => word.replacen('b', "broker ", 1),
        list => list.join(" ").replace(" b", " ").replacen('b', "brokers ", 1),
    });
    lists.collect::<Vec<_>>().join(" ")
}

/// Whose brokers a world has. `name` is a value of `--world`, or a name that run folders store.
pub fn describe_brokers(name: &str) -> String {
    match (name, name.split_once(':')) {
        (_, Some(("kafka", releases))) => format!("Apache Kafka {}", releases.replace("..", " to ")),
        (_, Some(("adapter", file))) => format!("the brokers of the adapter {file}"),
        ("sim" | "deterministic" | "serve" | "ours, in one process", _) => "Tribunal's brokers".to_owned(),
        _ => format!("Tribunal's brokers ({name})"),
    }
}

/// A world as its two choices: whose brokers, and simulated or real time.
pub fn describe_world(name: &str, in_simulated_time: bool) -> String {
    format!("{} in {} time", describe_brokers(name), if in_simulated_time { "simulated" } else { "real" })
}

/// A verdict's note as people read it. The note of a run in real time keeps its stored form, by which readers recognise such a run.
pub fn shown_note(note: &str) -> String {
    note.strip_prefix(REAL_BROKERS)
        .map_or_else(|| note.to_owned(), |name| format!("ran on {}", describe_world(name, false)))
}

/// A note without the figures and details that differ from seed to seed. A line number is none of those.
pub fn kind_of_note(note: &str) -> String {
    let head = note.split(':').next().unwrap_or(note);
    head.chars().filter(|c| head.contains(" line ") || c.is_alphabetic()).collect()
}

/// The notes of several named things, each once. A note that only some of them have begins with their names.
pub fn merged_notes(all: &[(String, Vec<String>)]) -> Vec<String> {
    let mut seen = tribunal_contract::SortedSet::new();
    let distinct = all.iter().flat_map(|(_, notes)| notes).filter(|note| seen.insert(*note));
    let named = |note: &String| match Vec::from_iter(all.iter().filter(|(_, notes)| notes.contains(note))) {
        owners if owners.len() == all.len() => note.clone(),
        owners => format!("{}: {}", list(owners.iter().map(|(name, _)| name)), shown_note(note)),
    };
    distinct.map(named).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_world_is_described_by_two_choices() {
        assert_eq!(describe_world("sim", true), "Tribunal's brokers in simulated time");
        assert_eq!(describe_world("kafka:3.8.0..4.1.1", true), "Apache Kafka 3.8.0 to 4.1.1 in simulated time");
        assert_eq!(describe_world("adapter:../a.toml", false), "the brokers of the adapter ../a.toml in real time");
        assert_eq!(shown_note("real brokers: processes"), "ran on Tribunal's brokers (processes) in real time");
        assert_eq!(shown_note("a fault hit nothing"), "a fault hit nothing");
    }

    #[test]
    fn only_brokers_are_spelled_out() {
        let spelled = spell_brokers("b1/0: old b4 and the ISR (b2, b3) of b7, \"b5\" by b12's log", &["b7"]);
        assert_eq!(spelled, "b1/0: old broker 4 and the ISR (brokers 2, 3) of b7, \"b5\" by broker 12's log");
    }
}
