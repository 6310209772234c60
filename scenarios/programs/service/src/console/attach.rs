//! `POST /attach`: a test helper uses this cluster instead of starting its own.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use tribunal_server::admin::{NewTopic, call, create};
use tribunal_world::external::Control;

use crate::run::context::Context;

pub(crate) const WITHIN: Duration = Duration::from_secs(15);

impl Context {
    /// The topics that the test's `serve` flags name, each with whether no earlier test has used it.
    ///
    /// # Errors
    /// If the flags ask for a cluster that this one is not.
    pub(crate) fn topics_to_attach(
        &self,
        run: &Control<'_, '_>,
        words: &[String],
    ) -> Result<Vec<(CreatableTopic, bool)>, String> {
        let (mut words, mut topics) = (words.iter().map(String::as_str).peekable(), Vec::new());
        let brokers = run.plan().cluster.brokers as usize;
        while let Some(word) = words.next() {
            let next = || (word, words.next_if(|next| !next.starts_with("--")).unwrap_or_default());
            let (flag, value) = word.split_once('=').unwrap_or_else(next);
            let is_met = match flag {
                "--create" => {
                    let topic: NewTopic = value.parse()?;
                    topics.push((CreatableTopic::from(&topic), self.attached.borrow_mut().insert(topic.name)));
                    true
                }
                "--brokers" => value.parse().is_ok_and(|wanted: usize| wanted <= brokers),
                "--config" if value.split('=').next().is_some_and(tribunal_server::settings::is_ignored) => true,
                "--config" => self.scenario.live().serve.config.iter().flatten().any(|setting| setting == value),
                "--registry" => self.scenario.live().serve.registry == Some(true),
                _ => {
                    self.say(run, &format!("a test has attached, so its flag {flag} is not applied"));
                    true
                }
            };
            if !is_met {
                return Err(format!("the test needs `{flag} {value}`: give that flag to `tribunal hunt` too"));
            }
        }
        Ok(topics)
    }

    /// Creates those topics. One that an earlier test has used is emptied.
    ///
    /// # Errors
    /// Those of [`Context::topics_to_attach`].
    pub(super) fn attach(
        &self,
        run: &Control<'_, '_>,
        words: &[String],
    ) -> Result<impl Future<Output = Result<(), String>> + use<>, String> {
        let (topics, running) = (self.topics_to_attach(run, words)?, self.running());
        let brokers = run.plan().cluster.brokers as usize;
        Ok(async move {
            for (topic, is_first) in topics {
                // Leaders and controllers may be moving.
                let (mut attempts, until) = (running.iter().cycle(), Instant::now() + WITHIN);
                while let Err(why) = renew(*attempts.next().ok_or("no broker runs")?, &topic, !is_first, brokers).await
                {
                    if is_first || Instant::now() >= until {
                        return Err(why);
                    }
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
            Ok(())
        })
    }
}

pub(crate) fn deletion(topic: &CreatableTopic) -> DeleteTopicsRequest {
    let topics = vec![DeleteTopicState { name: Some(topic.name.clone()), ..Default::default() }];
    DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() }
}

/// Creates a topic, after deleting it if `deletes`.
async fn renew(broker: SocketAddr, topic: &CreatableTopic, deletes: bool, brokers: usize) -> Result<(), String> {
    if deletes {
        let response = tokio::time::timeout(WITHIN, call(broker, 6, deletion(topic).into()))
            .await
            .map_err(|_| "the broker does not respond")?;
        let mut error = None;
        response
            .map_err(|error| error.to_string())?
            .for_each_error(&mut |code| error = Some(ErrorCode::from_code(code)));
        error
            .filter(|error| *error != ErrorCode::UnknownTopicOrPartition)
            .map_or(Ok(()), |error| Err(error.sentence()))?;
    }
    create(broker, std::slice::from_ref(topic), brokers, WITHIN).await.map_err(|error| error.to_string())
}
