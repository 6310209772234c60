//! Subscriptions: by names, or by a pattern.

use tribunal_common::Fx;
use tribunal_contract::SortedSet;
use tribunal_protocol::Str;

use crate::group::GroupConsumer;
use crate::metadata::Search;
use crate::{ClientIo, TopicPattern};

impl GroupConsumer {
    /// Replaces the subscription by these topics, and joins the group.
    pub fn subscribe<F: Fx>(&mut self, topics: &[Str], io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        self.consumer.set_search(None);
        self.topics = topics.iter().cloned().collect();
        for topic in topics {
            self.consumer.use_topic(topic);
        }
        self.rejoin = true;
        self.go_on(io);
    }

    /// Replaces the subscription by the topics that match a pattern, now or later.
    ///
    /// With the classic protocol the member does the matching, without internal topics. It joins once a topic matches, and
    /// notices others within `metadata.max.age.ms`. With the consumer protocol the coordinator does the matching.
    pub fn subscribe_matching<F: Fx>(&mut self, pattern: TopicPattern, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let (regex, before) = (pattern.compile(), self.topics.len());
        self.topics.retain(|name| regex.is_match(name));
        self.rejoin |= self.is_reconciled() || self.topics.len() != before;
        self.had_pattern = true;
        // The member needs the name of every topic that a coordinator assigns, even of an internal one.
        let search = Search { pattern, internal: self.is_reconciled(), found: SortedSet::new() };
        self.consumer.set_search(Some(search));
        self.go_on(io);
    }

    /// Takes over the topics that match the pattern in new metadata.
    pub(super) fn follow_pattern(&mut self) {
        if let Some(search) = self.consumer.search()
            && search.found != self.topics
        {
            self.topics.clone_from(&search.found);
            self.rejoin |= !self.is_reconciled();
        }
    }

    /// The names for a heartbeat of the consumer protocol.
    pub(super) fn subscribed_names(&self) -> Vec<Str> {
        if self.consumer.search().is_some() { Vec::new() } else { self.topics.iter().cloned().collect() }
    }

    /// The pattern for a heartbeat of the consumer protocol. An empty one withdraws the one before.
    pub(super) fn subscribed_regex(&self) -> Option<Str> {
        match self.consumer.search() {
            Some(search) => Some(search.pattern.text().clone()),
            None => self.had_pattern.then(Str::new),
        }
    }
}
