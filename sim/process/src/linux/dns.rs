//! The name server of a run. It answers at once, and only with IPv4 addresses.

use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs};

use super::Processes;

const HEADER: usize = 12;
const NO_SUCH_NAME: u8 = 3;

impl Processes {
    /// The response to a query. `None` if it is none.
    pub(super) fn resolve(&mut self, query: &[u8]) -> Option<Vec<u8>> {
        let (mut labels, mut at) = (Vec::new(), HEADER);
        while let length @ 1.. = usize::from(*query.get(at)?) {
            labels.push(String::from_utf8_lossy(query.get(at + 1..=at + length)?).to_lowercase());
            at += length + 1;
        }
        let (question, addresses) = (query.get(HEADER..at + 5)?, self.addresses_of(&labels.join(".")));
        let asks_for_address = question.ends_with(&[0, 1, 0, 1]);
        let answers = if asks_for_address { &addresses[..addresses.len().min(8)] } else { &[] };
        let code = if addresses.is_empty() { NO_SUCH_NAME } else { 0 };
        let mut response = vec![query[0], query[1], 0x85, 0x80 | code, 0, 1, 0, answers.len() as u8, 0, 0, 0, 0];
        response.extend(question);
        for address in answers {
            // The name of the question, type A, class IN, a time to live of one second, and four bytes.
            response.extend([0xc0, HEADER as u8, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4].into_iter().chain(address.octets()));
        }
        Some(response)
    }

    fn addresses_of(&mut self, name: &str) -> Vec<Ipv4Addr> {
        if !self.tree().resolves_names || name.ends_with(".arpa") {
            return Vec::new();
        }
        let own =
            Vec::from_iter(self.settings.hosts.iter().filter(|(host, _)| host == name).map(|(_, address)| *address));
        if !own.is_empty() {
            return own;
        }
        let addresses = self.resolved.entry(name.to_owned()).or_insert_with(|| {
            let all = (name, 0).to_socket_addrs().into_iter().flatten();
            all.filter_map(|address| if let IpAddr::V4(address) = address.ip() { Some(address) } else { None })
                .collect()
        });
        let first_broker = self.settings.brokers.first().map(|address| *address.ip());
        if let Some(broker) =
            first_broker.filter(|_| addresses.is_empty() && ["broker", "kafka", "redpanda"].contains(&name))
        {
            self.notes.insert(format!("the name {name} has led to the first broker; `broker_names` in [serve] gives the brokers other names and ports"));
            return vec![broker];
        }
        if first_broker.is_some() && addresses.is_empty() && ["broker", "kafka"].iter().any(|word| name.contains(word))
        {
            self.notes.insert(format!(
                "the name {} does not resolve; if it is that of a broker, add it to `broker_names` in [serve]",
                name.escape_debug()
            ));
        }
        if !addresses.is_empty() {
            self.notes.insert(format!(
                "the run depended on the real address of {}, so it may not repeat",
                name.escape_debug()
            ));
        }
        addresses.clone()
    }
}
