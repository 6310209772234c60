//! Tells the requests of a test's own clients from those of the application.

use tribunal_contract::SortedSet;
use tribunal_service::checks::command::stable_name;
use tribunal_service::client_use::{ClientUse, Subject};
use tribunal_service::run::observed::{Observed, Request};

/// The requests of a producer that name neither a topic nor a group of consumers.
pub(crate) const OF_PRODUCERS: [&str; 5] =
    ["AddOffsetsToTxn", "AddPartitionsToTxn", "EndTxn", "InitProducerId", "TxnOffsetCommit"];

/// What the stacks of a run without faults have shown. By default every client is the application's.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    uses: Vec<ClientUse>,
    /// Each client with a group and a topic that it reads with that group's offsets.
    memberships: SortedSet<(String, Subject, Subject)>,
    /// Whether some clients are the test's, and others the application's. A test without an application is itself the program.
    pub(crate) spares_test: bool,
}

impl Owners {
    /// Finds out whose each client is, and whether the test's own clients are kept free of faults.
    pub(crate) fn of(healthy: &Observed) -> Owners {
        let uses = healthy.diagnosis.records.iter().flat_map(|records| records.uses.iter().cloned()).collect();
        let mut owners = Owners { uses, ..Owners::default() };
        for request in
            healthy.requests.iter().filter(|request| ["OffsetCommit", "OffsetFetch"].contains(&&*request.api))
        {
            let Some(group) = request.groups.first() else { continue };
            for topic in &request.topics {
                let (group, topic) = (Subject::Group(group.clone()), Subject::Reads(topic.clone()));
                owners.memberships.insert((request.client.clone(), group, topic));
            }
        }
        let (of_test, of_application): (Vec<_>, Vec<_>) =
            owners.uses.iter().partition(|one| owners.is_used_only_by_test(&one.client, &one.subject));
        // Without an application, the test's clients are the only ones that can get faults.
        owners.spares_test = !of_test.is_empty() && !of_application.is_empty();
        owners
    }

    /// Whether the request is one of a test's own clients, which gets no faults.
    pub(crate) fn is_spared(&self, request: &Request) -> bool {
        let subjects = self.subjects_of(request);
        self.spares_test
            && !subjects.is_empty()
            && subjects.iter().all(|subject| self.is_used_only_by_test(&request.client, subject))
    }

    /// The topics to which only spared clients send.
    pub(crate) fn test_topics(&self, healthy: &Observed) -> SortedSet<String> {
        let sends = healthy.requests.iter().filter(|request| request.api == "Produce");
        let (spared, others): (Vec<_>, Vec<_>) = sends.partition(|send| self.is_spared(send));
        let topics = |sends: Vec<&Request>| {
            SortedSet::from_iter(sends.into_iter().flat_map(|send| &send.topics).map(|topic| stable_name(topic)))
        };
        topics(spared).difference(&topics(others)).cloned().collect()
    }

    /// The place in the user's code from which a request of this run has come. If the stacks do not tell, it names the candidates.
    pub(crate) fn place_of(&self, request: &Request, run: &Observed) -> Option<String> {
        let subjects = self.subjects_of(request);
        let all = subjects.iter().flat_map(|subject| self.uses_of(&request.client, subject));
        let mut uses = Vec::from_iter(all.filter(|one| one.place.is_some()));
        let is_alike = |other: &&Request| {
            other.api == request.api && other.client == request.client && self.subjects_of(other) == subjects
        };
        let nth = run.requests.iter().take_while(|other| other.at <= request.at).filter(is_alike).count();
        prefer(&mut uses, |one| !one.awaits_sends);
        prefer(&mut uses, |one| one.is_of_test.is_some());
        prefer(&mut uses, |one| one.api == request.api);
        prefer(&mut uses, |one| one.api == request.api && one.nth == nth);
        prefer(&mut uses, |one| one.is_of_test == Some(false));
        let places = SortedSet::from_iter(uses.iter().filter_map(|one| one.place.as_deref()));
        places.into_iter().map(str::to_owned).reduce(|all, place| format!("{all}; or {place}"))
    }

    fn is_used_only_by_test(&self, client: &str, subject: &Subject) -> bool {
        let shown = SortedSet::from_iter(self.uses_of(client, subject).filter_map(|one| one.is_of_test));
        shown.contains(&true) && !shown.contains(&false)
    }

