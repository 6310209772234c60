//! Questions, which the state answers.

use serde_json::json;
use tribunal_contract::SortedSet;

use crate::answer::{self, Shown};
use crate::record::ConfigValue;
use crate::route::{Deleted, Kind, Proposal, Read, Request, Version};
use crate::schema;
use crate::state::{Entry, Guid, State, Which};
use crate::subject::{self, DEFAULT};
use crate::{Answer, Refusal};

impl State {
    /// Answers a question. `None` if the request changes something: see [`State::decide`].
    pub fn answer(&self, request: &Request) -> Option<Answer> {
        match &*self.without_alias(&request.kind) {
            Kind::Read(read) => Some(self.read(read).unwrap_or_else(Answer::from)),
            Kind::Write(_) => None,
        }
    }

    /// As [`State::answer`], for a registry that knows the id of its Kafka cluster.
    pub fn answer_in(&self, cluster: &str, request: &Request) -> Option<Answer> {
        if request.kind == Kind::Read(Read::ClusterId) { Some(cluster_id(cluster)) } else { self.answer(request) }
    }

    pub(crate) fn read(&self, read: &Read) -> Result<Answer, Refusal> {
        Ok(match read {
            Read::Root => Answer::json(&json!({})),
            Read::Types => Answer::json(&schema::Kind::ALL),
            Read::ClusterId => cluster_id(""),
            Read::ServerVersion => {
                Answer::json(&json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "unknown" }))
            }
            Read::Contexts { page, prefix } => {
                let contexts = self.contexts().filter(|context| context.starts_with(prefix.as_str()));
                Answer::json(&page.of(contexts).collect::<Vec<_>>())
            }
            Read::Subjects { prefix, deleted, page } => {
                let names = self.subjects().filter(|(name, _)| has_prefix(name, prefix));
                // A subject is deleted once all its versions are.
                let fitting = names.filter_map(|(name, mut versions)| {
                    let is_live = versions.any(|entry| !entry.value.deleted);
                    let fits = if deleted.only { !is_live } else { is_live || deleted.also };
                    fits.then_some(name)
                });
                Answer::json(&page.of(fitting).collect::<Vec<_>>())
            }
            Read::Versions { subject, deleted, negative, page } => {
                let which = which(*deleted);
                let known = if which == Which::Live { Which::Live } else { Which::All };
                if !self.has(Some(subject), known) {
                    return Err(Refusal::subject_not_found(subject));
                }
                let versions = self.versions(subject, if *negative { Which::All } else { which });
                let number = |entry: &Entry| match entry.value.version {
                    version if *negative && entry.value.deleted => version.saturating_neg(),
                    version => version,
                };
                Answer::json(&page.of(versions.map(|entry| number(entry))).collect::<Vec<_>>())
            }
            Read::Version { subject, version, deleted, format, text_only } => {
                let entry = self.version(subject, *version, *deleted)?;
                self.show(Shown::entry(entry), entry, format, *text_only)?
            }
            Read::ReferencedBy { subject, version, deleted, page } => {
                let entry = &self.version(subject, *version, true)?.value;
                let which = if *deleted { Which::All } else { Which::Live };
                let ids: SortedSet<i32> =
                    self.referrers(&entry.subject, entry.version, which).map(|entry| entry.value.id).collect();
                Answer::json(&page.of(ids.into_iter()).collect::<Vec<_>>())
            }
            Read::WithMetadata { subject, wanted, deleted, format } => {
                let which = if *deleted { Which::All } else { Which::Live };
                let has = |entry: &Entry| {
                    let properties = entry.value.metadata.as_ref().and_then(|metadata| metadata.get("properties"));
                    properties.is_some_and(|properties| {
                        wanted.iter().all(|(key, value)| properties.get(key).and_then(|v| v.as_str()) == Some(value))
                    })
                };
                let entry = self.versions(subject, which).rev().find(|entry| has(entry));
                let entry = entry.ok_or_else(|| self.missing(subject, which))?;
                self.show(Shown::entry(entry), entry, format, false)?
            }
            Read::Schemas { prefix, deleted, latest_only, page } => {
                let which = if *deleted { Which::All } else { Which::Live };
                let names = self.subjects().filter(|(name, _)| has_prefix(name, prefix));
                let entries = names.flat_map(|(name, _)| {
                    let all = self.versions(name, which);
                    let skipped = if *latest_only { self.versions(name, which).count().saturating_sub(1) } else { 0 };
                    all.skip(skipped)
                });
                Answer::json(&page.of(entries.map(|entry| Shown::entry(entry))).collect::<Vec<_>>())
            }
            Read::ById { id, subject, format, max_id, text_only } => {
                let (context, entry) = self.with_id(*id, subject.as_deref())?;
                let mut shown = Shown { id: None, ..Shown::entry(entry) };
                if subject.is_none() {
                    (shown.subject, shown.version) = (None, None);
                }
                shown.max_id = max_id.then(|| self.last_id(&context));
                self.show(shown, entry, format, *text_only)?
            }
            Read::UsesOfId { id, subject, deleted, versions, page } => {
                let (context, _) =
                    self.with_id(*id, subject.as_deref()).map_err(|_| Refusal::schema_not_found(None))?;
                let uses = self.versions_of_id(&context, *id).filter(|entry| *deleted || !entry.value.deleted);
                if *versions {
                    let uses = uses.map(|use_| json!({ "subject": use_.value.subject, "version": use_.value.version }));
                    Answer::json(&page.of(uses).collect::<Vec<_>>())
                } else {
                    let subjects: SortedSet<&str> = uses.map(|entry| entry.value.subject.as_str()).collect();
                    Answer::json(&page.of(subjects.into_iter()).collect::<Vec<_>>())
                }
            }
            Read::ByGuid { guid, format, ids } => {
                let parsed: Option<Guid> = guid.parse().ok();
                let found: Vec<(&str, i32)> =
                    self.contexts().filter_map(|context| Some((context, self.id_of(context, parsed?)?))).collect();
                if *ids {
                    let ids = found.iter().map(|(context, id)| json!({ "context": context, "id": id }));
                    return Ok(Answer::json(&ids.collect::<Vec<_>>()));
                }
                let entry = found.first().and_then(|(context, id)| self.by_id(context, *id));
                let entry = entry.ok_or_else(|| Refusal::schema_not_found(Some(guid)))?;
                let shown = Shown { subject: None, version: None, id: None, ..Shown::entry(entry) };
                self.show(shown, entry, format, false)?
            }
            Read::Lookup { subject, schema, normalize, deleted, format } => {
                let which = if *deleted { Which::All } else { Which::Live };
                let entry = self.lookup(subject, schema, *normalize, which)?;
                let entry = entry.ok_or_else(|| self.missing(subject, which))?;
                self.show(Shown::entry(entry), entry, format, false)?
            }
            Read::Compatibility { subject, version, schema, normalize, verbose } => {
                let messages = match self.compatibility(subject, *version, schema, *normalize) {
                    Err(refusal) if refusal.code == 42201 && *verbose => vec![refusal.message],
                    other => other?,
                };
                let mut shown = json!({ "is_compatible": messages.is_empty() });
                if *verbose {
                    shown["messages"] = json!(messages);
                }
                Answer::json(&shown)
            }
            Read::Config { subject, default_to_global } => {
                let name = subject.as_deref();
                match self.config(name) {
                    _ if *default_to_global => answer::config(&self.config_for(name)),
                    Some(config) => answer::config(&with_level(config)),
                    None if is_top(name) => answer::config(&with_level(&ConfigValue::default())),
                    None => return Err(Refusal::no_compatibility(name.unwrap_or_default())),
                }
            }
            Read::Mode { subject, default_to_global } => {
                let name = subject.as_deref();
                let mode = match self.mode(name) {
                    _ if *default_to_global => self.mode_for(name),
                    Some(mode) => mode,
                    None if is_top(name) => Default::default(),
                    None => return Err(Refusal::no_mode(name.unwrap_or_default())),
                };
                Answer::json(&json!({ "mode": mode }))
            }
        })
    }

    /// Answers with a schema, in the form that the client asks for.
    fn show(&self, shown: Shown<'_>, entry: &Entry, format: &str, text_only: bool) -> Result<Answer, Refusal> {
        let formatted = match format.trim() {
            "" => None,
            format => {
                let text = self.parsed(entry).and_then(|schema| schema.formatted(format));
                Some(text.map_err(Refusal::invalid_schema)?)
            }
        };
        let text = formatted.as_deref().unwrap_or(&entry.value.schema);
        if text_only {
            return Ok(Answer { status: 200, body: text.to_owned() });
        }
        Ok(Answer::json(&Shown { schema: text, ..shown }))
    }

    /// Why there is no such schema in a subject.
    fn missing(&self, subject: &str, which: Which) -> Refusal {
        if self.has(Some(subject), which) {
            Refusal::schema_not_found(None)
        } else {
            Refusal::subject_not_found(subject)
        }
    }

    /// A version of a subject. A subject without a context is looked for in all of them.
    fn version(&self, name: &str, version: Version, deleted: bool) -> Result<&Entry, Refusal> {
        let find = |name: &str| match version {
            Version::Latest => self.latest(name),
            Version::Number(number) => self.entry(name, number).filter(|entry| deleted || !entry.value.deleted),
        };
        let found = find(name).or_else(|| self.elsewhere(name).find_map(|name| find(&name)));
        found.map(AsRef::as_ref).ok_or_else(|| {
            let which = if deleted { Which::All } else { Which::Live };
            match version {
                Version::Number(number) if self.has(Some(name), which) => Refusal::version_not_found(number),
                Version::Latest if self.has(Some(name), which) => Refusal::version_not_found(-1),
                _ => Refusal::subject_not_found(name),
            }
        })
    }

    /// The same subject in the other contexts, if it names none.
    fn elsewhere<'a>(&'a self, name: &'a str) -> impl Iterator<Item = String> + 'a {
        let bare = subject::split(name).0 == DEFAULT && !name.is_empty();
        self.contexts().skip(1).filter(move |_| bare).map(move |context| subject::join(context, name))
    }

    /// A version with this id, and its context. `subject` says where to look.
    fn with_id(&self, id: i32, subject: Option<&str>) -> Result<(String, &Entry), Refusal> {
        let missing = || Refusal::schema_not_found(Some(&id.to_string()));
        let (context, name) = subject.map_or((DEFAULT, ""), subject::split);
        if name.is_empty() {
            return self.by_id(context, id).map(|entry| (context.to_owned(), &**entry)).ok_or_else(missing);
        }
        let within = |subject: &str| {
            let context = subject::split(subject).0;
            let entry = self.versions_of_id(context, id).find(|entry| entry.value.subject == subject)?;
            Some((context.to_owned(), &**entry))
        };
        let named = subject.unwrap_or_default();
        let found = within(named).or_else(|| self.elsewhere(named).find_map(|name| within(&name)));
        // A client that does not name the context may still mean a schema of the default one.
        let anywhere = || self.by_id(DEFAULT, id).filter(|_| context == DEFAULT);
        found.or_else(|| anywhere().map(|entry| (DEFAULT.to_owned(), &**entry))).ok_or_else(missing)
    }

    /// The version of a subject that has this schema. A schema without metadata may have that of the latest version.
    pub(crate) fn lookup(
        &self,
        name: &str,
        schema: &Proposal,
        normalize: bool,
        which: Which,
    ) -> Result<Option<&Entry>, Refusal> {
        let find = |wanted: &_| self.find(wanted, which).or_else(|| self.find_legacy(wanted, which));
        let mut prepared = self.prepare(name, schema, normalize)?;
        if let Some(found) = find(&prepared) {
            return Ok(Some(found));
        }
        if let Some(latest) = self.latest(name) {
            prepared.inherit(&latest.value);
            if let Some(found) = find(&prepared) {
                return Ok(Some(found));
            }
        }
        for name in self.elsewhere(name) {
            prepared.value.subject = name;
            if let Some(found) = find(&prepared) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn compatibility(
        &self,
        name: &str,
        version: Option<Version>,
        schema: &Proposal,
        normalize: bool,
    ) -> Result<Vec<String>, Refusal> {
        let live = self.versions(name, Which::Live).rev().map(|entry| &**entry);
        match version {
            Some(Version::Number(number)) => {
                let entry = self.entry(name, number).filter(|entry| !entry.value.deleted);
                let entry = entry.ok_or_else(|| Refusal::version_not_found(number))?;
                Ok(self.violations(&self.prepare(name, schema, normalize)?, core::iter::once(&**entry)))
            }
            Some(Version::Latest) => Ok(self.violations(&self.prepare(name, schema, normalize)?, live.take(1))),
            None => Ok(self.violations(&self.prepare(name, schema, normalize)?, live)),
        }
    }
}

fn which(deleted: Deleted) -> Which {
    match deleted {
        Deleted { only: true, .. } => Which::Deleted,
        Deleted { also: true, .. } => Which::All,
        _ => Which::Live,
    }
}

/// Whether a subject begins like this. `:*:` stands for every context.
fn has_prefix(name: &str, prefix: &str) -> bool {
    match prefix.strip_prefix(":*:") {
        Some(prefix) => subject::split(name).1.starts_with(prefix),
        None => name.starts_with(prefix),
    }
}

/// Whether settings always exist: those of the registry and of the global context.
pub(crate) fn is_top(subject: Option<&str>) -> bool {
    subject.is_none_or(|subject| subject::split(subject).0 == subject::GLOBAL)
}

/// Settings with the compatibility level that applies if they name none.
pub(crate) fn with_level(config: &ConfigValue) -> ConfigValue {
    let level = config.compatibility_level.unwrap_or_default();
    ConfigValue { compatibility_level: Some(level), ..config.clone() }
}

fn cluster_id(kafka: &str) -> Answer {
    let clusters = json!({ "kafka-cluster": kafka, "schema-registry-cluster": "schema-registry" });
    Answer::json(&json!({ "scope": { "path": [], "clusters": clusters }, "id": "" }))
}
