//! Changes: what to write for a request, and what to answer once it is read back.

use serde_json::json;
use tribunal_common::planted;

use crate::answer::{self, Shown};
use crate::prepare::Prepared;
use crate::read::{is_top, with_level};
use crate::record::{Change, ConfigValue, Mode, SchemaValue};
use crate::route::{Kind, Proposal, Request, Version, Write};
use crate::state::{Guid, State, Which};
use crate::subject::{self, DEFAULT};
use crate::{Answer, Refusal};

/// What a request leads to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Decision {
    /// Nothing has to be written.
    Answer(Answer),
    /// These changes have to be written. The answer holds once they are read back.
    Write(Written),
}

/// Changes to write, in this order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Written {
    /// The changes.
    pub changes: Vec<Change>,
    /// Changes that may follow once the first ones are in the state: what is no longer needed.
    pub afterwards: Vec<Change>,
    /// The answer, unless [`Written::is_undone`].
    pub answer: Answer,
}

impl Written {
    /// Whether the state does not have what was written, because another registry wrote at the same time. The request
    /// must then be decided again.
    pub fn is_undone(&self, state: &State) -> bool {
        self.changes.iter().any(|change| match change {
            Change::Schema(value) => {
                let entry = state.entry(&value.subject, value.version);
                entry.is_none_or(|entry| entry.value.id != value.id || entry.guid != Guid::of(value))
            }
            _ => false,
        })
    }
}

/// The decision to write changes that leave nothing to do afterwards.
fn write(changes: Vec<Change>, answer: Answer) -> Decision {
    Decision::Write(Written { changes, afterwards: Vec::new(), answer })
}

impl State {
    /// Decides about a request that changes something. A question is answered at once.
    pub fn decide(&self, request: &Request) -> Decision {
        let decided = match &*self.without_alias(&request.kind) {
            Kind::Read(read) => self.read(read).map(Decision::Answer),
            Kind::Write(write) => match write {
                Write::Register { subject, schema, normalize } => self.register(subject, schema, *normalize),
                Write::DeleteSubject { subject, permanent } => self.delete_subject(subject, *permanent),
                Write::DeleteVersion { subject, version, permanent } => {
                    self.delete_version(subject, *version, *permanent)
                }
                Write::SetConfig { subject, config } => self.set_config(subject.as_ref(), config),
                Write::DeleteConfig { subject } => self.delete_config(subject.as_ref()),
                Write::SetMode { subject, mode, force } => self.set_mode(subject.as_ref(), *mode, *force),
                Write::DeleteMode { subject } => self.delete_mode(subject.as_ref()),
                Write::DeleteContext { context } => self.delete_context(context),
            },
        };
        decided.unwrap_or_else(|refusal| Decision::Answer(refusal.into()))
    }

    fn check_writable(&self, name: &str) -> Result<(), Refusal> {
        if matches!(self.mode_for(Some(name)), Mode::Readwrite | Mode::Import) {
            return Ok(());
        }
        let context = subject::prefix(name);
        Err(Refusal::not_permitted(format!("Subject {name} in context {context} is in read-only mode")))
    }

    fn register(&self, name: &str, proposal: &Proposal, normalize: bool) -> Result<Decision, Refusal> {
        let completed = self.latest(name).and_then(|latest| proposal.completed_by(&latest.value));
        let mut new = self.prepare(name, completed.as_ref().unwrap_or(proposal), normalize)?;
        let wanted_id = proposal.id.filter(|id| *id >= 0);
        let wanted_version = proposal.version.filter(|version| *version > 0);
        let known = |entry: &SchemaValue| {
            wanted_id.is_none_or(|id| id == entry.id) && wanted_version.is_none_or(|version| version == entry.version)
        };
        let registered = |value: &SchemaValue| Decision::Answer(Answer::json(&Shown::registered(value)));
        if let Some(entry) = self.find(&new, Which::Live).filter(|entry| known(&entry.value)) {
            return Ok(registered(&entry.value));
        }
        self.check_writable(name)?;
        let (mode, context) = (self.mode_for(Some(name)), subject::prefix(name));
        match (mode, wanted_id) {
            (Mode::Import, None) => {
                let message = format!("Subject {name} in context {context} is not in read-write mode");
                return Err(Refusal::not_permitted(message));
            }
            (Mode::Readwrite, Some(_)) => {
                let message = format!("Subject {name} in context {context} is not in import mode");
                return Err(Refusal::not_permitted(message));
            }
            _ => {}
        }
        if mode != Mode::Import {
            if let Some(latest) = self.latest(name) {
                new.inherit(&latest.value);
                if let Some(entry) = self.find(&new, Which::Live).filter(|entry| known(&entry.value)) {
                    return Ok(registered(&entry.value));
                }
            }
            let count = if planted!(self.bugs, RegistryLatestOnly) { 1 } else { usize::MAX };
            let versions = self.versions(name, Which::Live).rev().take(count);
            let found = self.violations(&new, versions.map(|entry| &**entry));
            if !found.is_empty() {
                return Err(Refusal::incompatible(name, &found));
            }
        }
        let ever = if planted!(self.bugs, RegistryVersionReused) { Which::Live } else { Which::All };
        let next = self.versions(name, ever).next_back().map_or(Some(1), |entry| entry.value.version.checked_add(1));
        if wanted_version.is_some_and(|version| Some(version) != next) && mode != Mode::Import {
            return Err(Refusal::invalid_schema("Version is not one more than previous version"));
        }
        new.value.version = wanted_version.or(next).ok_or_else(|| Refusal::used_up("version", "subject"))?;
        new.value.id = self.id_for(&new, wanted_id)?;
        Ok(self.write_schema(new.value))
    }

