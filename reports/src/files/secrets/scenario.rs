//! Recognises passwords, and keeps them out of the plans and scenarios that are saved.
//!
//! A password in a command or a variable becomes `${secret:NAME}`, which a replay takes from its environment.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex_lite::Regex;
use toml_edit::visit_mut::{VisitMut, visit_table_like_kv_mut, visit_value_mut};
use toml_edit::{Array, DocumentMut, Item, KeyMut, Value};

use super::{HIDDEN, add, is_distinctive, mask_document};

/// How the name of a secret ends.
const NAME: &str = r"(?:password|passwd|passphrase|secret|token|(?:\b|_)(?:pass|pwd|pw)|(?:api|access|private|secret|keystore)[._-]?key|jaas[._]config|user[._]info)";
/// A shorter password is hidden only where it is marked as one. Elsewhere it is probably an ordinary word.
const DISTINCTIVE: usize = 6;

static IS_NAME: LazyLock<Regex> = LazyLock::new(|| Regex::new(&format!("(?i){NAME}$")).expect("the pattern is valid"));
/// A URL without its query.
static URL: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"[\w+.-]+://[^\s?;"']*"#).expect("the pattern is valid"));
/// A reference or a variable of a shell, such as `${secret:NAME}`.
static PLACEHOLDER: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$\{[\w:]+\}").expect("the pattern is valid"));
/// The one group that matches is a password: of a URL, an assignment, a flag, a login, SQL, an HTTP header, curl or MySQL.
static IN_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    let assigned = format!(
        r#"(?:{NAME}(?: ?= ?|": ?)|password: |--[\w-]*{NAME} +)(?:"([^"]+)"|'([^']+)'|([^\s"';&=-][^\s"';&]*))"#
    );
    let others = r#"://[^\s:/@]*:([^\s/]+)@|:([^\s:]+)@tcp\(|password '([^']+)'|authorization: \w+ ([^\s"']+)|\bcurl\b.*? -u [^\s:]+:([^\s"']+)|\bmysql\b.*? (?-i:-p)([^\s"']+)"#;
    // Without a letter it is a port or a group's id, and with a leading slash the rest of a URL.
    let login = r#"--[\w-]*(?:user|auth|login|credentials?)[ =]["']?[^\s:$]+:([^\s"'/]*[a-z][^\s"']*)"#;
    // A reference is matched first, so that it stays whole.
    Regex::new(&format!(r"(?i)(\$\{{secret:\w+\}})|{assigned}|{login}|{others}")).expect("the pattern is valid")
});

/// The name of a reference to a password that only its surroundings mark as one.
const UNNAMED: &str = "PASSWORD";

/// Masks from now on the passwords in the words of a command.
pub fn learn_command<'w>(words: impl IntoIterator<Item = &'w str>) {
    let mut found = Secrets::default();
    found.clean_command(&mut words.into_iter().collect());
    found.learn();
}

/// Masks from now on the passwords in a variable of a scenario.
pub fn learn_variable(name: &str, value: &str) {
    let mut found = Secrets::default();
    found.clean_variable(name, value);
    found.learn();
    learn_logins(value);
}

/// Masks from now on the passwords in this process's environment, which its programs inherit.
pub fn learn_environment() {
    for (name, value) in inherited() {
        let mut passwords = marked_in(&value);
        // `PWD` is no password, and neither is the path of a key.
        if IS_NAME.is_match(&name) && !std::path::Path::new(&value).exists() {
            passwords.push(value.clone());
        }
        for password in passwords {
            // Such a password as `postgres` may also be in the name of a test, which a hunt reads from the output.
            let is_word = password.chars().all(|letter| letter.is_ascii_lowercase() || letter == '_');
            let has_letter = password.chars().any(char::is_alphabetic);
            if is_distinctive(&password) || password.len() >= DISTINCTIVE && has_letter && !is_word {
                add(&password);
            }
        }
        learn_logins(&value);
    }
}

/// Masks `user:password` of the URLs in a text, where the password alone would not be masked everywhere.
fn learn_logins(text: &str) {
    let logins = URL.find_iter(text).filter_map(|url| Some(url.as_str().split_once("://")?.1.rsplit_once('@')?.0));
    for login in logins {
        if login.split_once(':').is_some_and(|(_, password)| is_literal(password) && !is_distinctive(password)) {
            add(login);
        }
    }
}

fn inherited() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
}

/// The text of a plan or a scenario as it is stored.
pub fn without_passwords(scenario: &str) -> String {
    Secrets::remove(scenario).0
}

