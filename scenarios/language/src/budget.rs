//! `[budget]`: how often each failure of a drill occurs, and the availability that a month must keep.
//!
//! Only `tribunal drill` reads it. It is no part of a plan, so it changes no run.

pub(crate) mod frequency;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use self::frequency::Frequency;
use crate::declared::Declared;
use crate::expect::objectives::Share;
use crate::nearest::suggestion;
use crate::syntax::keys::{Context, Keys, Value, Visitor, read_inline, tables, write_inline, wrong_type};

/// The failures that may have a frequency, as `tribunal drill --only` names them. Its two searches are no events.
pub const BUDGET_FAILURES: [&str; 19] = [
    "bootstrap-loss",
    "broker-crash",
    "broker-isolated",
    "broker-maintenance",
    "broker-pause",
    "broker-power-loss",
    "broker-rolling-restart",
    "consumer-crash",
    "consumer-rolling-restart",
    "controller-loss",
    "controller-maintenance",
    "disk-full",
    "disk-stall",
    "group-coordinator-crash",
    "lagging-follower",
    "machine-loss",
    "slow-link",
    "transaction-coordinator-crash",
    "zone-loss",
];

/// The failures whose length a file cannot choose. A budget counts sends, and those do not wait for a consumer's return.
const OF_FIXED_LENGTH: [&str; 2] = ["consumer-crash", "consumer-rolling-restart"];

/// The error budget of a month.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Budget {
    availability: Option<Share>,
    objectives: Option<Vec<TopicObjective>>,
    failures: Option<Failures>,
}

impl Keys for Budget {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "availability",
            "Objective: least share of each topic's sends in a month that are available, such as \"99.95%\".",
            &mut self.availability,
        );
        v.key(
            "objectives",
            "Other objectives for single topics, such as [{ topic = \"orders\", availability = \"99.99%\" }].",
            &mut self.objectives,
        );
        v.key(
            "failures",
            "How often each failure occurs, by the names of `drill --only`: { broker-crash = \"2/month\" }. A value may also be a table.",
            &mut self.failures,
        );
    }
}

/// The monthly objective of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TopicObjective {
    topic: String,
    availability: Option<Share>,
}

tables! {
    TopicObjective, "a table such as { topic = \"orders\", availability = \"99.99%\" }", |this, v| {
        v.required("topic", "Name of the topic.", &mut this.topic);
        v.required("availability", "Least share of its sends in a month that are available.", &mut this.availability);
    };
}

/// How often a failure occurs, and for how long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Occurrence {
    /// How often it occurs in the whole cluster.
    pub frequency: Frequency,
    /// How long it lasts each time. None leaves that to the drill.
    pub lasts: Option<Span>,
}

impl Keys for Occurrence {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "frequency",
            "How often it occurs in the whole cluster, per hour, day, week, month, quarter or year: \"2/month\".",
            &mut self.frequency,
        );
        v.key(
            "for",
            "How long it lasts, or each broker of a rolling restart is down; as long as in the drill if left out.",
            &mut self.lasts,
        );
    }
}

impl Value for Occurrence {
    const FORM: &'static str =
        "a frequency such as \"2/month\", or a table such as { frequency = \"1/year\", for = \"30m\" }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Occurrence> {
        if value.get_ref().is_str() {
            return Some(Occurrence { frequency: Frequency::read(cx, path, value)?, lasts: None });
        }
        read_inline(cx, path, value, Self::FORM)
    }

    fn write(&self) -> Option<String> {
        Some(write_inline(self))
    }
}

/// The failures of a budget, each after its entry of [`BUDGET_FAILURES`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct Failures(Vec<(&'static str, Occurrence)>);

impl Value for Failures {
    const FORM: &'static str = "a table such as { broker-crash = \"2/month\" }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Failures> {
        let Some(table) = value.get_ref().as_table() else { return wrong_type(cx, value, Self::FORM) };
        if table.is_empty() {
            cx.error(value.span(), "the budget has no failure", "name one, such as broker-crash = \"2/month\"");
        }
        let mut all = Vec::new();
        for (key, value) in table {
            let written: &str = key.get_ref();
            let Some(name) = BUDGET_FAILURES.into_iter().find(|known| *known == written) else {
                let help = format!("a budget takes these failures: {}", BUDGET_FAILURES.join(", "));
                let label = suggestion(written, &BUDGET_FAILURES);
                cx.error_help(key.span(), format!("unknown failure `{written}` in [budget]"), label, help);
                continue;
            };
            if let Some(occurrence) = Occurrence::read(cx, &format!("{path}.{name}"), value) {
                all.push((name, occurrence));
            }
        }
        Some(Failures(all))
    }

    fn write(&self) -> Option<String> {
        let entries = self.0.iter().map(|(name, occurrence)| format!("{name} = {}", write_inline(occurrence)));
        Some(format!("{{ {} }}", Vec::from_iter(entries).join(", ")))
    }
}

