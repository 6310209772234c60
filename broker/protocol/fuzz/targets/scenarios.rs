//! The scenario parser, its messages, and the plans of what it accepts.
#![no_main]

use tribunal_language::plan::Plan;
use tribunal_language::{Scenario, Source};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let source = Source::new("fuzz.toml", String::from_utf8_lossy(data));
    // The key `file` would open any path of the machine.
    if source.text().contains("file") {
        return;
    }
    let _ = Scenario::parse_live(source.clone());
    match Scenario::parse(source) {
        Ok(scenario) => {
            let plan = Plan::generate(&scenario, 0).to_toml();
            if let Err(mistakes) = Plan::parse(Source::new("plan.toml", plan)) {
                panic!("the plan of a valid scenario cannot be read again:\n{mistakes}");
            }
        }
        Err(mistakes) => assert!(mistakes.to_string().starts_with("error")),
    }
});