/// The passwords of a scenario.
#[derive(Default)]
pub struct Secrets {
    /// The variables that stand for them, with their values.
    pub variables: Vec<(String, String)>,
    /// The names of the settings that are left out.
    settings: Vec<String>,
    /// The names that the scenario's own references have.
    taken: BTreeSet<String>,
}

/// A pass over a scenario's values.
struct Removal<'r> {
    secrets: &'r mut Secrets,
    may_be_secret: &'r dyn Fn(&str, &str) -> bool,
    /// The keys above the visited value.
    path: Vec<String>,
}

impl Secrets {
    /// The scenario without its passwords.
    pub fn remove(scenario: &str) -> (String, Secrets) {
        Secrets::remove_with(scenario, &|_, _| false)
    }

    /// The scenario without its passwords, and without the settings of Kafka for whose name and value `may_be_secret` holds.
    pub fn remove_with(scenario: &str, may_be_secret: &dyn Fn(&str, &str) -> bool) -> (String, Secrets) {
        let names_of_own_references = secrets_in(scenario).map(str::to_owned).collect();
        let mut secrets = Secrets { taken: names_of_own_references, ..Secrets::default() };
        let Ok(mut document) = scenario.parse::<DocumentMut>() else { return (secrets.hide(scenario), secrets) };
        let mut removal = Removal { secrets: &mut secrets, may_be_secret, path: Vec::new() };
        // The second pass finds a password that is used before it is marked as one.
        removal.visit_document_mut(&mut document);
        removal.visit_document_mut(&mut document);
        let mut text = String::new();
        for name in &secrets.settings {
            text += &format!("# {} is left out, because it may be a secret.\n", name.escape_debug());
        }
        // The passes have cleaned the values and the comments behind them, but not the comments on lines of their own.
        for line in document.to_string().split_inclusive('\n') {
            let is_comment = line.trim_start().starts_with('#');
            text += &if is_comment { secrets.hide(line) } else { line.to_owned() };
        }
        (text, secrets)
    }

    fn learn(&self) {
        self.variables.iter().filter(|(_, value)| value.len() >= DISTINCTIVE).for_each(|(_, value)| add(value));
    }

    /// What a command line must begin with to run the scenario in this shell.
    pub fn assignments(&self) -> String {
        self.names().filter(|name| std::env::var_os(name).is_none()).map(|name| format!("{name}=… ")).collect()
    }

