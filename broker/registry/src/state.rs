//! The registry's state: a fold over the records of `_schemas`.
//!
//! Nothing else is state. A registry that has read the topic to its end answers like any other one.

use std::ops::Bound;
use std::sync::Arc;

use tribunal_common::{Bugs, planted};
use tribunal_contract::{SortedMap, SortedSet, StableSort};

pub use crate::guid::Guid;
use crate::record::{Change, ConfigValue, Level, Mode, SchemaValue};
use crate::subject::{self, DEFAULT, GLOBAL};

/// Everything that is registered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// The versions of each subject, soft-deleted ones too.
    subjects: SortedMap<String, SortedMap<i32, Arc<Entry>>>,
    /// The ids of each context that has any.
    ids: SortedMap<String, Ids>,
    /// The contexts that were recorded. The default context is none of them.
    contexts: SortedSet<String>,
    configs: SortedMap<Option<String>, ConfigValue>,
    modes: SortedMap<Option<String>, Mode>,
    /// The versions that refer to a version.
    referrers: SortedMap<(String, i32), SortedSet<(String, i32)>>,
    /// The offset and the version of each subject's newest registration.
    registered: SortedMap<String, (i64, i32)>,
    /// The offset at which each subject has last lost a version for good.
    removed: SortedMap<String, i64>,
    /// The versions of which a record was ever left out. Such races are rare.
    races: SortedMap<(String, i32), Race>,
    /// The version up to which each subject's newest deletion goes.
    deletions: SortedMap<String, i32>,
    /// The bugs that are planted in this registry.
    pub(crate) bugs: Bugs,
}

/// A version of which compaction would not keep what counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Race {
    /// Whether the newest record of the version is left out, or its deletion was followed by one that does not cover it.
    /// Compaction would keep that record, and lose what counts.
    is_shadowed: bool,
    /// The offset of the last record that has changed the version since. A repair whose writer did not know it is left out.
    changed: Option<i64>,
    /// The offset of the last record that was left out and is no repair. After a compaction it may seem to count, and then
    /// only a repair whose writer has read it replaces it.
    lost_at: Option<i64>,
    /// The newest record, if it was left out for its id alone. A record that compaction should have removed may have that id,
    /// until its repair comes. Then this one counts after all.
    left_out: Option<Box<(SchemaValue, Place)>>,
}

/// The ids of one context.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Ids {
    /// The id, subject and number of each version. A set for each id would take a tree node of 368 bytes for one element.
    versions: SortedSet<(i32, String, i32)>,
    guids: SortedMap<Guid, i32>,
    /// The largest id that the log has shown.
    last: i32,
}

impl Ids {
    /// The subjects and numbers of the versions with this id.
    fn uses(&self, id: i32) -> impl Iterator<Item = (&str, i32)> {
        let from = self.versions.range((id, String::new(), i32::MIN)..);
        from.take_while(move |(other, ..)| *other == id).map(|(_, subject, version)| (subject.as_str(), *version))
    }
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// Its record.
    pub value: SchemaValue,
    /// The hash of its contents.
    pub guid: Guid,
    /// The time of its record, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The last offset at which the version is known to have been so: that of its record, or the last one that the writer of its
    /// repair had read.
    as_of: i64,
}

/// Where a record stands in the topic, and what its writer knew.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Place {
    /// Its offset.
    pub offset: i64,
    /// Its timestamp, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// What its writer knew.
    pub basis: Basis,
}

/// What the writer of a record knew.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Basis {
    /// The record does not say it. Confluent's registry elects one writer instead.
    #[default]
    Unknown,
    /// The writer had read the topic up to this offset, without it. If the subject has got a version since, the record is
    /// left out: its version number is taken, and the schema was not compared with the newest one.
    Read(i64),
    /// The record repairs another one: it repeats what the writer's state had at this offset. Where compaction has removed the
    /// record that counts, the one that was left out seems to count, until this one replaces it.
    Repair(i64),
}

/// A record that the fold leaves out: its version or its id belongs to another schema, or its writer did not know the
/// subject's newest version. Only registries that write at the same time leave such records, and the first one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clash;

/// The versions that a question is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Which {
    /// Those that are not deleted.
    #[default]
    Live,
    /// Soft-deleted ones too.
    All,
    /// Only soft-deleted ones.
    Deleted,
}

impl Which {
    fn fits(self, deleted: bool) -> bool {
        match self {
            Which::Live => !deleted,
            Which::All => true,
            Which::Deleted => deleted,
        }
    }
}

impl State {
    /// The state of a registry with these bugs that has read nothing.
    pub fn with_bugs(bugs: Bugs) -> State {
        State { bugs, ..State::default() }
    }

