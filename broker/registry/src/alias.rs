//! Subjects that stand for others: the setting `alias`.

use std::borrow::Cow;

use crate::route::{Kind, Read, Write};
use crate::state::State;
use crate::subject;

/// The subject of a request, as a shared or a mutable reference. Settings and modes belong to the alias itself.
macro_rules! subject_of {
    ($kind:expr) => {
        match $kind {
            Kind::Read(
                Read::Versions { subject, .. }
                | Read::Version { subject, .. }
                | Read::ReferencedBy { subject, .. }
                | Read::WithMetadata { subject, .. }
                | Read::Lookup { subject, .. }
                | Read::Compatibility { subject, .. }
                | Read::ById { subject: Some(subject), .. }
                | Read::UsesOfId { subject: Some(subject), .. },
            )
            | Kind::Write(
                Write::Register { subject, .. }
                | Write::DeleteSubject { subject, .. }
                | Write::DeleteVersion { subject, .. },
            ) => Some(subject),
            _ => None,
        }
    };
}

impl State {
    /// The request about the subject that its own stands for. As in Confluent's registry, an alias of that one is not followed.
    pub(crate) fn without_alias<'a>(&self, kind: &'a Kind) -> Cow<'a, Kind> {
        let meant = subject_of!(kind).and_then(|name| {
            let alias = self.config(Some(name))?.alias.as_deref().filter(|alias| !alias.is_empty())?;
            Some(subject::relative(name, alias))
        });
        let mut kind = Cow::Borrowed(kind);
        if let Some(meant) = meant
            && let Some(name) = subject_of!(kind.to_mut())
        {
            *name = meant;
        }
        kind
    }
}