    /// The variables that the scenario refers to.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        let new = self.variables.iter().map(|(name, _)| name).filter(|name| !self.taken.contains(*name));
        self.taken.iter().chain(new)
    }

    /// A text for people, without passwords.
    pub fn hide(&self, text: &str) -> String {
        self.replace_known(replace_marked(&mask_document(text), |_| HIDDEN.to_owned()), |_| HIDDEN.to_owned())
    }

    /// Replaces the known passwords that stand as words of their own. `by` gives the replacement for a variable's name.
    fn replace_known(&self, mut text: String, by: fn(&str) -> String) -> String {
        for (name, password) in self.variables.iter().filter(|(_, password)| password.len() >= DISTINCTIVE) {
            text = replace_word(&text, password, &by(name));
        }
        text
    }

    /// The reference to the variable that stands for this password.
    fn variable(&mut self, wanted: &str, password: &str) -> String {
        if let Some((name, _)) = self.variables.iter().find(|(_, value)| value == password) {
            return reference(name);
        }
        let mut name = wanted.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        // A replay must not take another password for this one.
        let is_taken = match std::env::var(&name) {
            Ok(value) => value != password,
            Err(_) => self.taken.contains(&name),
        };
        if is_taken || self.variables.iter().any(|(other, _)| *other == name) {
            name = format!("{name}_{}", self.variables.len() + 1);
        }
        self.variables.push((name.clone(), password.to_owned()));
        reference(&name)
    }

    /// The reference to a password without a name. An inherited variable that has it lets a replay work in this shell.
    fn unnamed(&mut self, password: &str) -> String {
        let has_it =
            |(name, value): &(String, String)| value == password && (IS_NAME.is_match(name) || is_distinctive(value));
        let name = inherited().filter(has_it).map(|(name, _)| name).min();
        self.variable(name.as_deref().unwrap_or(UNNAMED), password)
    }

    fn clean_variable(&mut self, name: &str, value: &str) -> String {
        if IS_NAME.is_match(name) && is_literal(value) {
            self.variable(name, value)
        } else {
            self.with_variables(value)
        }
    }

    /// The text with a reference in place of each password.
    fn with_variables(&mut self, text: &str) -> String {
        let text = self.with_variables_for_inherited_urls(text);
        let text = replace_marked(&text, |password| self.unnamed(password));
        self.replace_known(text, reference)
    }

    /// An inherited URL with a password is replaced whole, because no variable has that password alone.
    fn with_variables_for_inherited_urls(&mut self, text: &str) -> String {
        let has_password = |text: &str| !marked_in(text).is_empty();
        let mut text = text.to_owned();
        if !has_password(&text) {
            return text;
        }
        for (name, value) in inherited() {
            let is_secret_url = URL.is_match(&value) && has_password(&value);
            if is_secret_url && text.contains(&value) {
                text = text.replace(&value, &self.variable(&name, &value));
            }
        }
        text
    }

    /// Puts references in place of the passwords of a command. One word may mark the next, as `--password` does.
    fn clean_command(&mut self, words: &mut Array) {
        let command_line = Vec::from_iter(words.iter().filter_map(Value::as_str)).join(" ");
        let passwords = marked_in(&command_line);
        let mut previous = String::new();
        for word in words.iter_mut() {
            let text = word.as_str().unwrap_or_default().to_owned();
            set(word, self.clean_word(&text, &previous, &passwords));
            previous = text;
        }
    }

    /// One word of a command, without a password. `passwords` are those that the whole command line marks.
    fn clean_word(&mut self, word: &str, previous: &str, passwords: &[String]) -> String {
        if let Some((start, password)) = split_attached(word, previous)
            && passwords.iter().any(|known| known == password)
        {
            return format!("{start}{}", self.unnamed(password));
        }
        let follows_password_flag = previous.starts_with('-') && !previous.contains('=') && IS_NAME.is_match(previous);
        if follows_password_flag && is_literal(word) && !word.starts_with('-') {
            return self.unnamed(word);
        }
        // The shell has removed the quotes, so the password is all the rest of the word.
        if let Some((name, password)) = assigned_password(word) {
            return format!("{name}={}", self.unnamed(password));
        }
        self.with_variables(word)
    }
}

/// Splits a word before what may be a password, as in MySQL's `-pPASSWORD` and in `--user USER:PASSWORD`.
fn split_attached<'w>(word: &'w str, previous: &str) -> Option<(&'w str, &'w str)> {
    if word.starts_with("-p") {
        return Some(word.split_at("-p".len()));
    }
    if !previous.starts_with('-') {
        return None;
    }
    let colon = word.find(':')?;
    Some(word.split_at(colon + 1))
}

/// Replaces a word where it is no part of a longer name, of a path, of a `${…}` or of a URL. A URL's user or database may equal
/// its password, which is replaced already.
fn replace_word(text: &str, word: &str, replacement: &str) -> String {
    let joins_words = |letter: char| letter.is_ascii_alphanumeric() || "_/.-".contains(letter);
    let kept = Vec::from_iter(URL.find_iter(text).chain(PLACEHOLDER.find_iter(text)).map(|found| found.range()));
    let (mut result, mut copied) = (String::new(), 0);
    for (start, _) in text.match_indices(word) {
        let end = start + word.len();
        let stands_alone = !text[..start].ends_with(joins_words) && !text[end..].starts_with(joins_words);
        if stands_alone && !kept.iter().any(|range| range.contains(&start)) {
            result.extend([&text[copied..start], replacement]);
            copied = end;
        }
    }
    result + &text[copied..]
}