    /// The id of a new version: that of the same schema in its context, or a new one.
    fn id_for(&self, new: &Prepared, wanted: Option<i32>) -> Result<i32, Refusal> {
        let context = subject::split(&new.value.subject).0;
        let known = self.id_of(context, Guid::of(&new.value));
        match (wanted, known) {
            (None, Some(known)) => Ok(known),
            (None, None) => self.last_id(context).checked_add(1).ok_or_else(|| Refusal::used_up("id", "context")),
            (Some(wanted), _) => match self.by_id(context, wanted) {
                Some(other) if other.guid != Guid::of(&new.value) => {
                    let context = subject::prefix(&new.value.subject);
                    let message =
                        format!("Overwrite new schema with id {wanted} in context {context} is not permitted.");
                    Err(Refusal::not_permitted(message))
                }
                _ => Ok(wanted),
            },
        }
    }

    fn write_schema(&self, value: SchemaValue) -> Decision {
        let mut changes = Vec::new();
        let context = subject::split(&value.subject).0;
        if context != DEFAULT && !self.contexts().any(|known| known == context) {
            changes.push(Change::Context(context.to_owned(), true));
        }
        let mut afterwards = Vec::new();
        // A deleted version with the same schema is not needed any more, unless others refer to it. It goes only once the new
        // one is there, because another registry may have taken the version.
        for old in self.versions(&value.subject, Which::Deleted) {
            let (version, has_id) = (old.value.version, old.value.id == value.id);
            let is_needed = self.referrers(&value.subject, version, Which::All).next().is_some();
            if has_id && version < value.version && !is_needed {
                afterwards.push(Change::SchemaGone(value.subject.clone(), version));
            }
        }
        let answer = Answer::json(&Shown::registered(&value));
        changes.push(Change::Schema(Box::new(value)));
        Decision::Write(Written { changes, afterwards, answer })
    }

    fn delete_subject(&self, name: &str, permanent: bool) -> Result<Decision, Refusal> {
        if !self.has(Some(name), Which::All) {
            return Err(Refusal::subject_not_found(name));
        }
        let which = if permanent { Which::All } else { Which::Live };
        if !self.has(Some(name), which) {
            return Err(Refusal::subject_soft_deleted(name));
        }
        self.check_writable(name)?;
        let mut versions = Vec::new();
        for entry in self.versions(name, which) {
            let version = entry.value.version;
            if self.referrers(name, version, which).any(|other| other.value.subject != name) {
                return Err(Refusal::reference_exists(name, version));
            }
            if permanent && !entry.value.deleted {
                return Err(Refusal::subject_not_soft_deleted(name));
            }
            versions.push(version);
        }
        let mut changes = Vec::new();
        if permanent {
            changes.extend(versions.iter().rev().map(|version| Change::SchemaGone(name.to_owned(), *version)));
            changes.extend(self.settings_gone(name));
        } else {
            changes.extend(versions.last().map(|last| Change::DeleteSubject(name.to_owned(), *last)));
        }
        Ok(write(changes, Answer::json(&versions)))
    }

    /// The end of a subject's settings, which do not outlive it.
    fn settings_gone(&self, name: &str) -> impl Iterator<Item = Change> {
        let subject = || Some(name.to_owned());
        let mode = self.mode(Some(name)).map(|_| Change::Mode(subject(), None));
        let config = self.config(Some(name)).map(|_| Change::Config(subject(), None));
        mode.into_iter().chain(config)
    }

    fn delete_version(&self, name: &str, version: Version, permanent: bool) -> Result<Decision, Refusal> {
        let entry = match version {
            Version::Latest => self.latest(name),
            Version::Number(number) => self.entry(name, number),
        };
        let entry = entry.ok_or_else(|| match version {
            Version::Number(number) if self.has(Some(name), Which::All) => Refusal::version_not_found(number),
            Version::Latest if self.has(Some(name), Which::All) => Refusal::version_not_found(-1),
            _ => Refusal::subject_not_found(name),
        })?;
        let number = entry.value.version;
        if !permanent && entry.value.deleted {
            return Err(Refusal::version_soft_deleted(name, number));
        }
        self.check_writable(name)?;
        let which = if permanent { Which::All } else { Which::Live };
        if self.referrers(name, number, which).next().is_some() {
            return Err(Refusal::reference_exists(name, number));
        }
        if permanent && !entry.value.deleted {
            return Err(Refusal::version_not_soft_deleted(name, number));
        }
        let mut changes = Vec::new();
        if permanent {
            changes.push(Change::SchemaGone(name.to_owned(), number));
            if self.versions(name, Which::All).count() == 1 {
                changes.extend(self.settings_gone(name));
            }
        } else {
            changes.push(Change::Schema(Box::new(SchemaValue { deleted: true, ..entry.value.clone() })));
        }
        Ok(write(changes, Answer::json(&number)))
    }

