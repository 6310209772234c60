//! The passwords that a run's programs get: the values of `${secret:NAME}`, and their masking.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, Once};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use regex_lite::Regex;
use tribunal_host::lock;
use tribunal_language::{Live, Plan, Scenario, files};
use tribunal_reports::secrets::{add, learn_command, learn_environment, learn_variable, redis_password, secrets_in};

use crate::relay::Relay;

/// The encoding of a shorter secret may be an ordinary word.
const SHORTEST_ENCODED: usize = 6;

/// The passwords that a stored plan refers to, and that its scenario file still has.
static RECALLED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// The value of `${secret:NAME}`.
fn secret(name: &str) -> Option<String> {
    std::env::var(name).ok().or_else(|| lock(&RECALLED).get(name).cloned())
}

/// A text with the values of its references.
pub fn with_secrets(text: &str) -> String {
    let values = secrets_in(text).filter_map(|name| Some((format!("${{secret:{name}}}"), secret(name)?)));
    values.fold(text.to_owned(), |text, (reference, value)| text.replace(&reference, &value))
}

/// The name of a reference that has no value.
pub fn missing_secret(live: &Live) -> Option<&str> {
    texts(live).into_values().flat_map(secrets_in).find(|name| secret(name).is_none())
}

/// Takes the passwords that a stored plan lacks from its scenario file, so that a replay needs no variable for them.
pub fn recall_secrets(plan: &Plan) {
    let path = Path::new(&plan.path);
    if missing_secret(&plan.live).is_none() || !path.is_file() {
        return;
    }
    // Without a readable scenario, the replay asks for the variable.
    let Ok(source) = files::load(path) else { return };
    let with_programs = source.for_simulated_processes();
    let Ok((scenario, _)) = Scenario::parse_live(with_programs) else { return };
    let texts_of_scenario = texts(&scenario.live);
    for (place, with_references) in texts(&plan.live) {
        let Some(with_passwords) = texts_of_scenario.get(&place) else { continue };
        if let Some(passwords_by_name) = values_in(with_references, with_passwords) {
            lock(&RECALLED).extend(passwords_by_name);
        }
    }
}

/// The values that make `written` of the references in `stored`. `None` if the texts differ in anything else.
fn values_in(stored: &str, written: &str) -> Option<Vec<(String, String)>> {
    let mut pattern = regex_lite::escape(stored);
    for name in secrets_in(stored) {
        pattern = pattern.replace(&regex_lite::escape(&format!("${{secret:{name}}}")), "(.+)");
    }
    let values = Regex::new(&format!("(?s)^{pattern}$")).ok()?.captures(written)?;
    let pairs = secrets_in(stored).zip(values.iter().skip(1).flatten());
    let literal = pairs.filter(|(_, value)| secrets_in(value.as_str()).next().is_none());
    Some(literal.map(|(name, value)| (name.to_owned(), value.as_str().to_owned())).collect())
}

/// The words of the commands, the values of the variables and the passwords of servers, by their places.
fn texts(live: &Live) -> BTreeMap<String, &str> {
    let mut all = BTreeMap::new();
    for (key, words) in live.commands() {
        all.extend(words.iter().enumerate().map(|(index, word)| (format!("{key}[{index}]"), word.as_str())));
    }
    for app in &live.apps {
        all.extend(app.env.iter().map(|(name, value)| (format!("{}.env.{name}", app.name), value.as_str())));
        let config = app.config.iter().flatten().filter_map(|setting| redis_password(setting));
        all.extend(config.map(|password| (format!("{}.config", app.name), password)));
    }
    all
}

/// Masks from now on the secrets that a program gets: those that its scenario names or contains, and those that it inherits.
pub fn learn_secrets(live: &Live) {
    for name in texts(live).into_values().flat_map(secrets_in) {
        let Ok(value) = std::env::var(name) else {
            // A recalled password is masked as it was in the first run, whose scenario had it.
            secret(name).iter().for_each(|recalled| learn_variable("password", recalled));
            continue;
        };
        Relay::request();
        add(&value);
        if value.len() >= SHORTEST_ENCODED {
            add(&STANDARD_NO_PAD.encode(&value));
        }
        // The secret may be a URL, whose password a program prints alone.
        learn_command([value.as_str()]);
    }
    for (_, words) in live.commands() {
        learn_command(words.iter().map(String::as_str));
    }
    for (name, value) in live.apps.iter().flat_map(|app| &app.env) {
        learn_variable(name, value);
    }
    let configs = live.apps.iter().flat_map(|app| app.config.iter().flatten());
    configs.filter_map(|setting| redis_password(setting)).for_each(|password| learn_variable("password", password));
    static ENVIRONMENT: Once = Once::new();
    ENVIRONMENT.call_once(learn_environment);
}