    /// Takes over a record.
    ///
    /// # Errors
    /// If the record is left out.
    pub fn apply(&mut self, change: Change, place: Place) -> Result<(), Clash> {
        match change {
            Change::Schema(value) => return self.put(*value, place),
            Change::SchemaGone(subject, version) => {
                self.check_repair(&subject, version, None, place)?;
                self.remove(&subject, version, place);
                self.settle(subject, version, place);
                if matches!(place.basis, Basis::Repair(_)) {
                    self.reconsider();
                }
            }
            Change::Config(subject, value) => set(&mut self.configs, subject, value),
            Change::Mode(subject, mode) => set(&mut self.modes, subject, mode),
            Change::DeleteSubject(subject, last) => {
                // Compaction keeps this record after the versions are gone for good.
                let versions = self.subjects.get_mut(&subject).into_iter();
                for (_, entry) in versions.flat_map(|versions| versions.range_mut(..=last)) {
                    let entry = Arc::make_mut(entry);
                    (entry.value.deleted, entry.as_of) = (true, place.offset);
                }
                for (_, race) in self.races.range_mut((subject.clone(), i32::MIN)..=(subject.clone(), last)) {
                    race.changed = Some(place.offset);
                    if let Some(left_out) = &mut race.left_out {
                        left_out.0.deleted = true;
                    }
                }
                self.keep_deletions(subject, last);
            }
            Change::ClearSubject(subject) => {
                let gone: Vec<_> = self.entries(subject.as_deref(), Which::Deleted).cloned().collect();
                gone.iter().for_each(|entry| self.remove(&entry.value.subject, entry.value.version, place));
            }
            Change::Context(context, true) => {
                self.contexts.insert(context);
            }
            Change::Context(context, false) => {
                self.contexts.remove(&context);
            }
            Change::Noop => {}
        }
        Ok(())
    }

    /// Compaction keeps one deletion of a subject, the newest. Its writer may not have known the last versions, which another
    /// registry has deleted before: they need records of their own.
    fn keep_deletions(&mut self, subject: String, last: i32) {
        let before = self.deletions.insert(subject.clone(), last).unwrap_or(last);
        let Some(versions) = self.subjects.get(&subject).filter(|_| before > last) else { return };
        for (version, _) in versions.range(last + 1..=before).filter(|(_, entry)| entry.value.deleted) {
            self.races.entry((subject.clone(), *version)).or_default().is_shadowed = true;
        }
    }

    /// Whether there are [`State::repairs`].
    pub fn needs_repairs(&self) -> bool {
        self.races.values().any(|race| race.is_shadowed)
    }

    /// The records that compaction must find, so that it keeps what the state has. Several registries may write them.
    pub fn repairs(&self) -> Vec<Change> {
        let repair = |(subject, version): &(String, i32)| match self.entry(subject, *version) {
            Some(entry) => Change::Schema(Box::new(entry.value.clone())),
            None => Change::SchemaGone(subject.clone(), *version),
        };
        self.races.iter().filter(|(_, race)| race.is_shadowed).map(|(version, _)| repair(version)).collect()
    }

    fn put(&mut self, value: SchemaValue, place: Place) -> Result<(), Clash> {
        let context = subject::split(&value.subject).0.to_owned();
        let (name, version, id) = (value.subject.clone(), value.version, value.id);
        if value.deleted && planted!(self.bugs, RegistryStaleCache) {
            return Ok(());
        }
        self.check_repair(&name, version, Some(&value), place)?;
        let is_repair = matches!(place.basis, Basis::Repair(_));
        let is_registration = !value.deleted && !is_repair;
        let guid = Guid::of(&value);
        let differs = |old: &Arc<Entry>| old.value.id != id || old.guid != guid;
        let replaces = is_repair && self.entry(&name, version).is_some_and(differs);
        if replaces {
            self.remove(&name, version, place);
        }
        let is_late = match place.basis {
            Basis::Read(end) => is_registration && self.has_missed(&name, version, end),
            Basis::Unknown | Basis::Repair(_) => false,
        };
        let has_other_schema =
            self.by_id(&context, id).is_some_and(|known| known.guid != guid) && !planted!(self.bugs, RegistryIdTwice);
        let is_taken = self.entry(&name, version).is_some_and(|old| old.value.id != id);
        if is_late || has_other_schema || is_taken {
            let race = self.races.entry((name, version)).or_default();
            race.is_shadowed = true;
            race.lost_at = race.lost_at.max((!is_repair).then_some(place.offset));
            race.left_out = (!is_late && !is_taken).then(|| Box::new((value, place)));
            return Err(Clash);
        }
        self.settle(name.clone(), version, place);
        for reference in &value.references {
            let target = (subject::relative(&name, &reference.subject), reference.version);
            self.referrers.entry(target).or_default().insert((name.clone(), version));
        }
        let ids = self.ids.entry(context).or_default();
        ids.versions.insert((id, name.clone(), version));
        ids.guids.insert(guid, id);
        ids.last = ids.last.max(id);
        if is_registration {
            let newest = self.registered.entry(name.clone()).or_default();
            *newest = (place.offset, version).max(*newest);
        }
        let as_of = if let Basis::Repair(end) = place.basis { end.saturating_sub(1) } else { place.offset };
        let entry = Entry { value, guid, timestamp: place.timestamp, as_of };
        self.subjects.entry(name).or_default().insert(version, Arc::new(entry));
        if replaces {
            self.reconsider();
        }
        Ok(())
    }

