//! Keeps the record of a long run out of memory.

use super::Run;
use crate::spool::{LONG_RUN, MAX_EXPLAINED, Spool, forget};

impl Run<'_> {
    /// Moves what was recorded into the folder, or drops it if only an explanation needs it and the run is too long for one.
    pub(super) fn spill(&mut self) {
        let limit = if self.folder.is_some() { LONG_RUN } else { MAX_EXPLAINED };
        if self.kernel.stats().events <= limit || self.kernel.trace().is_none() || self.hub.is_some() {
            return;
        }
        if let Some(folder) = &self.folder {
            // The run itself names some topics only at its end.
            let mut names = self.names.clone();
            let topics = self.newest_image().into_iter().flat_map(|image| image.topics());
            topics.for_each(|topic| names.topic(topic.id, &topic.name));
            let spool = self.spool.take().unwrap_or_else(|| Spool::new(folder));
            self.spool = Some(spool.and_then(|mut spool| spool.add(&self.kernel, &names, self.zero).map(|()| spool)));
        }
        forget(&mut self.kernel);
        self.has_spilled = true;
    }
}
