//! Keeps passwords out of what a hunt saves. Its trials run with them.
//!
//! A password in a command or a variable becomes `${secret:NAME}`, which a replay takes from its environment.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use regex_lite::{Captures, Regex};
use toml_edit::visit_mut::{VisitMut, visit_table_like_kv_mut, visit_value_mut};
use toml_edit::{Array, DocumentMut, Item, KeyMut, Value};
use tribunal_language::Live;
use tribunal_reports::secrets as known;
use tribunal_reports::secrets::HIDDEN;
use tribunal_server::settings::may_be_secret;

use crate::relay::Relay;

/// How the name of a secret ends.
const NAME: &str = r"(?:password|passwd|passphrase|secret|token|(?:\b|_)(?:pass|pwd|pw)|(?:api|access|private|secret|keystore)[._-]?key|jaas[._]config|user[._]info)";
/// A shorter password is hidden only where it is marked as one. Elsewhere it is probably an ordinary word.
const DISTINCTIVE: usize = 6;

static IS_NAME: LazyLock<Regex> = LazyLock::new(|| Regex::new(&format!("(?i){NAME}$")).expect("the pattern is valid"));
/// A URL without its query.
static URL: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"[\w+.-]+://[^\s?;"']*"#).expect("the pattern is valid"));
/// The one group that matches is a password: of a URL, an assignment, a flag, SQL, an HTTP header, curl or MySQL.
static IN_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    let assigned = format!(
        r#"(?:{NAME}(?: ?= ?|": ?)|password: |--[\w-]*{NAME} +)(?:"([^"]+)"|'([^']+)'|([^\s"';&=-][^\s"';&]*))"#
    );
    let others = r#"://[^\s:/@]*:([^\s/]+)@|:([^\s:]+)@tcp\(|password '([^']+)'|authorization: \w+ ([^\s"']+)|\bcurl\b.*? -u [^\s:]+:([^\s"']+)|\bmysql\b.*? (?-i:-p)([^\s"']+)"#;
    // A reference is matched first, so that it stays whole.
    Regex::new(&format!(r"(?i)(\$\{{secret:\w+\}})|{assigned}|{others}")).expect("the pattern is valid")
});

/// Masks from now on the secrets that a program gets: those that its scenario names or contains, and those that it inherits.
pub fn learn_secrets(live: &Live) {
    let (commands, variables) = (live.commands(), live.apps.iter().flat_map(|app| &app.env));
    let texts = commands.iter().flat_map(|(_, words)| *words).chain(variables.clone().map(|(_, value)| value));
    let mut found = Secrets::default();
    for value in texts.flat_map(|text| secrets_in(text)).filter_map(|name| std::env::var(name).ok()) {
        Relay::request();
        known::add(&value);
        if value.len() >= DISTINCTIVE {
            known::add(&STANDARD_NO_PAD.encode(&value));
        }
        // The secret may be a URL, whose password a program prints alone.
        found.with_variables(&value);
    }
    commands.iter().for_each(|(_, words)| found.clean_command(&mut words.iter().collect()));
    for (name, value) in variables {
        match IS_NAME.is_match(name) && is_literal(value) {
            true => found.variable(name, value),
            false => found.with_variables(value),
        };
    }
    found.variables.iter().filter(|(_, value)| value.len() >= DISTINCTIVE).for_each(|(_, value)| known::add(value));
    for (name, value) in std::env::vars_os() {
        let Some((name, value)) = name.to_str().zip(value.to_str()) else { continue };
        // `PWD` is no password, and neither is the path of a key.
        if known::is_distinctive(value) && IS_NAME.is_match(name) && !std::path::Path::new(value).exists() {
            known::add(value);
        }
    }
}

/// The passwords of a scenario.
#[derive(Default)]
pub struct Secrets {
    /// The variables that stand for them, with their values.
    pub variables: Vec<(String, String)>,
    /// The names of the settings that are left out.
    settings: Vec<String>,
    /// The settings that have no effect.
    ignored: Vec<String>,
    /// The keys above the visited value.
    path: Vec<String>,
}

