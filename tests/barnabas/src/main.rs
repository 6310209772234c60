//! The command line of `tribunal`, in which `barnabas-client` performs the producers and members of every plan that it can.
//!
//! The crate is used as it was published. It speaks bytes to the brokers, through the four functions of its transport.
//! `BARNABAS_USAGE` says whether the applications avoid its known faults; README.md has what hunts have found.
//!
//! | for | open |
//! |---|---|
//! | its connections and sleeps | `transport.rs` |
//! | the order of its hash maps | `hashes.rs` |
//! | producers, with and without transactions | `producer.rs` |
//! | members of groups, and pipelines | `member.rs` |

mod hashes;
mod member;
mod producer;
mod transport;

use std::process::ExitCode;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

use barnabas_client::Error;
use barnabas_core::Disposition;
use tribunal::language::Action;
use tribunal::plan::Plan;
use tribunal::run::{How, Trial, World};
use tribunal::world::{Duty, Extras, KernelWithExtras, Part, StandIn};
use tribunal_app::{Application, Context, Span};
use tribunal_model::Property;
use tribunal_reports::ReportError;

/// The wait after an error.
const BACKOFF: Span = Span::from_millis(100);

/// How the applications use the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    /// They avoid its known faults, so that a hunt finds others: they replace it after each error and each call that takes too
    /// long, and leave compacted topics to our own members.
    Careful,
    /// After an error they call the same client again, unless the error says that it is fatal.
    Plain,
}

impl Usage {
    fn keeps_client(self, error: &Error) -> bool {
        let is_fatal = matches!(error, Error::Producer(_) | Error::Broker { disposition: Disposition::Fatal, .. });
        self == Usage::Plain && !is_fatal
    }
}

/// Waits for a call of the client, but not for longer than this.
async fn within<T>(ctx: &Context, span: Span, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    static SHOWS_ERRORS: LazyLock<bool> = LazyLock::new(|| std::env::var_os("BARNABAS_SHOW_ERRORS").is_some());
    let result = ctx.timeout(span, call).await.unwrap_or_else(|| Err(Error::Io(std::io::ErrorKind::TimedOut.into())));
    if let (Err(error), true) = (&result, *SHOWS_ERRORS) {
        eprintln!("{} ms: {error}", ctx.now().as_millis());
    }
    result
}

impl StandIn for Usage {
    fn process(&self, plan: &Plan, duty: Rc<Duty>) -> Option<Application> {
        // The client tells nothing of the ids of topics, by which observations name them.
        if plan.faults.iter().any(|fault| matches!(fault.action, Action::RecreateTopic(_))) {
            return None;
        }
        let (usage, brokers) = (*self, tribunal::world::broker_nodes(plan.cluster.brokers));
        match duty.part.clone() {
            Part::Producer(config) if producer::is_able(&config) => {
                Some(transport::process(brokers, move |ctx| producer::run(ctx, *config, duty, usage)))
            }
            Part::Member(config) if member::is_able(plan, &config, usage) => {
                Some(transport::process(brokers, move |ctx| member::run(ctx, *config, duty, usage)))
            }
            Part::Producer(_) | Part::Member(_) => None,
        }
    }
}

impl World for Usage {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let extras = Extras { stand_in: Some(Arc::new(*self)), ..Extras::default() };
        // The client waits longer than ours: 30 s for an answer.
        let mut plan = plan.clone();
        plan.expect.eventually.group_within = plan.expect.eventually.group_within + Span::from_secs(60);
        let mut trial = hashes::with_fixed_keys(|| KernelWithExtras(&extras).run(&plan, how))?;
        trial.violations.retain(|violation| match violation.property {
            // The bound follows from a timeout of the plan, which the client cannot be told: its transactions have 30 s.
            Property::TransactionTimesOut => false,
            // A careful application gives up on a record before that bound, and a new producer may wait once more.
            Property::ServedInTime => *self == Usage::Plain,
            _ => true,
        });
        Ok(trial)
    }
}

fn main() -> ExitCode {
    let usage = match std::env::var("BARNABAS_USAGE").as_deref() {
        Err(_) | Ok("careful") => Usage::Careful,
        Ok("plain") => Usage::Plain,
        Ok(other) => {
            eprintln!("error: BARNABAS_USAGE={other}: say `careful` or `plain`");
            return tribunal::commands::Exit::Usage.into();
        }
    };
    tribunal::commands::main(tribunal::commands::Worlds { sim: &usage, madsim: None })
}
