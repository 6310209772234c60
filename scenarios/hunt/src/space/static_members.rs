//! Static members (KIP-345) that join while their group rebalances. Faults that are drawn one by one seldom meet that moment.

use tribunal_contract::Span;
use tribunal_language::{Crash, Fault, Group, SlowLink, SpanRange, Target, Trigger};

use super::draws::Draws;

/// The percentage of these groups in which two processes have each instance id. In the others one member restarts.
const TWINS: u64 = 45;

/// Makes the members of a group of the classic protocol static, and returns the faults that they meet. `calm` is the time at
/// which the scenario's other faults are over.
pub(super) fn amid_rebalance(group: &mut Group, calm: Span, draws: &mut Draws) -> Vec<Fault> {
    (group.fixed, group.session_timeout) = (true, Span::from_secs(2));
    if draws.percent(TWINS) {
        // The rebalance that the second member begins waits for a heartbeat of the first, whose twin comes sooner.
        (group.members, group.instances, group.start_apart) = (4, Some(2), Span::from_millis(200));
        return Vec::new();
    }
    let last = 1 + draws.below(2);
    // The start of the last member begins the rebalance. It is the last one, because another would mend a wrong assignment.
    let apart = calm.as_millis() / last;
    (group.members, group.instances, group.start_apart) = (last as u32 + 1, None, Span::from_millis(apart));
    let member = |number: u64| Target::Member(group.group.clone(), number as u32);
    let fault =
        |after: u64, untimed| Fault { trigger: Trigger::At(Span::from_millis(apart * last + after)), ..untimed };
    // The first member leads the group, so the generation waits long for its assignment.
    let latency = SpanRange { min: Span::from_millis(150), max: Span::from_millis(300) };
    let what = SlowLink { between: [member(0), Target::All], latency, bandwidth: None };
    let slow = fault(0, Fault::new(what).lasting(Span::from_millis(2_500)));
    let first = 400 + draws.below(400);
    let restarts = (0..3).map(|n| {
        let what = Crash { broker: member(last), ..Crash::default() };
        fault(first + n * 350, Fault::new(what).lasting(Span::from_millis(50)))
    });
    std::iter::once(slow).chain(restarts).collect()
}
