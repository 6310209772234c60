//! The same calls give the same run; what a fault does not touch stays as it was.

use crate::common::{Do, Lab, Log, Probe, Saw};
use tribunal_contract::{ConnId, Lane, NodeId, Span, Time};
use tribunal_sim::trace::{Trace, TraceKind};
use tribunal_sim::{Config, Fault, Kernel, Latency, Ran, Seed};

/// A step of a plan.
#[derive(Clone, Copy)]
enum Act {
    Fault(Fault),
    Talk { initiator: u32, acceptor: u32, count: u32 },
}

fn plan() -> Vec<(u64, Act)> {
    let node = NodeId;
    let mut plan: Vec<(u64, Act)> = (0..400)
        .flat_map(|n| {
            let talk = |initiator, acceptor| (20 + n * 5, Act::Talk { initiator, acceptor, count: 3 });
            [talk(0, 1), talk(2, 3)]
        })
        .collect();
    plan.extend([
        (100, Act::Fault(Fault::Partition { from: node(0), to: node(1), both: true })),
        (300, Act::Fault(Fault::Heal { from: node(0), to: node(1), both: true })),
        (500, Act::Fault(Fault::Pause { node: node(1) })),
        (600, Act::Fault(Fault::Resume { node: node(1) })),
        (700, Act::Fault(Fault::Reset { a: node(2), b: node(3), lane: None })),
        (900, Act::Fault(Fault::Crash { node: node(3) })),
        (950, Act::Fault(Fault::Restart { node: node(3) })),
        (1_200, Act::Fault(Fault::PowerLoss { node: node(3) })),
        (1_400, Act::Fault(Fault::Restart { node: node(3) })),
    ]);
    plan.sort_by_key(|(at, _)| *at);
    plan
}

/// Runs a plan over two pairs of nodes that do not know each other. Lost connections are opened again.
fn run(seed: u64, record_trace: bool, plan: &[(u64, Act)]) -> Kernel<Probe, Log> {
    let mut config = Config::new(seed);
    config.record_trace = record_trace;
    let mut kernel = Kernel::new(config, Log::default(), |_, _| Probe);
    for _ in 0..4 {
        let node = kernel.add_node();
        kernel.start(node);
    }
    for initiator in [0, 2] {
        kernel.input(NodeId(initiator), Do::Connect(initiator + 1, 0));
        kernel.input(NodeId(initiator + 1), Do::Create("log"));
    }
    for (token, (at, _)) in plan.iter().enumerate() {
        kernel.at(Time::from_millis(*at), token as u64);
    }
    let mut attempts = [0u32; 4];
    loop {
        match kernel.run_until(Time::from_millis(5_000)) {
            Ran::Limit => return kernel,
            Ran::Interrupted => unreachable!("this judge does not interrupt"),
            Ran::Stopped => panic!("{:?}", kernel.stop()),
            Ran::Token(token) => match plan[token as usize].1 {
                Act::Fault(fault) => {
                    kernel.apply(fault);
                }
                Act::Talk { initiator, acceptor, count } => {
                    talk(&mut kernel, &mut attempts, initiator, acceptor, count)
                }
            },
        }
    }
}

fn talk(kernel: &mut Kernel<Probe, Log>, attempts: &mut [u32; 4], initiator: u32, acceptor: u32, count: u32) {
    let attempt = attempts[initiator as usize];
    let conn = ConnId { initiator: NodeId(initiator), acceptor: NodeId(acceptor), lane: Lane(0), attempt };
    let saw_down = kernel.observer().seen.iter().any(|(_, node, saw)| node.0 == initiator && *saw == Saw::Down(conn));
    let refused = kernel
        .observer()
        .seen
        .last()
        .is_some_and(|(_, node, saw)| node.0 == initiator && matches!(saw, Saw::Refused(_)));
    if saw_down || refused {
        attempts[initiator as usize] += 1;
        kernel.input(NodeId(initiator), Do::Connect(acceptor, 0));
    }
    for n in 0..count {
        kernel.input(NodeId(initiator), Do::Send(conn, n));
        kernel.input(NodeId(acceptor), Do::Send(conn, n));
    }
    kernel.input(NodeId(acceptor), Do::Append("log", b"record"));
    kernel.input(NodeId(acceptor), Do::Sync("log", 0));
    kernel.input(NodeId(acceptor), Do::Timer(0, 1, 9));
    kernel.input(NodeId(initiator), Do::Choose(1_000));
}

