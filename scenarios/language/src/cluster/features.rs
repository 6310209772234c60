//! Kafka's feature levels (KIP-584), such as `{ "metadata.version" = "4.0", "share.version" = 1 }`.

use std::collections::BTreeMap;
use std::fmt;

use toml::Spanned;
use toml::de::DeValue;

use crate::syntax::keys::{Context, Value};
use crate::syntax::setting_table::Settings;

/// The names of the levels of `metadata.version`, from the first that a release for production has.
const METADATA_VERSIONS: (i16, &str) = (
    7,
    "3.3-IV3 3.4-IV0 3.5-IV0 3.5-IV1 3.5-IV2 3.6-IV0 3.6-IV1 3.6-IV2 3.7-IV0 3.7-IV1 3.7-IV2 3.7-IV3 3.7-IV4 3.8-IV0 3.9-IV0 \
     4.0-IV0 4.0-IV1 4.0-IV2 4.0-IV3 4.1-IV0 4.1-IV1 4.2-IV0 4.2-IV1 4.3-IV0 4.4-IV0 4.4-IV1 4.4-IV2",
);

/// Levels by the names of their features. `None` is the highest level that the active controller supports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Features(pub BTreeMap<String, Option<i16>>);

fn metadata_versions() -> impl Iterator<Item = (i16, &'static str)> {
    (METADATA_VERSIONS.0..).zip(METADATA_VERSIONS.1.split(' '))
}

/// The level that a text names: a number, or for `metadata.version` also a name such as `4.0-IV1`. A release such as `4.0`
/// means its highest level.
fn level_of(feature: &str, text: &str) -> Option<i16> {
    let is_meant = |name: &str| name == text || name.split('-').next() == Some(text);
    if feature == Features::METADATA
        && let Some((level, _)) = metadata_versions().filter(|(_, name)| is_meant(name)).last()
    {
        return Some(level);
    }
    text.parse().ok().filter(|level| *level >= 0)
}

impl Features {
    /// The feature that the others depend on.
    pub const METADATA: &str = "metadata.version";
    /// The feature of a dynamic quorum.
    pub(crate) const KRAFT: &str = "kraft.version";
    /// The feature of share groups.
    pub const SHARE: &str = "share.version";
    /// The feature of eligible leader replicas (KIP-966).
    pub const ELIGIBLE_LEADERS: &str = "eligible.leader.replicas.version";

    pub(crate) fn has_eligible_leaders(&self) -> bool {
        /// The level 4.1-IV0, from which a new cluster has the feature.
        const ON_BY_DEFAULT: i16 = 26;
        let level = |name| self.0.get(name).copied().flatten();
        level(Features::ELIGIBLE_LEADERS)
            .map_or_else(|| level(Features::METADATA).is_none_or(|level| level >= ON_BY_DEFAULT), |level| level > 0)
    }

    /// The name that Kafka has for a level of a feature, if we know one.
    pub fn name_of(feature: &str, level: i16) -> Option<&'static str> {
        metadata_versions().find(|(own, _)| *own == level && feature == Features::METADATA).map(|(_, name)| name)
    }

    fn settings(&self) -> Settings {
        let text =
            |feature: &str, level: i16| Features::name_of(feature, level).map_or(level.to_string(), str::to_owned);
        Settings(
            self.0
                .iter()
                .map(|(name, level)| (name.clone(), level.map_or("latest".to_owned(), |level| text(name, level))))
                .collect(),
        )
    }
}

impl fmt::Display for Features {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.settings().0.iter().map(|(name, level)| format!("{name}={level}"))).join(", "))
    }
}

impl Value for Features {
    const FORM: &'static str = "a table such as { \"metadata.version\" = \"4.0\", \"share.version\" = 1 }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Features> {
        if value.get_ref().as_table().is_none_or(|table| table.is_empty()) {
            cx.error(value.span(), "these are no feature levels", format!("write {}", Features::FORM));
            return None;
        }
        let mut all = Features::default();
        for (name, text) in Settings::read(cx, path, value)?.0 {
            let level = level_of(&name, &text);
            let key_path = format!("{path}.{name}");
            let is_feature = name.ends_with(".version") && name.chars().all(|c| c.is_ascii_lowercase() || c == '.');
            if !is_feature {
                let label = "`kafka-features.sh describe` lists them, such as group.version";
                cx.error_at(&key_path, "this is not the name of a feature", label);
            } else if level.is_none() && text != "latest" {
                let label = "write its number, \"latest\", or for metadata.version a release such as \"4.0\"";
                cx.error_at(&key_path, "this is no known level", label);
            }
            // "latest" is stored as `None`.
            all.0.insert(name, level);
        }
        Some(all)
    }

    fn write(&self) -> Option<String> {
        self.settings().write()
    }
}