    /// Whether the writer of this version, which had read up to `end`, has missed a registration of its subject.
    ///
    /// Unless a version was removed meanwhile, the writer knew the one before its own. A record of that version which it has
    /// not read was left out, and only seems to count because compaction has removed the one that did.
    fn has_missed(&self, name: &str, version: i32, end: i64) -> bool {
        let is_renumbered = self.removed.get(name).is_some_and(|removed| *removed >= end);
        self.registered.get(name).is_some_and(|&(offset, newest)| offset >= end && (newest >= version || is_renumbered))
    }

    /// Takes over the records that were left out only because of a record that has now been repaired.
    fn reconsider(&mut self) {
        let mut left_out: Vec<_> = self.races.values_mut().filter_map(|race| race.left_out.take()).collect();
        left_out.stable_sort_by_key(|record| record.1.offset);
        for record in left_out {
            let (value, place) = *record;
            // If it is still left out, it waits for the next repair.
            let _ = self.put(value, Place { basis: Basis::Unknown, ..place });
        }
    }

    /// Leaves a repair out if the version has changed since its writer looked. What it repeats is old, so it is to be
    /// repaired itself.
    fn check_repair(&mut self, name: &str, version: i32, to: Option<&SchemaValue>, place: Place) -> Result<(), Clash> {
        let Basis::Repair(end) = place.basis else { return Ok(()) };
        let key = (name.to_owned(), version);
        // A registry that has started after a compaction has not seen the race.
        let is_newer = self.entry(name, version).is_some_and(|entry| entry.as_of >= end && to != Some(&entry.value));
        if is_newer || self.races.get(&key).is_some_and(|race| race.changed >= Some(end)) {
            self.races.entry(key).or_default().is_shadowed = true;
            return Err(Clash);
        }
        Ok(())
    }

    /// The newest record of a version is one that counts.
    fn settle(&mut self, name: String, version: i32, place: Place) {
        if let Some(race) = self.races.get_mut(&(name, version)) {
            race.is_shadowed = matches!(place.basis, Basis::Repair(end) if race.lost_at >= Some(end));
            race.left_out = None;
            if !matches!(place.basis, Basis::Repair(_)) {
                race.changed = Some(place.offset);
            }
        }
    }

    fn remove(&mut self, name: &str, version: i32, place: Place) {
        let Some(versions) = self.subjects.get_mut(name) else { return };
        let Some(entry) = versions.remove(&version) else { return };
        self.removed.insert(name.to_owned(), place.offset);
        if versions.is_empty() {
            self.subjects.remove(name);
            self.registered.remove(name);
        }
        for reference in &entry.value.references {
            let target = (subject::relative(name, &reference.subject), reference.version);
            if let Some(referrers) = self.referrers.get_mut(&target) {
                referrers.remove(&(name.to_owned(), version));
                if referrers.is_empty() {
                    self.referrers.remove(&target);
                }
            }
        }
        let Some(ids) = self.ids.get_mut(subject::split(name).0) else { return };
        ids.versions.remove(&(entry.value.id, name.to_owned(), version));
        if ids.uses(entry.value.id).next().is_none() {
            ids.guids.retain(|_, id| *id != entry.value.id);
        }
    }

    /// The version, deleted or not.
    pub fn entry(&self, subject: &str, version: i32) -> Option<&Arc<Entry>> {
        self.subjects.get(subject)?.get(&version)
    }

    /// The last version that is not deleted.
    pub fn latest(&self, subject: &str) -> Option<&Arc<Entry>> {
        self.versions(subject, Which::Live).next_back()
    }

