//! Which processes a fault of an app means, and what it needs of the service.

use tribunal_language::{
    Action, App, Diagnostic, Family, Fault, Identity, InputKind, Live, PlaceCall, Places, Plan, Trigger, Workload,
};

use crate::copies::identity_of_copies;

/// Whether `app:TARGET` means this instance.
pub(crate) fn means(target: &str, instance: &str) -> bool {
    target == instance || instance.split_once('/').is_some_and(|(app, _)| app == target)
}

/// Whether `app:TARGET` means a declared process.
pub(crate) fn is_declared(apps: &[App], target: &str) -> bool {
    apps.iter().any(|app| (0..app.instances).any(|number| means(target, &format!("{}/{number}", app.name))))
}

/// Whether `app:TARGET` means a simulated host, that of an app or of a container. Any other name is a `client.id`.
pub fn is_host(live: &Live, target: &str) -> bool {
    is_declared(&live.apps, target) || is_declared(&live.container_hosts(), target)
}

/// What the service lacks for the fault at this path.
pub(crate) fn mistake(plan: &Plan, places: &Places, path: &str, fault: &Fault) -> Option<Diagnostic> {
    if matches!(fault.trigger, Trigger::Episode(_)) && !plan.live.has_checks() {
        return Some(places.mistake(
            &format!("{path}.episode"),
            "nothing shows when an episode ends",
            "add a [[delivery]], or `verify`",
        ));
    }
    if fault.action.family() != Family::Service {
        return None;
    }
    let is_server = |name: &str| plan.live.servers().iter().any(|app| name.split('/').next() == Some(&app.name));
    let is_peer = |name: &String| {
        is_server(name)
            || name.parse::<std::net::SocketAddr>().is_ok()
            || plan.live.apps.iter().chain(&plan.live.container_hosts()).any(|app| app.name == *name)
    };
    let (message, help) = match &fault.action {
        Action::Input(_) if !plan.live.has_service() => ("there is no service", "add an [[app]]"),
        Action::Input(input) => ("this scenario cannot have such input", obstacle(plan, input.kind)?),
        _ if fault.action.targets()[0].app().is_some_and(is_server) => {
            ("this fault is not for a `server`", "name an app with a `command`")
        }
        Action::Place(own) if own.of.app().is_none() && plan.live.serve.command.is_none() => {
            ("there is no command", "add `command` to [serve], or name an app")
        }
        Action::Place(own) if own.call == PlaceCall::Send && !own.to.iter().all(is_peer) => {
            ("`to` names no app", "write its name without `app:`; for a file also give `call`")
        }
        _ => return None,
    };
    Some(places.mistake(&format!("{path}.{}", fault.action.name()), message, help))
}

/// Why a plan cannot have further input of this kind.
pub fn obstacle(plan: &Plan, kind: InputKind) -> Option<&'static str> {
    let has_commands = plan.live.deliveries.iter().any(|one| one.from_command.is_some());
    let of_workload = |workload: &Workload| match workload {
        Workload::Producer(own)
            if own.outbox.is_none() && workload.driver().is_none() && own.transactional_id.is_none() =>
        {
            (own.file.is_some() && identity_of_copies(plan, own).is_none()).then_some(
                "copies of a file's records need new identities: match them by a key, a header or a JSON field",
            )
        }
        _ => Some("it needs workloads that are all plain producers"),
    };
    let matches_keys = plan.live.deliveries.iter().any(|one| one.matched_by == Identity::Key);
    match kind {
        _ if plan.workloads.is_empty() && (!has_commands || kind != InputKind::Usual) => {
            Some("it needs a producer [[workload]]")
        }
        InputKind::HotKey if matches_keys => Some("a delivery identifies its records by their keys"),
        _ => plan.workloads.iter().find_map(of_workload),
    }
}