/// The events that the nodes of the first pair saw, with their times.
fn first_pair(kernel: &Kernel<Probe, Log>) -> Vec<(Time, NodeId, Saw)> {
    kernel.observer().seen.iter().filter(|(_, node, _)| node.0 < 2).cloned().collect()
}

#[test]
fn the_same_seed_and_plan_give_the_same_run() {
    for seed in 0..20 {
        let (a, b) = (run(seed, false, &plan()), run(seed, false, &plan()));
        assert_eq!(a.trace_hash(), b.trace_hash());
        assert_eq!(a.stats(), b.stats());
        assert_eq!(a.observer().seen, b.observer().seen);
    }
}

#[test]
fn another_seed_gives_another_run() {
    let mut hashes: Vec<u64> = (0..20).map(|seed| run(seed, false, &plan()).trace_hash()).collect();
    hashes.sort_unstable();
    hashes.dedup();
    assert_eq!(hashes.len(), 20);
}

/// Debug and release, and every machine, must agree on this number. It may change only with the kernel's meaning, and
/// then every recorded regression changes with it.
#[test]
fn the_trace_hash_of_a_run_is_pinned() {
    let kernel = run(7, false, &plan());
    assert_eq!(format!("{:016x}", kernel.trace_hash()), "4d2be012f154d51e");
}

#[test]
fn a_recorded_trace_keeps_its_hash_through_a_file() {
    let recorded = run(3, true, &plan());
    assert_eq!(recorded.trace_hash(), run(3, false, &plan()).trace_hash());
    let trace = recorded.trace().expect("recorded");
    assert_eq!(trace.hash(), recorded.trace_hash());
    assert_eq!(Trace::decode(&trace.encode()).as_ref(), Ok(trace));
    assert!(trace.labels.iter().any(|label| label == "Number"));
    assert!(trace.labels.iter().any(|label| label == "PowerLoss"));
    assert!(run(3, false, &plan()).trace().is_none());
    let delivered =
        trace.events.iter().filter(|event| matches!(event.kind, TraceKind::Delivered { .. })).count() as u64;
    assert_eq!(delivered, recorded.stats().delivered);
    assert!(delivered > 1_000);
}

#[test]
fn removing_a_fault_leaves_unrelated_events_unchanged() {
    let whole = plan();
    let baseline = first_pair(&run(11, false, &whole));
    assert!(baseline.len() > 1_000);
    let touches_second_pair = |act: &Act| match act {
        Act::Fault(fault) => fault.nodes().into_iter().flatten().any(|node| node.0 >= 2),
        Act::Talk { .. } => false,
    };
    let removable: Vec<usize> = (0..whole.len()).filter(|&i| touches_second_pair(&whole[i].1)).collect();
    assert_eq!(removable.len(), 5);
    for i in removable {
        let mut shorter = whole.clone();
        shorter.remove(i);
        let kernel = run(11, false, &shorter);
        assert_eq!(first_pair(&kernel), baseline, "without {i}");
    }
}

#[test]
fn a_link_fault_leaves_earlier_and_other_latencies_unchanged() {
    let times = |fault: bool| {
        let mut lab = Lab::with(3, |config| {
            config.net.latency =
                Latency::exponential(Span::from_micros(200), Span::from_micros(300), Span::from_millis(2));
        });
        for to in [1, 2] {
            lab.tell(0, Do::Connect(to, 0));
        }
        lab.run(20);
        let conn = |to| ConnId { initiator: NodeId(0), acceptor: NodeId(to), lane: Lane(0), attempt: 0 };
        for n in 0..50 {
            if fault && n == 25 {
                lab.kernel.apply(Fault::Partition { from: NodeId(0), to: NodeId(2), both: true });
            }
            lab.tell(0, Do::Send(conn(1), n));
            lab.tell(0, Do::Send(conn(2), n));
            lab.run(5);
        }
        let seen = lab.take();
        let of = |node| seen.iter().filter(|s| s.1 == node).cloned().collect::<Vec<_>>();
        (of(1), of(2))
    };
    let (with, without) = (times(true), times(false));
    assert_eq!(with.0, without.0);
    assert_eq!(with.1[..25], without.1[..25]);
    assert!(with.1.len() < without.1.len());
}

#[test]
fn streams_of_one_seed_are_independent_by_name() {
    let draws = |name: &str| (0..4).map(|i| Seed(5).fork(name).draw(i)).collect::<Vec<_>>();
    assert_eq!(draws("faults"), draws("faults"));
    assert_ne!(draws("faults"), draws("workload"));
}
