//! What becomes of each entry of a `server.properties`. What Kafka accepts and these brokers lack is left out with a warning.

use tribunal_common::settings::{Kind, Support, broker, is_of_deployment};
use tribunal_language::nearest::nearest;
use tribunal_server::settings::{self, WrongSetting};

use super::Target;
use super::error::{Mistake, flag_of};

const AUTHORIZER: &str = "authorizer.class.name";

impl Target {
    /// Checks an entry. Returns a warning if it is left out.
    pub(super) fn examine(self, name: &str, value: &str) -> Result<Option<String>, Mistake> {
        let left_out = |why: &str| Ok(Some(format!("{name} is left out: {why}")));
        let why = match settings::check(name, value) {
            Err(WrongSetting::Unknown(_)) if flag_of(name).is_none() => return self.examine_unknown(name, value),
            _ if flag_of(name).is_some() => return Ok(None),
            Err(WrongSetting::Value(why)) => why,
            _ => return Ok(None),
        };
        let is_number = value.parse::<i64>().is_ok();
        let is_boolean = value.to_lowercase().parse::<bool>().is_ok();
        match broker(name).map(|known| (known, known.support)) {
            _ if name == AUTHORIZER && self.is_remote => {
                Err(Mistake::RemoteAuthorizer { name: name.to_owned(), permitted: why })
            }
            _ if name == AUTHORIZER => left_out("Tribunal does not support ACLs, so every client may do everything"),
            _ if value.contains("${") => left_out("variables are not resolved; give the value with --config"),
            // The release decides what it accepts.
            _ if self.is_foreign && (is_number || is_boolean) => Ok(None),
            Some((known, Support::DefaultOnly(feature))) if is_boolean || known.kind != Kind::Boolean => {
                left_out(&format!("Tribunal does not support {feature}"))
            }
            Some((known, _)) if known.check(value).is_ok() && (is_number || name.ends_with(".assignors")) => {
                left_out(&why)
            }
            _ => Err(Mistake::Value { name: name.to_owned(), permitted: why }),
        }
    }

    /// Kafka ignores unknown names, and production files have those of plugins and other releases. Only likely mistakes are refused.
    fn examine_unknown(self, name: &str, value: &str) -> Result<Option<String>, Mistake> {
        let is_word = name.len() < 200 && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        if is_word && is_typo(name) {
            return Err(Mistake::Unknown { name: name.to_owned() });
        }
        if !is_word || !name.contains('.') && name != "port" {
            return Err(Mistake::NoSetting);
        }
        let what = if looks_like_a_name(name) { name } else { "this line" };
        Ok((!self.passes(name, value)).then(|| format!("{what} is left out: it is no setting of Kafka 4.1")))
    }

    /// Whether an entry can go to a cluster whose addresses, folders and security are ours, and into a saved scenario.
    pub(super) fn passes(self, name: &str, value: &str) -> bool {
        if is_of_deployment(name) {
            return false;
        }
        let Some(known) = broker(name) else {
            let is_plain = value.parse::<f64>().is_ok() || value.parse::<bool>().is_ok();
            let is_secret = ["key", "pass", "secret", "token"].iter().any(|word| name.contains(word));
            return self.is_foreign && is_plain && !is_secret && looks_like_a_name(name);
        };
        !(settings::may_be_secret(name, value) || self.is_foreign && known.needs_plugin(value))
    }
}

/// Whether a known name differs from it only by a slip within one word, or by the separators or the case.
fn is_typo(name: &str) -> bool {
    let name = name.to_lowercase().replace(['_', '-'], ".");
    settings::names().any(|known| {
        let mut differing = name.split('.').zip(known.split('.')).filter(|(a, b)| a != b);
        name.len().abs_diff(known.len()) <= 2
            && name.split('.').count() == known.split('.').count()
            && differing.next().is_none_or(|(a, b)| differing.next().is_none() && nearest(a, [b]).is_some())
    })
}

/// Whether an unknown name can be shown. Other text may be a piece of a secret whose line lacks a backslash.
fn looks_like_a_name(text: &str) -> bool {
    let starts_like_one = |dot| settings::names().any(|known| known.starts_with(&text[..=dot]));
    text.chars().all(|c| c.is_ascii_alphabetic() || "._-".contains(c)) && text.find('.').is_some_and(starts_like_one)
}
