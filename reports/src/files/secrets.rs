//! The secrets that this process knows, and their removal from what it writes.
//!
//! [`mask`] is for the text of a user's program, where it enters Tribunal and before it is shortened or escaped. [`mask_document`]
//! is for whole messages and files, where they leave. It finds what has come by another way, such as in a record's key.

mod scenario;

use std::borrow::Cow;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use maud::ToHtml;
use tribunal_contract::StableSort;

pub use crate::files::secrets::scenario::{
    Secrets, learn_command, learn_environment, learn_variable, redis_password, secrets_in, without_passwords,
};

/// Kafka's placeholder for a password.
pub const HIDDEN: &str = "[hidden]";
/// A shorter secret is masked only as a whole word, and a shorter beginning of one is not recognised.
const SHORT: usize = 6;

static KNOWN: RwLock<Forms> = RwLock::new(Forms(Vec::new()));

fn known() -> RwLockReadGuard<'static, Forms> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner)
}

/// Masks this value from now on.
pub fn add(secret: &str) {
    KNOWN.write().unwrap_or_else(PoisonError::into_inner).add(secret);
}

/// Whether there is anything to mask.
pub fn are_known() -> bool {
    !known().0.is_empty()
}

/// Whether a value is unlikely to be a word, a name or a number of Tribunal's own, as the password `kafka` is.
pub fn is_distinctive(value: &str) -> bool {
    let is_word = value.len() < 16 && value.chars().all(|one| one.is_ascii_lowercase() || one == '_');
    value.len() >= 8 && !is_word && value.chars().any(char::is_alphabetic)
}

/// What a program has printed or written, without any secret.
pub fn mask(text: &str) -> Cow<'_, str> {
    known().mask_text(text, false)
}

/// A message or a file without the distinctive secrets. Replacing the others could damage its keys and paths.
pub fn mask_document(text: &str) -> Cow<'_, str> {
    known().mask_text(text, true)
}

/// Masks a program's output, in which a secret may span several writes.
#[derive(Debug, Default)]
pub struct MaskedStream {
    held: Vec<u8>,
}

impl MaskedStream {
    /// Takes more output, and returns what can be passed on. It holds back an end that may begin a secret.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        known().pass(&mut self.held, bytes)
    }

    /// The rest, when the output has ended.
    pub fn finish(&mut self) -> Vec<u8> {
        known().mask(&std::mem::take(&mut self.held), false, false).0
    }
}

/// The ways in which the secrets may be written, the longest first. Each says whether its secret is distinctive.
struct Forms(Vec<(String, bool)>);

impl Forms {
    /// Adds the forms of a secret, and of each of its lines.
    fn add(&mut self, secret: &str) {
        // Each run of a program learns the same secrets again.
        if self.0.iter().any(|(form, _)| form == secret) {
            return;
        }
        // A logger may put a prefix before each line of a key.
        let lines = secret.lines().map(str::trim).filter(|line| line.len() >= SHORT);
        for value in lines.chain([secret.trim()]).filter(|value| !value.is_empty()) {
            self.0.extend(spellings(value).map(|form| (form, is_distinctive(value))));
        }
        // The longest form comes first, so that a shorter one does not mask only a part of it.
        self.0.stable_sort_by(|a, b| (b.0.len(), b).cmp(&(a.0.len(), a)));
        self.0.dedup();
    }

    fn mask_text<'t>(&self, text: &'t str, only_distinctive: bool) -> Cow<'t, str> {
        if !self.0.iter().any(|(form, _)| text.contains(&form[..form.floor_char_boundary(SHORT)])) {
            return text.into();
        }
        String::from_utf8_lossy(&self.mask(text.as_bytes(), only_distinctive, false).0).into_owned().into()
    }

    fn pass(&self, held: &mut Vec<u8>, bytes: &[u8]) -> Vec<u8> {
        held.extend(bytes);
        if self.0.is_empty() {
            return std::mem::take(held);
        }
        let (masked, read) = self.mask(held, false, true);
        held.drain(..read);
        masked
    }

    /// Replaces the secrets in a text with [`HIDDEN`]. Returns the masked text, and the number of bytes of `text` that it stands
    /// for. If the text `goes_on` in a later write, masking stops before what may be an unfinished secret.
    fn mask(&self, text: &[u8], only_distinctive: bool, goes_on: bool) -> (Vec<u8>, usize) {
        let wanted = self.0.iter().filter(|(_, is_distinctive)| *is_distinctive || !only_distinctive);
        let forms = Vec::from_iter(wanted.map(|(form, _)| form.as_bytes()));
        // Most bytes begin no form, and this table saves comparing them with each.
        let mut begins_a_form = [false; 256];
        for form in &forms {
            begins_a_form[usize::from(form[0])] = true;
        }
        let mut masked = Vec::with_capacity(text.len());
        let mut at = 0;
        while let Some(&byte) = text.get(at) {
            if begins_a_form[usize::from(byte)] {
                let rest = &text[at..];
                if goes_on && forms.iter().any(|form| form.len() > rest.len() && form.starts_with(rest)) {
                    break;
                }
                if let Some(length) = forms.iter().find_map(|form| length_at(text, at, form)) {
                    masked.extend(HIDDEN.as_bytes());
                    at += length;
                    continue;
                }
            }
            masked.push(byte);
            at += 1;
        }
        (masked, at)
    }
}

/// The ways in which a value may be written: plain, or escaped by a program, and perhaps quoted once more by our own files.
fn spellings(value: &str) -> impl Iterator<Item = String> + use<> {
    let by_programs = [
        value.to_owned(),
        value.replace('\\', r"\\"),
        value.replace('\\', r"\\").replace('\'', r"\'"),
        value.replace('\'', r"'\''"),
        value.as_bytes().escape_ascii().to_string(),
        in_json(value),
        in_ascii_json(value),
        in_url(value),
        in_url(value).replace("%2F", "/"),
        in_url(value).replace("%20", "+"),
    ];
    by_programs
        .into_iter()
        .flat_map(|form| [in_json(&form), in_script(&form), in_markup(&form, "&apos;"), in_markup(&form, "'"), form])
}

/// The length of the secret at this place of a text, or of its beginning if a message has cut it short. `None` if the secret's
/// `form` is not there.
fn length_at(text: &[u8], at: usize, form: &[u8]) -> Option<usize> {
    let matched = text[at..].iter().zip(form).take_while(|(a, b)| a == b).count();
    let (before, after) = (&text[..at], &text[at + matched..]);
    let is_long = matched >= SHORT;
    let is_secret = if matched == form.len() {
        let mut neighbours = before.last().into_iter().chain(after.first());
        let is_inside_word = neighbours.any(u8::is_ascii_alphanumeric);
        is_long || !is_inside_word
    } else {
        let ellipses = ["…", "\"…", "\\\"…", "..."];
        is_long && ellipses.iter().any(|ellipsis| after.starts_with(ellipsis.as_bytes()))
    };
    is_secret.then_some(matched)
}

fn in_json(value: &str) -> String {
    let quoted = serde_json::Value::from(value).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// As in the JSON of a page's script element.
fn in_script(value: &str) -> String {
    let quoted = maud::json::Json(value).to_html().into_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn in_ascii_json(value: &str) -> String {
    let escaped = |unit: u16| if unit < 128 { char::from(unit as u8).to_string() } else { format!("\\u{unit:04x}") };
    in_json(value).encode_utf16().map(escaped).collect()
}

fn in_markup(value: &str, apostrophe: &str) -> String {
    value
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\'', apostrophe)
}

fn in_url(value: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    value
        .bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}