    /// The uses of a subject. Those of a group and of the topics that its member reads count for each other.
    fn uses_of<'o>(&'o self, client: &str, subject: &Subject) -> impl Iterator<Item = &'o ClientUse> {
        self.uses.iter().filter(move |one| {
            let is_linked = self.memberships.iter().any(|(member, group, topic)| {
                member == client && [(group, topic), (topic, group)].contains(&(subject, &one.subject))
            });
            one.client == client && (one.subject == *subject || is_linked)
        })
    }

    /// What a request is about. One that does not say may be about anything that its client does on that side.
    fn subjects_of(&self, request: &Request) -> Vec<Subject> {
        let topics = request.topics.iter().cloned();
        let all_of_client = self.uses.iter().filter(|one| one.client == request.client).map(|one| one.subject.clone());
        let is_write = |subject: &Subject| matches!(subject, Subject::Writes(_));
        match (request.api.as_str(), request.groups.first()) {
            ("Produce", _) => topics.map(Subject::Writes).collect(),
            (api, _) if OF_PRODUCERS.contains(&api) => all_of_client.filter(is_write).collect(),
            ("Fetch" | "ListOffsets", _) if !request.topics.is_empty() => topics.map(Subject::Reads).collect(),
            ("Fetch", _) => all_of_client.filter(|subject| !is_write(subject)).collect(),
            (_, Some(group)) => vec![Subject::Group(group.clone())],
            (_, None) => all_of_client.collect(),
        }
    }
}

/// Keeps only the better uses, if there is one.
fn prefer(uses: &mut Vec<&ClientUse>, is_better: impl Fn(&ClientUse) -> bool) {
    if uses.iter().any(|one| is_better(one)) {
        uses.retain(|one| is_better(one));
    }
}

#[cfg(test)]
mod tests {
    use tribunal_service::diagnosis::CommandRecords;

    use super::*;

    fn request(api: &str, topic: &[&str], group: &[&str]) -> Request {
        let names = |all: &[&str]| all.iter().map(|name| (*name).to_owned()).collect();
        Request { api: api.into(), topics: names(topic), groups: names(group), ..Request::default() }
    }

    fn owners(uses: &[(Subject, Option<bool>)]) -> Owners {
        let client_use = |(subject, is_of_test): &(Subject, _)| ClientUse {
            client: String::new(),
            subject: subject.clone(),
            api: "Produce".into(),
            nth: 1,
            is_of_test: *is_of_test,
            place: None,
            awaits_sends: false,
        };
        let mut run = Observed { requests: vec![request("OffsetCommit", &["out"], &["check"])], ..Observed::default() };
        run.diagnosis.records = Some(CommandRecords::default());
        run.diagnosis.records.as_mut().unwrap().uses = uses.iter().map(client_use).collect();
        Owners::of(&run)
    }

    #[test]
    fn the_clients_of_a_test_are_spared_only_beside_an_application() {
        let reader = (Subject::Reads("out".into()), Some(true));
        let [send, commit] = [request("Produce", &["out"], &[]), request("OffsetCommit", &["out"], &["check"])];
        for (writer_is_test, spared) in
            [(Some(false), [false, true]), (None, [false, true]), (Some(true), [false, false])]
        {
            let owners = owners(&[reader.clone(), (Subject::Writes("out".into()), writer_is_test)]);
            assert_eq!([&send, &commit].map(|one| owners.is_spared(one)), spared, "{writer_is_test:?}");
        }
    }

    #[test]
    fn each_send_has_its_own_line() {
        let mut owners = owners(&vec![(Subject::Writes("out".into()), Some(false)); 2]);
        for (nth, one) in (1..).zip(&mut owners.uses) {
            (one.nth, one.place) = (nth, Some(format!("shop.py:{nth}")));
        }
        let sends = [1.0, 2.0, 3.0].map(|at| Request { at, ..request("Produce", &["out"], &[]) });
        let run = Observed { requests: sends.to_vec(), ..Observed::default() };
        let places = sends.map(|send| owners.place_of(&send, &run).unwrap());
        assert_eq!(places, ["shop.py:1", "shop.py:2", "shop.py:1; or shop.py:2"]);
    }
}