    /// The versions of a subject, ascending.
    pub fn versions(&self, subject: &str, which: Which) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        let versions = self.subjects.get(subject).into_iter().flat_map(SortedMap::values);
        versions.filter(move |entry| which.fits(entry.value.deleted))
    }

    /// The subject, or all subjects of a context, or all subjects.
    fn matching(&self, subject: Option<&str>) -> impl Iterator<Item = (&String, &SortedMap<i32, Arc<Entry>>)> {
        let (context, name) = subject.map_or((GLOBAL, ""), subject::split);
        let one = subject.filter(|_| !name.is_empty()).map_or(Bound::Unbounded, Bound::Included);
        let context = (name.is_empty() && context != GLOBAL).then(|| context.to_owned());
        let subjects = self.subjects.range::<str>((one, one));
        subjects.filter(move |(known, _)| context.as_ref().is_none_or(|context| subject::split(known).0 == context))
    }

    /// Whether the subject, or any subject of the context, has such a version.
    pub fn has(&self, subject: Option<&str>, which: Which) -> bool {
        self.matching(subject).any(|(_, versions)| versions.values().any(|entry| which.fits(entry.value.deleted)))
    }

    /// The versions of a subject, of a context or of all.
    pub fn entries<'a>(&'a self, subject: Option<&'a str>, which: Which) -> impl Iterator<Item = &'a Arc<Entry>> {
        self.matching(subject)
            .flat_map(|(_, versions)| versions.values())
            .filter(move |entry| which.fits(entry.value.deleted))
    }

    /// The names and versions of all subjects.
    pub fn subjects(&self) -> impl Iterator<Item = (&str, impl DoubleEndedIterator<Item = &Arc<Entry>>)> {
        self.subjects.iter().map(|(name, versions)| (name.as_str(), versions.values()))
    }

    /// A version with this id.
    pub fn by_id(&self, context: &str, id: i32) -> Option<&Arc<Entry>> {
        let (subject, version) = self.ids.get(context)?.uses(id).next()?;
        self.entry(subject, version)
    }

    /// The versions with this id.
    pub(crate) fn versions_of_id(&self, context: &str, id: i32) -> impl Iterator<Item = &Arc<Entry>> {
        let versions = self.ids.get(context).into_iter().flat_map(move |ids| ids.uses(id));
        versions.filter_map(|(subject, version)| self.entry(subject, version))
    }

    /// The id of the schema with this hash.
    pub fn id_of(&self, context: &str, guid: Guid) -> Option<i32> {
        self.ids.get(context)?.guids.get(&guid).copied()
    }

    /// The largest id that a context has had. 0 if it has none.
    pub fn last_id(&self, context: &str) -> i32 {
        self.ids.get(context).map_or(0, |ids| ids.last)
    }

    /// The versions that refer to this one.
    pub(crate) fn referrers(&self, subject: &str, version: i32, which: Which) -> impl Iterator<Item = &Arc<Entry>> {
        let referrers = self.referrers.get(&(subject.to_owned(), version)).into_iter().flatten();
        referrers
            .filter_map(|(subject, version)| self.entry(subject, *version))
            .filter(move |entry| which.fits(entry.value.deleted))
    }

    /// The contexts, the default one first.
    pub fn contexts(&self) -> impl Iterator<Item = &str> {
        core::iter::once(DEFAULT).chain(self.contexts.iter().map(String::as_str))
    }

    /// The settings recorded for exactly this subject or context, or for the registry.
    pub fn config(&self, subject: Option<&str>) -> Option<&ConfigValue> {
        self.configs.get(&subject.map(str::to_owned))
    }

    /// The settings that apply to a subject: its own, those of its context, the global ones.
    pub(crate) fn config_for(&self, subject: Option<&str>) -> ConfigValue {
        let alias = self.config(subject).and_then(|own| own.alias.clone());
        let mut merged = ConfigValue { alias, ..ConfigValue::default() };
        for scope in scopes(subject) {
            let Some(config) = self.configs.get(&scope) else { continue };
            merged.normalize = merged.normalize.or(config.normalize);
            merged.compatibility_level = merged.compatibility_level.or(config.compatibility_level);
            merged.compatibility_group = merged.compatibility_group.or_else(|| config.compatibility_group.clone());
        }
        merged.compatibility_level = merged.compatibility_level.or(Some(Level::default()));
        merged
    }

    /// The mode set for exactly this subject or context, or for the registry.
    pub fn mode(&self, subject: Option<&str>) -> Option<Mode> {
        self.modes.get(&subject.map(str::to_owned)).copied()
    }

    /// The mode that applies to a subject.
    pub(crate) fn mode_for(&self, subject: Option<&str>) -> Mode {
        scopes(subject).into_iter().find_map(|scope| self.modes.get(&scope).copied()).unwrap_or_default()
    }
}

/// The scopes whose settings apply to a subject, nearest first.
fn scopes(subject: Option<&str>) -> Vec<Option<String>> {
    let mut scopes: Vec<Option<String>> = Vec::new();
    if let Some(subject) = subject {
        scopes.push(Some(subject.to_owned()));
        let prefix = subject::prefix(subject);
        scopes.push(if prefix.is_empty() { None } else { Some(prefix) });
    } else {
        scopes.push(None);
    }
    scopes.push(Some(subject::join(GLOBAL, "")));
    scopes
}

fn set<V>(map: &mut SortedMap<Option<String>, V>, key: Option<String>, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}
