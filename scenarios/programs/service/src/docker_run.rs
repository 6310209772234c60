//! Gives the stand-in for Docker its view of a run.

use std::net::SocketAddr;

use tribunal_contract::Span;
use tribunal_docker::{FaultRefusal, Pending, Run};
use tribunal_hosts::BrokerAccess;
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
        Box::pin(self.with(move |context, run| {
            if earlier_fault.is_some() {
                _ = run.heal(earlier_fault);
            }
            let Some(keys) = fault_keys(broker, access) else { return Ok(None) };
            context.inject(run, &keys, "by the suite")?;
            Ok(Some(run.plan().faults.len() - 1))
        }))
    }

    fn note(&self, note: String) {
        self.send(move |context, _| context.diagnosis.borrow_mut().of_containers.push(note));
    }
}

/// The fault that leaves this access to one broker, or to all, as the console takes it. `None` if the access is open.
fn fault_keys(broker: Option<u32>, access: BrokerAccess) -> Option<String> {
    let action = match access {
        BrokerAccess::Open => return None,
        BrokerAccess::Held => "pause",
        BrokerAccess::Refused => "crash",
    };
    let target = broker.map_or("all".to_owned(), |id| format!("broker {id}"));
    Some(format!("{action} = {{ broker = \"{target}\" }}\nfor = \"1h\""))
}
