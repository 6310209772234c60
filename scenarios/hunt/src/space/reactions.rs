//! Faults and admin operations during or just after an activity that a run has shown.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{
    ClientKind, Condition, Direction, Fault, HuntKind, Pause, Reset, Scenario, ScenarioFault, Target, Trigger, Workload,
};
use tribunal_world::{Activity, Occurrence};

use super::commit_steps::stop;
use super::draws::Draws;
use super::unrest::{isolate, slow_link};
use super::{Shape, requests};

/// The time that a run goes on after an added fault.
const AFTERWARDS: Span = Span::from_millis(1_500);
/// How much more often than the rarest kinds a fault of requests, or of a client, is drawn.
const OF_REQUESTS: u64 = 12;
const OF_CLIENTS: u64 = 8;

/// An occurrence of an activity.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) activity: Activity,
    pub(crate) occurrence: Occurrence,
    pub(crate) is_of_client: bool,
}

impl Moment {
    pub(crate) fn just_after(self) -> Span {
        self.occurrence.at + Span(1)
    }

    /// The trigger, and the target that means the active node. No condition names a response, so an error has its time.
    fn trigger(self, scenario: &Scenario) -> (Trigger, Target) {
        let observed = |event: ObsKind| Condition::Observed { event, of: None, count: self.occurrence.count };
        match self.activity {
            Activity::Observed(event) => (Trigger::When(observed(event)), Target::Subject),
            Activity::Error(..) if self.is_of_client => (Trigger::At(self.just_after()), Target::Any),
            Activity::Error(..) => (Trigger::At(self.just_after()), scenario.cluster.target_of(self.occurrence.node.0)),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Reaction {
    pub(crate) moment: Moment,
    /// The runs that its pair is worth, because a crash has more variants and consequences than a slow disk.
    pub(crate) weight: u64,
    fault: Fault,
}

impl Reaction {
    /// Draws a fault that begins at a moment of a run, or up to 25 ms later.
    pub(crate) fn draw(scenario: &Scenario, moment: Moment, draws: &mut Draws) -> Reaction {
        let (trigger, active_node) = moment.trigger(scenario);
        let (weight, untimed) = draw_weighted_fault(scenario, active_node, moment.is_of_client, draws);
        // Half of the faults have no delay, so that they hit the very moment.
        let micros_below = draws.pick(&[1, 1, 3_000, 25_000]);
        let after = Span::from_micros(draws.below(micros_below));
        Reaction { moment, weight, fault: Fault { trigger, after, ..untimed } }
    }

    /// The same, at some time while the cluster recovers from a first fault.
    pub(crate) fn later(mut self, draws: &mut Draws) -> Reaction {
        let most = draws.pick(&[20, 400, 2_000]);
        self.fault.after = Span::from_millis(draws.below(most));
        self
    }

    pub(crate) fn pair(&self) -> (Activity, &'static str) {
        (self.moment.activity, self.fault.action.name())
    }

    /// The fault comes last in the file, so that the others keep their numbers and with them their random targets.
    pub(crate) fn add_to(self, scenario: &mut Scenario) {
        let least =
            scenario.duration.max(self.moment.occurrence.at.min(scenario.duration) + self.fault.after + AFTERWARDS);
        scenario.faults.push(ScenarioFault::Once(self.fault));
        super::make_right(scenario);
        super::set_duration(scenario, scenario.duration.max(Span::from_millis(least.as_millis())));
    }
}

/// Draws a fault of the cluster, of a client or of a request, and returns it after its [`Reaction::weight`].
/// `active_node` is the node at which the moment happens. If that `is_client`, faults of clients are four times as likely.
fn draw_weighted_fault(scenario: &Scenario, active_node: Target, is_client: bool, draws: &mut Draws) -> (u64, Fault) {
    let lots_of = |kind: HuntKind| std::iter::repeat_n(kind, kind.weight as usize);
    let cluster_lots = Vec::from_iter(HuntKind::all().into_iter().flat_map(lots_of));
    let client_lots = if is_client { 4 * OF_CLIENTS } else { OF_CLIENTS };
    let first_request_lot = cluster_lots.len() as u64 + client_lots;
    let lot = draws.below(first_request_lot + OF_REQUESTS);
    if let Some(&kind) = cluster_lots.get(lot as usize) {
        let active_broker = (!is_client).then_some(active_node);
        return (kind.weight, of_cluster(scenario, kind, active_broker, draws));
    }
    let active_client = is_client.then_some(active_node);
    if lot < first_request_lot
        && let Some(fault) = of_client(scenario, active_client, draws)
    {
        return (OF_CLIENTS, fault);
    }
    (OF_REQUESTS, requests::any(scenario, draws))
}

/// A fault of brokers, mostly of the active one or of a coordinator; or an admin operation.
fn of_cluster(scenario: &Scenario, kind: HuntKind, active: Option<Target>, draws: &mut Draws) -> Fault {
    let mut untimed = draws.sample(kind.faults(&Shape::of(scenario).space(false)));
    let coordinators = Vec::from_iter(scenario.workloads.iter().flat_map(|workload| match workload {
        Workload::Group(group) => {
            [group.group.clone()].into_iter().chain(group.to.as_ref().map(|_| group.transactional_id(0))).collect()
        }
        Workload::Producer(producer) => producer.transactional_ids(),
        Workload::Consumer(_) | Workload::Registry(_) => Vec::new(),
    }));
    let coordinator = draws.one_of(&coordinators).cloned().map(Target::Coordinator).filter(|_| draws.percent(50));
    if let Some(target) = active.filter(|_| draws.percent(60)).or(coordinator)
        && ![HuntKind::DECOMMISSION, HuntKind::JOIN, HuntKind::UNREGISTER].contains(&kind)
        && !untimed.action.targets().contains(&&target)
        && let Some(first) = untimed.action.targets_mut().into_iter().next()
    {
        *first = target;
    }
    untimed
}

/// A fault of a producer or a member. Any active client can be paused or cut off.
pub(super) fn of_client(scenario: &Scenario, active: Option<Target>, draws: &mut Draws) -> Option<Fault> {
    let all = Vec::from_iter(scenario.workloads.iter().flat_map(|workload| match workload {
        Workload::Group(group) => {
            let members = (0..group.members).map(|number| Target::Member(group.group.clone(), number));
            members.chain([Target::Members(group.group.clone())]).collect()
        }
        Workload::Producer(producer) if producer.outbox.is_none() => vec![Target::Client(ClientKind::Producer, 0)],
        _ => Vec::new(),
    }));
    let (named, lasts) = (draws.one_of(&all)?.clone(), Span::from_millis(draws.pick(&[50, 700, 2_500])));
    let client = active.filter(|_| draws.percent(70)).unwrap_or(named.clone());
    Some(match draws.below(7) {
        0 | 1 => stop(named, lasts, draws),
        2 | 3 => Fault::new(Pause { broker: client }).lasting(lasts),
        4 => isolate(client, draws.pick(&[Direction::Both, Direction::In, Direction::Out]), lasts),
        5 => Fault::new(Reset { between: [client, Target::All], half_open: draws.percent(30) }),
        _ => slow_link(
            [client, draws.pick(&[&Target::All, &Target::Any]).clone()],
            20,
            draws.pick(&[100, 900]),
            lasts.as_millis(),
        ),
    })
}