impl Budget {
    /// The failures, each after its entry of [`BUDGET_FAILURES`].
    pub fn failures(&self) -> &[(&'static str, Occurrence)] {
        self.failures.as_ref().map_or(&[], |failures| &failures.0)
    }

    /// The topics that have an objective of their own.
    pub fn named_topics(&self) -> impl Iterator<Item = &String> {
        self.objectives.iter().flatten().map(|objective| &objective.topic)
    }

    /// The least availability of a topic in a month: its own objective, or else that of all topics.
    pub fn objective_of(&self, topic: &str) -> Option<Share> {
        let own = self.objectives.iter().flatten().find(|objective| objective.topic == topic);
        own.map_or(self.availability, |objective| objective.availability)
    }

    /// Reports the mistakes that no single value shows.
    pub(crate) fn check(&self, cx: &mut Context, declared: Declared<'_>) {
        if !cx.has("budget.failures") {
            let label = "say how often each failure occurs, as in failures = { broker-crash = \"2/month\" }";
            cx.error_at("budget", "missing key `failures` in [budget]", label);
        }
        if declared.topics.is_empty() {
            cx.error_at("budget", "the budget would measure nothing", "it needs a [[topic]]");
        }
        for (index, topic) in self.named_topics().enumerate() {
            let path = format!("budget.objectives[{index}].topic");
            let is_repeated = self.named_topics().take(index).any(|earlier| earlier == topic);
            if declared.check_topic(cx, &path, topic) && is_repeated {
                cx.error_at(&path, format!("`{topic}` has two objectives"), "leave one out");
            }
        }
        for (name, Occurrence { lasts, .. }) in self.failures() {
            let path = format!("budget.failures.{name}.for");
            if lasts.is_some() && OF_FIXED_LENGTH.contains(name) {
                cx.error_at(&path, format!("`for` does not go with `{name}`"), "no send waits for a consumer");
            } else if *lasts == Some(Span::ZERO) {
                cx.error_at(&path, "a failure cannot last no time", "write more than \"0s\", or leave it out");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Plan, Scenario, Source};

    fn parse(budget: &str) -> Result<Scenario, String> {
        let file = "name = 's'\ntopic = [{ name = 'orders' }, { name = 'logs' }]\n\
                    workload = [{ kind = 'producer', topic = 'orders' }]\n";
        Scenario::parse(Source::new("s.toml", format!("{file}{budget}"))).map_err(|wrong| wrong.to_string())
    }

    const BUDGET: &str = "[budget]\navailability = '99.9%'\nobjectives = [{ topic = 'orders', availability = '99.99%' }]\n\
                          [budget.failures]\nzone-loss = { frequency = '1/year', for = '30m' }";

    #[test]
    fn a_topics_own_objective_replaces_the_common_one() {
        let budget = parse(BUDGET).unwrap().budget.unwrap();
        assert_eq!(
            ["orders", "logs"].map(|topic| budget.objective_of(topic)),
            [Some(Share(999_900)), Some(Share(999_000))]
        );
        assert_eq!(budget.failures()[0].1.lasts, Some(Span::from_secs(1_800)));
    }

    #[test]
    fn a_budget_changes_no_plan() {
        assert!(Plan::generate(&parse(BUDGET).unwrap(), 1) == Plan::generate(&parse("").unwrap(), 1));
    }

    #[test]
    fn each_mistake_says_what_to_write() {
        let crash = "failures.broker-crash = '1/day'";
        let objective = "{ topic = 'logs', availability = '9%' }";
        for (keys, says) in [
            ("availability = '99%'".to_owned(), "missing key `failures`"),
            ("failures = {}".to_owned(), "has no failure"),
            ("failures.broker-crush = '1/day'".to_owned(), "did you mean `broker-crash`?"),
            ("failures.loss-search = '1/day'".to_owned(), "a budget takes these failures"),
            ("failures.broker-crash = 2".to_owned(), "a frequency such as \"2/month\""),
            ("failures.broker-crash = '2/fortnight'".to_owned(), "unknown unit `fortnight`"),
            ("failures.broker-crash.for = '1m'".to_owned(), "missing key `frequency`"),
            ("failures.disk-full = { frequency = '1/day', for = '0s' }".to_owned(), "cannot last no time"),
            ("failures.consumer-crash = { frequency = '1/day', for = '1m' }".to_owned(), "does not go with"),
            (format!("{crash}\nobjectives = [{{ topic = 'order', availability = '9%' }}]"), "did you mean `orders`?"),
            (format!("{crash}\nobjectives = [{objective}, {objective}]"), "two objectives"),
        ] {
            let wrong = parse(&format!("[budget]\n{keys}")).unwrap_err();
            assert!(wrong.contains(says), "{keys}: {wrong}");
        }
    }
}
