//! Gives the stand-in for Docker its view of a run.

use std::net::SocketAddr;

use tribunal_contract::Span;
use tribunal_docker::{FaultRefusal, Pending, Run};
use tribunal_hosts::BrokerAccess;
use tribunal_language::{Crash, Fault, Pause, Target};
use tribunal_protocol::{RequestBody, ResponseBody};

use crate::run::handle::Handle;

impl Run for Handle {
    fn brokers(&self) -> Pending<'_, Vec<SocketAddr>> {
        Box::pin(self.with(|context, _| context.cluster.brokers().into_iter().map(|(_, address, _)| address).collect()))
    }

    fn request(&self, broker: SocketAddr, version: i16, body: RequestBody) -> Pending<'_, Option<ResponseBody>> {
        Box::pin(Handle::request(self, broker, version, body))
    }

    fn given_settings(&self) -> Pending<'_, Vec<String>> {
        Box::pin(self.with(|context, _| context.scenario.live().serve.config.clone().unwrap_or_default()))
    }

    fn rebalance_delay(&self) -> Pending<'_, Span> {
        Box::pin(self.with(|context, _| context.scenario.plan.cluster.rebalance_delay))
    }

    fn set_access(
        &self,
        broker: Option<u32>,
        access: BrokerAccess,
        earlier_fault: Option<usize>,
    ) -> Pending<'_, Result<Option<usize>, FaultRefusal>> {
        Box::pin(self.with(move |_, run| {
            if earlier_fault.is_some() {
                _ = run.heal(earlier_fault);
            }
            let Some(fault) = fault_for(broker, access) else { return Ok(None) };
            run.inject(fault.at(run.elapsed()), "by the suite")?;
            Ok(Some(run.plan().faults.len() - 1))
        }))
    }

    fn note(&self, note: String) {
        self.send(move |context, _| context.diagnosis.borrow_mut().of_containers.push(note));
    }
}

/// The fault that leaves this access to one broker, or to all. `None` if the access is open.
fn fault_for(broker: Option<u32>, access: BrokerAccess) -> Option<Fault> {
    /// The suite ends the fault by its next change of access, long before this.
    const LONGEST: Span = Span::from_secs(3_600);
    let broker = broker.map_or(Target::All, Target::Broker);
    match access {
        BrokerAccess::Open => None,
        BrokerAccess::Held => Some(Fault::new(Pause { broker }).lasting(LONGEST)),
        BrokerAccess::Refused => Some(Fault::new(Crash::of(broker)).lasting(LONGEST)),
    }
}
