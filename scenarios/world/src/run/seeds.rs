//! The seeds of a test.

use std::ops::Range;

use tribunal_language::{parse_seed, parse_seeds};

/// The seed in `TRIBUNAL_SEED`, or the range in `TRIBUNAL_SEEDS`, or else the test's own.
///
/// # Panics
/// If a variable is no seed or range of seeds.
pub fn seeds(own: Range<u64>) -> Range<u64> {
    chosen(own, |name| std::env::var(name).ok())
}

fn chosen(own: Range<u64>, variable: impl Fn(&str) -> Option<String>) -> Range<u64> {
    let wrong = |name: &str, text: &str, why: String| -> ! { panic!("{name}={text}: {why}") };
    if let Some(text) = variable("TRIBUNAL_SEED") {
        let seed = parse_seed(&text).unwrap_or_else(|why| wrong("TRIBUNAL_SEED", &text, why.to_string()));
        return seed..seed.saturating_add(1);
    }
    let Some(text) = variable("TRIBUNAL_SEEDS") else { return own };
    let seeds = parse_seeds(&text).unwrap_or_else(|why| wrong("TRIBUNAL_SEEDS", &text, why.to_string()));
    seeds.start..seeds.end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_chooses_the_seeds() {
        let set =
            |name: &'static str, value: &'static str| move |asked: &str| (asked == name).then(|| value.to_owned());
        assert_eq!(chosen(0..5, |_| None), 0..5);
        assert_eq!(chosen(0..5, set("TRIBUNAL_SEED", "0x2a")), 42..43);
        assert_eq!(chosen(0..5, set("TRIBUNAL_SEEDS", "7..9")), 7..9);
    }

    #[test]
    #[should_panic(expected = "TRIBUNAL_SEED=many")]
    fn an_invalid_seed_is_refused() {
        chosen(0..5, |name| (name == "TRIBUNAL_SEED").then(|| "many".to_owned()));
    }
}