impl Secrets {
    /// The scenario without its passwords. `ignored` names its settings without an effect.
    pub fn remove(scenario: &str, ignored: &[String]) -> (String, Secrets) {
        let mut document: DocumentMut = scenario.parse().expect("a trial has read it as TOML");
        let mut secrets = Secrets { ignored: ignored.to_vec(), ..Secrets::default() };
        // The second pass finds a password that is used before it is marked as one.
        (0..2).for_each(|_| secrets.visit_document_mut(&mut document));
        let line = |line: &str| if line.trim_start().starts_with('#') { secrets.hide(line) } else { line.to_owned() };
        let notes = secrets
            .settings
            .iter()
            .map(|name| format!("# {} is left out, because it may be a secret.\n", name.escape_debug()));
        (notes.chain(document.to_string().split_inclusive('\n').map(line)).collect(), secrets)
    }

    /// What a command line must begin with to run the scenario.
    pub fn assignments(&self) -> String {
        self.variables.iter().map(|(name, _)| format!("{name}=… ")).collect()
    }

    /// A text for people, without passwords.
    pub fn hide(&self, text: &str) -> String {
        self.replace_known(replace_marked(&known::mask_document(text), |_| HIDDEN.to_owned()), |_| HIDDEN.to_owned())
    }

    fn replace_known(&self, text: String, by: fn(&str) -> String) -> String {
        let known = self.variables.iter().filter(|(_, value)| value.len() >= DISTINCTIVE);
        known.fold(text, |text, (name, value)| {
            let Ok(word) =
                Regex::new(&format!(r"\$\{{[\w:]+\}}|(^|[^\w/.-]){}($|[^\w/.-])", regex_lite::escape(value)))
            else {
                return text;
            };
            // The user, the host or the database of a URL may have the same name. Its password is marked, and is replaced already.
            let is_in_url = |at: usize| URL.find_iter(&text).any(|url| url.range().contains(&at));
            let replace = |found: &Captures<'_>| match found.get(1).filter(|before| !is_in_url(before.end())) {
                Some(before) => format!("{}{}{}", before.as_str(), by(name), &found[2]),
                None => found[0].to_owned(),
            };
            word.replace_all(&text, replace).into_owned()
        })
    }

    /// The reference to the variable that stands for this password.
    fn variable(&mut self, wanted: &str, password: &str) -> String {
        if let Some((name, _)) = self.variables.iter().find(|(_, value)| value == password) {
            return reference(name);
        }
        let mut name = wanted.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        if self.variables.iter().any(|(other, _)| *other == name) {
            name = format!("{name}_{}", self.variables.len() + 1);
        }
        self.variables.push((name.clone(), password.to_owned()));
        reference(&name)
    }

    fn with_variables(&mut self, text: &str) -> String {
        let text = replace_marked(text, |password| self.variable("PASSWORD", password));
        self.replace_known(text, reference)
    }

    /// One word may mark the next as a password, as `--password` does.
    fn clean_command(&mut self, words: &mut Array) {
        let mut marked = Vec::new();
        replace_marked(&Vec::from_iter(words.iter().filter_map(Value::as_str)).join(" "), |password| {
            marked.push(password.to_owned());
            String::new()
        });
        let mut previous = String::new();
        for word in words.iter_mut() {
            let text = word.as_str().unwrap_or_default().to_owned();
            let is_value = previous.starts_with('-') && !previous.contains('=') && IS_NAME.is_match(&previous);
            let attached =
                text.strip_prefix("-p").or_else(|| Some(text.split_once(':').filter(|_| previous == "-u")?.1));
            let clean = match attached.filter(|rest| marked.iter().any(|password| password == rest)) {
                Some(password) => {
                    format!("{}{}", &text[..text.len() - password.len()], self.variable("PASSWORD", password))
                }
                None if is_value && is_literal(&text) && !text.starts_with('-') => self.variable("PASSWORD", &text),
                None => self.with_variables(&text),
            };
            set(word, clean);
            previous = text;
        }
    }
}

impl VisitMut for Secrets {
    fn visit_table_like_kv_mut(&mut self, key: KeyMut<'_>, item: &mut Item) {
        self.path.push(key.get().to_owned());
        visit_table_like_kv_mut(self, key, item);
        self.path.pop();
    }

