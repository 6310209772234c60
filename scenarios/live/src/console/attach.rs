//! `POST /attach`: a test helper uses this cluster instead of starting its own.

use std::time::Duration;

use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_server::admin::{NewTopic, create};

use crate::Dock;
use crate::errands::Errand;

const WITHIN: Duration = Duration::from_secs(15);

impl Dock {
    /// Creates the topics that the test's `serve` flags name. One that an earlier test has used is emptied.
    ///
    /// # Errors
    /// If the flags ask for a cluster that this one is not.
    pub(super) fn attach(
        &mut self,
        words: &[String],
    ) -> Result<impl Future<Output = Result<(), String>> + use<>, String> {
        let (mut words, mut topics) = (words.iter().map(String::as_str).peekable(), Vec::new());
        let brokers = self.cluster.voters();
        while let Some(word) = words.next() {
            let next = || (word, words.next_if(|next| !next.starts_with("--")).unwrap_or_default());
            let (flag, value) = word.split_once('=').unwrap_or_else(next);
            let is_met = match flag {
                "--create" => {
                    let topic: NewTopic = value.parse()?;
                    topics.push((CreatableTopic::from(&topic), self.attached.insert(topic.name)));
                    true
                }
                "--brokers" => value.parse().is_ok_and(|wanted: usize| wanted <= brokers),
                "--config" if value.split('=').next().is_some_and(tribunal_server::settings::is_ignored) => true,
                "--config" => self.live.serve.config.iter().flatten().any(|setting| setting == value),
                "--registry" => self.live.serve.registry == Some(true),
                _ => {
                    self.say(&format!("a test has attached, so its flag {flag} is not applied"));
                    true
                }
            };
            if !is_met {
                return Err(format!("the test needs `{flag} {value}`: give that flag to `tribunal hunt` too"));
            }
        }
        let running = self.running();
        Ok(async move {
            let broker = *running.first().ok_or("no broker runs")?;
            for (topic, is_first) in topics {
                match is_first {
                    true => create(broker, &[topic], brokers, WITHIN).await.map_err(|error| error.to_string())?,
                    false => Errand::Recreate(topic).run(running.clone()).await?,
                }
            }
            Ok(())
        })
    }
}