impl VisitMut for Removal<'_> {
    fn visit_table_like_kv_mut(&mut self, key: KeyMut<'_>, item: &mut Item) {
        self.path.push(key.get().to_owned());
        visit_table_like_kv_mut(self, key, item);
        self.path.pop();
    }

    /// Removes the passwords from a value and from the comment behind it. The keys above the value decide how.
    fn visit_value_mut(&mut self, value: &mut Value) {
        if let Some(comment) = value.decor().suffix().and_then(|raw| raw.as_str()).filter(|text| text.contains('#')) {
            let comment = self.secrets.hide(comment);
            value.decor_mut().set_suffix(comment);
        }
        let text = value.as_str().unwrap_or_default().to_owned();
        let owned_path = self.path.clone();
        let path = Vec::from_iter(owned_path.iter().map(String::as_str));
        match (path.as_slice(), &mut *value) {
            (["serve", "config"], Value::Array(settings)) => self.remove_secret_settings(settings),
            (
                [_, "command" | "from_command" | "ready" | "setup" | "teardown" | "to_command" | "verify"],
                Value::Array(words),
            ) => self.secrets.clean_command(words),
            (["app", "config"], Value::String(_)) if let Some(password) = redis_password(&text) => {
                if is_literal(password) {
                    set(value, format!("requirepass={}", self.secrets.unnamed(password)));
                }
            }
            (_, Value::Array(_) | Value::InlineTable(_)) => visit_value_mut(self, value),
            (["app", "env", name], _) => set(value, self.secrets.clean_variable(name, &text)),
            ([_, "settings", name @ ..], Value::String(_)) if self.is_secret_setting(&name.join("."), &text) => {
                set(value, HIDDEN.to_owned());
            }
            (["about"], _) => set(value, self.secrets.hide(&text)),
            _ => {}
        }
    }
}

impl Removal<'_> {
    /// Removes the secret ones from a list of `name=value` settings, and notes their names.
    fn remove_secret_settings(&mut self, settings: &mut Array) {
        settings.retain(|setting| {
            let Some((name, value)) = setting.as_str().and_then(|text| text.split_once('=')) else { return true };
            let is_secret = self.is_secret_setting(name.trim(), value.trim());
            if is_secret {
                self.secrets.settings.push(name.to_owned());
            }
            !is_secret
        });
    }

    fn is_secret_setting(&self, name: &str, value: &str) -> bool {
        let is_plain = value.is_empty() || value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok();
        IS_NAME.is_match(name) || IN_TEXT.is_match(value) || !is_plain && (self.may_be_secret)(name, value)
    }
}

/// Whether it is a password itself, and not a variable or a command substitution that gives one.
fn is_literal(text: &str) -> bool {
    let is_variable = |name: &str| {
        let is_argument = name.len() == 1 && name.parse::<u8>().is_ok();
        is_argument
            || name.starts_with(['{', '('])
            || name.chars().all(|letter| letter.is_ascii_uppercase() || letter == '_')
    };
    !text.is_empty() && !text.contains("${secret:") && !text.strip_prefix('$').is_some_and(is_variable)
}

fn reference(name: &str) -> String {
    format!("${{secret:{name}}}")
}

/// The name and the password of a word such as `--password=…` or `PGPASSWORD=…`.
fn assigned_password(word: &str) -> Option<(&str, &str)> {
    let (name, value) = word.split_once('=')?;
    let is_name = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    // Without a dash, a word with a space is a script, and one with a semicolon a connection string.
    let has_more = !name.starts_with('-') && value.contains([' ', ';']);
    (is_name && IS_NAME.is_match(name) && is_literal(value) && !has_more).then_some((name, value))
}

/// The password in a line of a server's `config`.
pub fn redis_password(setting: &str) -> Option<&str> {
    let (name, password) = setting.split_once('=')?;
    (name.trim() == "requirepass").then_some(password.trim())
}

fn marked_in(text: &str) -> Vec<String> {
    let mut passwords = Vec::new();
    replace_marked(text, |password| {
        passwords.push(password.to_owned());
        String::new()
    });
    passwords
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
    fn a_login_in_an_argument_loses_its_password() {
        let logins = r#"serve.setup = ["load", "--user", "bob:c1", "--basic-auth=bob:c2"]"#;
        let (saved, _) = Secrets::remove(logins);
        assert!(saved.contains(r#""bob:${secret:PASSWORD}", "--basic-auth=bob:${secret:PASSWORD_2}""#), "{saved}");
        let others =
            r#"serve.setup = ["load", "--user", "1000:1000", "--auth", "http://host", "--login", "${secret:L}"]"#;
        assert_eq!(Secrets::remove(others).0.trim(), others);
    }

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
            command = ["svc", "--db-password", "canary 7", "--token-file", "t", "host=db password=canary8", "--token=a&canary"]
            env = { DB_PASS = "canary3", URL = "postgres://u:canary9@db/x", BYPASS = "1", OWN = "a://u:${secret:P}@db" }
        "#;
        let (saved, secrets) = Secrets::remove(scenario);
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
        assert_eq!(secrets.variables.len(), 7);
        assert_eq!(secrets.hide("canary9 canary9"), "[hidden] [hidden]");
        assert_eq!(secrets.hide("svc --password x: canary9 is wrong"), "svc --password [hidden] [hidden] is wrong");
    }
}
