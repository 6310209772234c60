//! The roles of a client library, as small scenarios without faults. Each request that it sends in one gets single faults.

use tribunal_language::{Action, Fault, RequestFault, Scenario, Source};
use tribunal_protocol::ApiKey;
use tribunal_world::run::{HuntedLibrary, SingleFault};

use super::{expect, libraries, themes};

/// The name, the features that the driver needs, the partitions, the keys of the producer, and those of a reader.
const ROLES: [(&str, &str, u32, &str, &str); 11] = [
    ("idempotent producer", "idempotence", 1, "delivery_timeout = '3s'", ""),
    ("idempotent producer that ends soon", "idempotence", 1, FEW, ""),
    ("group", "subscribe", 2, "", "kind = 'group', members = 2, start_apart = '1500ms'"),
    (
        "transactional producer",
        "idempotence transactions",
        2,
        "transactional_id = 't', transaction_records = 3, abort_percent = 20",
        "",
    ),
    ("pipeline", "pipeline", 2, "", "kind = 'group', members = 1, commit = 'transaction', to = 'out'"),
    (
        "consumer",
        "assign",
        2,
        "transactional_id = 't', transaction_records = 2, abort_percent = 30",
        "kind = 'consumer', isolation = 'read-committed'",
    ),
    ("producer", "", 2, "idempotent = false", ""),
    ("group whose input ends soon", "subscribe", 1, FEW, "kind = 'group', members = 1"),
    (
        "KIP-848 group",
        "consumer-protocol",
        2,
        "",
        "kind = 'group', members = 2, start_apart = '1500ms', protocol = 'consumer'",
    ),
    (
        "cooperative group",
        "cooperative",
        2,
        "",
        "kind = 'group', members = 2, start_apart = '1500ms', assignor = 'cooperative-sticky'",
    ),
    ("group with auto-commit", "auto-commit", 2, "", "kind = 'group', members = 1, commit = 'auto', static = true"),
];
/// Later records would wake a client that has missed a signal, so some roles have none.
const FEW: &str = "at = ['1s','1006ms','1012ms']";
/// The milliseconds at which three records are sent in a row, so that several requests are in flight. The last ones come after
/// the delivery timeout of the first.
const BURSTS: [u64; 8] = [1_000, 1_600, 2_200, 2_800, 3_400, 5_000, 7_500, 9_000];

/// The roles that the library's driver supports, each with the `client.id` of its first client.
pub fn roles(library: &HuntedLibrary) -> Vec<(Scenario, String)> {
    let times = Vec::from_iter(BURSTS.iter().flat_map(|at| [0, 6, 12].map(|later| format!("{}ms", at + later))));
    let supported =
        ROLES.iter().filter(|(_, features, ..)| features.split_whitespace().all(|one| library.supports(one)));
    let all = supported.map(|(name, _, partitions, producer, reader)| {
        let lines = |keys: &str| keys.replace(", ", "\n");
        let topic = |name: &str| {
            format!("[[topic]]\nname = '{name}'\npartitions = {partitions}\nreplication = 3\nmin_insync = 2\n")
        };
        let mut text = format!(
            "name = 'role'\nduration = '10s'\ncluster = {{ defaults = 'short', fault_atlas = true, latency = '8ms..16ms' }}\n{}\
             [[workload]]\nkind = 'producer'\ntopic = 'orders'\nlinger = '0s'\n{}\n",
            topic("orders"),
            lines(producer)
        );
        text.extend((*producer != FEW).then(|| format!("at = {times:?}\n")));
        let reads =
            if reader.contains("'group'") { "group = 'billing'\ntopics = ['orders']" } else { "topic = 'orders'" };
        text.extend((!reader.is_empty()).then(|| format!("[[workload]]\n{reads}\n{}\n", lines(reader))));
        text.extend(reader.contains("'out'").then(|| topic("out")));
        let scenario = Scenario::parse(Source::new(*name, text)).unwrap_or_else(|wrong| panic!("{wrong}"));
        let mut scenario =
            expect::accept_excuses(Scenario { name: (*name).to_owned(), expect: expect::expect(), ..scenario });
        let last = scenario.workloads.len() - 1;
        libraries::give(&mut scenario, last, library);
        let client = libraries::target(&scenario.workloads[last]).to_string();
        (scenario, client.trim_start_matches("client ").to_owned())
    });
    all.collect()
}

/// The scenario of a single fault. One that lasts begins after the first records.
pub(crate) fn with_fault(SingleFault { role, request, lasts }: &SingleFault, name: &str) -> Scenario {
    let mut scenario = Scenario { name: name.to_owned(), ..(**role).clone() };
    let at = if lasts.is_some() { BURSTS[1] } else { 0 };
    themes::add(&mut scenario, at, Fault { lasts: *lasts, ..Fault::new(request.clone()) });
    scenario
}

/// A role with many of its single faults, at a few of its APIs.
pub(crate) fn dense(singles: &[SingleFault], seed: u64, name: &str) -> Scenario {
    const FAULTS: usize = 12;
    let draws = &mut super::draws::Draws::new(seed, "dense");
    let role = &singles[draws.below(singles.len() as u64) as usize].role;
    let mut scenario = Scenario { name: name.to_owned(), ..(**role).clone() };
    let of_role = singles.iter().filter(|one| one.role.name == role.name).map(|one| &one.request);
    let mut short = Vec::from_iter(of_role.filter(|one| {
        one.times == 1
            && (one.close || one.error.is_some_and(|error| error.is_retriable()))
            && libraries::is_fair(&Action::Request((*one).clone()), role)
    }));
    if short.is_empty() {
        return scenario;
    }
    // The other APIs are sent only at the start, or after these have failed.
    let apis = [(); 3].map(|()| draws.pick(&short).api);
    short.retain(|one| apis.contains(&one.api) || matches!(one.api.ours(), Some(ApiKey::Fetch | ApiKey::Produce)));
    for _ in 0..FAULTS {
        let request = RequestFault { nth: 1, ..draws.pick(&short).clone() };
        themes::add(&mut scenario, draws.below(BURSTS[5]), Fault::new(request));
    }
    scenario
}