    fn set_config(&self, name: Option<&String>, new: &ConfigValue) -> Result<Decision, Refusal> {
        self.check_writable(name.map_or("", String::as_str))?;
        let old = self.config(name.map(String::as_str)).cloned().unwrap_or_default();
        let config = ConfigValue {
            subject: name.cloned(),
            alias: new.alias.clone().or(old.alias),
            normalize: new.normalize.or(old.normalize),
            compatibility_level: new.compatibility_level.or(old.compatibility_level),
            compatibility_group: new.compatibility_group.clone().or(old.compatibility_group),
        };
        let mut shown = json!({});
        if let Some(alias) = &config.alias {
            shown["alias"] = json!(alias);
        }
        if let Some(normalize) = config.normalize {
            shown["normalize"] = json!(normalize);
        }
        if let Some(level) = config.compatibility_level {
            shown["compatibility"] = json!(level);
        }
        if let Some(group) = &config.compatibility_group {
            shown["compatibilityGroup"] = json!(group);
        }
        let changes = vec![Change::Config(name.cloned(), Some(config))];
        Ok(write(changes, Answer::json(&shown)))
    }

    fn delete_config(&self, name: Option<&String>) -> Result<Decision, Refusal> {
        let subject = name.map(String::as_str);
        let old = self.config(subject).cloned().or_else(|| is_top(subject).then(ConfigValue::default));
        let old = old.ok_or_else(|| Refusal::subject_not_found(subject.unwrap_or_default()))?;
        self.check_writable(subject.unwrap_or_default())?;
        let changes = vec![Change::Config(name.cloned(), None)];
        Ok(write(changes, answer::config(&with_level(&old))))
    }

    fn set_mode(&self, name: Option<&String>, mode: Mode, force: bool) -> Result<Decision, Refusal> {
        let subject = name.map(String::as_str);
        let mut changes = Vec::new();
        if mode == Mode::Import && self.mode_for(subject) != Mode::Import && !force {
            if self.has(subject, Which::Live) {
                return Err(Refusal::not_permitted("Cannot import since found existing subjects"));
            }
            for entry in self.entries(subject, Which::All) {
                let (name, version) = (&entry.value.subject, entry.value.version);
                if self.referrers(name, version, Which::All).next().is_some() {
                    return Err(Refusal::reference_exists(name, version));
                }
                changes.push(Change::SchemaGone(name.clone(), version));
            }
            changes.push(Change::ClearSubject(name.cloned()));
        }
        changes.push(Change::Mode(name.cloned(), Some(mode)));
        Ok(write(changes, Answer::json(&json!({ "mode": mode }))))
    }

    fn delete_mode(&self, name: Option<&String>) -> Result<Decision, Refusal> {
        let subject = name.map(String::as_str);
        let old = self.mode(subject).or_else(|| is_top(subject).then(Mode::default));
        let old = old.ok_or_else(|| Refusal::subject_not_found(subject.unwrap_or_default()))?;
        let changes = vec![Change::Mode(name.cloned(), None)];
        Ok(write(changes, Answer::json(&json!({ "mode": old }))))
    }

    fn delete_context(&self, context: &str) -> Result<Decision, Refusal> {
        let name = context.trim_matches(':');
        let name = if name.starts_with('.') { name.to_owned() } else { format!(".{name}") };
        if self.has(Some(&subject::join(&name, "")), Which::All) {
            return Err(Refusal::context_not_empty(context));
        }
        let answer = Answer { status: 204, body: String::new() };
        Ok(write(vec![Change::Context(name, false)], answer))
    }
}

impl Proposal {
    /// The proposal with the text of the latest version, if it brings only metadata or rules.
    fn completed_by(&self, latest: &SchemaValue) -> Option<Proposal> {
        let has_text = self.schema.as_deref().is_some_and(|text| !text.trim().is_empty());
        (!has_text && (self.metadata.is_some() || self.rule_set.is_some())).then(|| Proposal {
            schema: Some(latest.schema.clone()),
            schema_type: Some(latest.schema_type.name().to_owned()),
            references: Some(latest.references.clone()),
            ..self.clone()
        })
    }
}

impl Prepared {
    /// Takes over the metadata and rules of the version before, unless the schema has its own.
    pub(crate) fn inherit(&mut self, latest: &SchemaValue) {
        let own = &mut self.value;
        own.metadata = own.metadata.take().or_else(|| latest.metadata.clone());
        own.rule_set = own.rule_set.take().or_else(|| latest.rule_set.clone());
    }
}