    fn visit_value_mut(&mut self, value: &mut Value) {
        if let Some(comment) = value.decor().suffix().and_then(|raw| raw.as_str()).map(|text| self.hide(text)) {
            value.decor_mut().set_suffix(comment);
        }
        let (path, text) = (self.path.clone(), value.as_str().unwrap_or_default().to_owned());
        match (&Vec::from_iter(path.iter().map(String::as_str))[..], &mut *value) {
            (["serve", "config"], Value::Array(settings)) => settings.retain(|setting| {
                let pair = setting.as_str().and_then(|setting| setting.split_once('='));
                let secret = pair.filter(|(name, value)| is_secret_setting(name.trim(), value.trim()));
                self.settings.extend(secret.map(|(name, _)| name.to_owned()));
                secret.is_none()
            }),
            (
                [_, "command" | "from_command" | "ready" | "setup" | "teardown" | "to_command" | "verify"],
                Value::Array(words),
            ) => self.clean_command(words),
            (_, Value::Array(_) | Value::InlineTable(_)) => visit_value_mut(self, value),
            (["app", "env", name], _) if IS_NAME.is_match(name) && is_literal(&text) => {
                set(value, self.variable(name, &text))
            }
            (["app", "env", _], _) => set(value, self.with_variables(&text)),
            ([_, "settings", name @ ..], _)
                if self.ignored.contains(&name.join(".")) && is_secret_setting(&name.join("."), &text) =>
            {
                set(value, HIDDEN.to_owned());
            }
            (["about"], _) => set(value, self.hide(&text)),
            _ => {}
        }
    }
}

fn is_secret_setting(name: &str, value: &str) -> bool {
    let is_plain = value.is_empty() || value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok();
    IS_NAME.is_match(name) || IN_TEXT.is_match(value) || !is_plain && may_be_secret(name, value)
}

/// Whether it is a password itself, and not a variable or a command substitution that gives one.
fn is_literal(text: &str) -> bool {
    let is_variable = |name: &str| {
        name.starts_with(['{', '(']) || name.chars().all(|letter| letter.is_ascii_uppercase() || letter == '_')
    };
    !text.is_empty() && !text.contains("${secret:") && !text.strip_prefix('$').is_some_and(is_variable)
}

fn reference(name: &str) -> String {
    format!("${{secret:{name}}}")
}

/// Replaces each password that the text around it marks as one.
fn replace_marked(text: &str, mut by: impl FnMut(&str) -> String) -> String {
    let (mut result, mut end) = (String::new(), 0);
    let passwords = IN_TEXT.captures_iter(text).filter_map(|groups| groups.iter().skip(1).flatten().next());
    for password in passwords.filter(|password| is_literal(password.as_str())) {
        result.extend([&text[end..password.start()], &by(password.as_str())]);
        end = password.end();
    }
    result + &text[end..]
}

/// Keeps the user's formatting.
fn set(value: &mut Value, text: String) {
    if value.as_str() != Some(&text) {
        let decor = value.decor().clone();
        *value = text.into();
        *value.decor_mut() = decor;
    }
}

/// The variables that a text names as `${secret:NAME}`.
pub fn secrets_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("${secret:").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_leave_and_the_rest_stays() {
        let scenario = r#"
            # was: password=canary0
            cluster.settings = { ssl.key.password = "canary1", "num.io.threads" = 8 }
            [serve]
            config = ["ssl.key.password=canary2", "num.partitions=3"]
            setup = ["sh", "-c", "login canary3; PGPASSWORD='canary 4' psql; X_TOKEN=$TOKEN mkdir -p x"]
            teardown = ["mysql", "-pcanary5", "-P3306"] # or postgres://u:canary6@db
            [[app]]
            command = ["svc", "--db-password", "canary 7", "--token-file", "t", "host=db password=canary8"]
            env = { DB_PASS = "canary3", URL = "postgres://u:canary9@db/x", BYPASS = "1", OWN = "a://u:${secret:P}@db" }
        "#;
        let (saved, secrets) = Secrets::remove(scenario, &["ssl.key.password".into(), "num.io.threads".into()]);
        assert!(!saved.contains("canary") && saved.parse::<DocumentMut>().is_ok(), "{saved}");
        for kept in [
            "= 8",
            "partitions=3",
            "$TOKEN mkdir -p x",
            "-P3306",
            "\"t\"",
            "\"1\"",
            "u:${secret:P}@",
            "login ${secret:DB_PASS};",
        ] {
            assert!(saved.contains(kept), "{kept}: {saved}");
        }
        assert_eq!(secrets.variables.len(), 6);
        assert_eq!(secrets.hide("svc --password x: canary9 is wrong"), "svc --password [hidden] [hidden] is wrong");
    }
}
