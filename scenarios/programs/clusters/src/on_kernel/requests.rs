//! What the requests of simulated processes show at the brokers: the request log, acknowledgements, and the evidence on libraries.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use tribunal_contract::{ConnId, SortedMap};
use tribunal_faults::{Request, Session};
use tribunal_hosts::{Callers, clock};
use tribunal_protocol::{ApiKey, RequestBody, ResponseBody, Str};
use tribunal_server::faults::{Entry, Logged, RequestLog};
use tribunal_world::external::{Facts, News};

use crate::drivers::Drivers;
use crate::processes::produce_results;

pub(super) struct Requests {
    pub(super) log: Arc<RequestLog>,
    drivers: Drivers,
    /// A connection stays here after its end, because its last requests may still arrive.
    callers: RefCell<SortedMap<ConnId, Caller>>,
    /// The requests that have arrived during the kernel's last event.
    arrived: RefCell<Vec<Arrival>>,
    /// The requests that faults have affected, by their tickets.
    affected: RefCell<SortedMap<u64, Logged>>,
    /// `None` until somebody asks for them.
    writes: RefCell<Option<Writes>>,
}

/// The Produce and EndTxn requests of workloads, which the log does not have.
#[derive(Default)]
struct Writes {
    waiting: SortedMap<ConnId, VecDeque<RequestBody>>,
    answered: Vec<(RequestBody, ResponseBody)>,
}

fn is_write(api: ApiKey) -> bool {
    matches!(api, ApiKey::EndTxn | ApiKey::Produce)
}

struct Arrival {
    conn: ConnId,
    version: i16,
    body: RequestBody,
    ticket: Option<u64>,
}

#[derive(Default)]
struct Caller {
    client_id: Option<Str>,
    port: Weak<u16>,
    is_closed: bool,
    session: Session,
    /// The requests whose responses the program has not got.
    entries: VecDeque<Option<Entry>>,
    /// The requests whose responses a driver has not got.
    awaited: VecDeque<ApiKey>,
    /// The requests to which the broker has not responded, as far as their responses are of interest.
    served: VecDeque<Option<RequestBody>>,
}

impl Requests {
    pub(super) fn new(drivers: Drivers) -> Requests {
        let (callers, arrived, affected, writes) = Default::default();
        Requests { log: Arc::new(RequestLog::with_clock(clock::now)), drivers, callers, arrived, affected, writes }
    }

    pub(super) fn take_writes(&self) -> Vec<(RequestBody, ResponseBody)> {
        std::mem::take(&mut self.writes.borrow_mut().get_or_insert_default().answered)
    }

    pub(super) fn client_id(&self, conn: ConnId) -> Option<Str> {
        self.callers.borrow().get(&conn)?.client_id.clone()
    }

    pub(super) fn has_client(&self, id: &str) -> bool {
        self.callers.borrow().values().any(|caller| caller.client_id.as_deref() == Some(id))
    }

    pub(super) fn affected(&self, ticket: u64) -> Option<Logged> {
        self.affected.borrow().get(&ticket).cloned()
    }

    pub(super) fn arrive(&self, conn: ConnId, version: i16, request: &RequestBody, ticket: Option<u64>) {
        self.arrived.borrow_mut().push(Arrival { conn, version, body: request.clone(), ticket });
    }

    pub(super) fn have_arrived(&self) -> bool {
        !self.arrived.borrow().is_empty()
    }

    /// Logs the requests that have arrived, once the clock shows their time.
    pub(super) fn log_arrivals(&self, facts: &RefCell<Facts>) {
        let (callers, topic_name) = (&mut *self.callers.borrow_mut(), &|id| facts.borrow().topic_name(id));
        for Arrival { conn, version, body, ticket } in self.arrived.take() {
            let Some(caller) = callers.get_mut(&conn) else { continue };
            let client_id = caller.client_id.as_deref().unwrap_or_default();
            if let Some(driver) = self.drivers.get(conn.initiator) {
                caller.awaited.extend(body.has_response().then(|| body.api_key()));
                driver.see_connection();
                driver.see_request(Request { client_id, api: body.api_key(), version, body: Some(&body), topic_name });
                continue;
            }
            if let RequestBody::Fetch(fetch) = &body {
                caller.session.note(fetch);
            }
            let in_full = caller.session.in_full(&body);
            let logged = Logged::of(&Arc::new(0), client_id, in_full.as_ref().unwrap_or(&body), topic_name);
            let logged = Logged { at: clock::now(), port: caller.port.clone(), injected: ticket.is_some(), ..logged };
            self.affected.borrow_mut().extend(ticket.map(|ticket| (ticket, logged.clone())));
            let entry = self.log.add(logged).inspect(|entry| {
                entry.requested(conn.acceptor.0 as i32, &body);
                entry.detail(version, &body);
            });
            caller.entries.extend((body.has_response() && !caller.is_closed).then_some(entry));
        }
    }

    pub(super) fn served(&self, conn: ConnId, request: &RequestBody) {
        let (mut callers, driver) = (self.callers.borrow_mut(), self.drivers.get(conn.initiator));
        let caller = callers.get_mut(&conn);
        if let Some(writes) = &mut *self.writes.borrow_mut()
            && (caller.is_none() || driver.is_some())
            && is_write(request.api_key())
            && request.has_response()
        {
            writes.waiting.entry(conn).or_default().push_back(request.clone());
        }
        if caller.as_ref().is_none_or(|caller| caller.is_closed) {
            driver.iter().for_each(|driver| driver.see_abandoned(request));
        }
        if let Some(caller) = caller.filter(|_| request.has_response()) {
            let is_of_interest = driver.is_some() || matches!(request, RequestBody::Produce(_));
            caller.served.push_back(is_of_interest.then(|| request.clone()));
        }
    }

    pub(super) fn responded(&self, conn: ConnId, response: &ResponseBody, facts: &RefCell<Facts>) {
        if let Some(writes) = self.writes.borrow_mut().as_mut().filter(|_| is_write(response.api_key())) {
            let request = writes.waiting.get_mut(&conn).and_then(VecDeque::pop_front);
            writes.answered.extend(request.map(|request| (request, response.clone())));
        }
        let request = self.callers.borrow_mut().get_mut(&conn).and_then(|caller| caller.served.pop_front());
        let (Some(request), driver) = (request.flatten(), self.drivers.get(conn.initiator)) else { return };
        driver.iter().for_each(|driver| driver.see_exchange(&request, response));
        let (RequestBody::Produce(request), ResponseBody::Produce(response)) = (&request, response) else { return };
        let results = produce_results(&facts.borrow(), request, response);
        for result in results.into_iter().filter(|result| result.is_stored()) {
            let (partition, offsets) = (result.partition, result.batch.base_offset..result.batch.next_offset());
            match driver {
                Some(driver) => driver.see_batch(partition, result.records),
                None => {
                    let acknowledged = News::Acknowledged { partition, offsets, all: request.acks == -1 };
                    facts.borrow_mut().tell(conn.acceptor, acknowledged);
                }
            }
        }
    }
}

impl Callers for Requests {
    fn connected(&self, conn: ConnId, port: &Arc<u16>) {
        self.callers.borrow_mut().insert(conn, Caller { port: Arc::downgrade(port), ..Caller::default() });
    }

    fn name(&self, conn: ConnId, client_id: Option<&Str>) {
        self.callers.borrow_mut().entry(conn).and_modify(|caller| caller.client_id = client_id.cloned());
    }

    fn disconnected(&self, conn: ConnId) {
        let awaited = self.callers.borrow_mut().get_mut(&conn).map(|caller| std::mem::take(&mut caller.awaited));
        if let Some(driver) = self.drivers.get(conn.initiator) {
            awaited.into_iter().flatten().for_each(|api| driver.see_disconnection(api));
        }
    }

    fn closed(&self, conn: ConnId) {
        self.callers
            .borrow_mut()
            .entry(conn)
            .and_modify(|caller| (caller.is_closed, caller.entries) = (true, VecDeque::new()));
    }

    fn received(&self, conn: ConnId, response: &ResponseBody) {
        if let Some(driver) = self.drivers.get(conn.initiator) {
            self.callers.borrow_mut().entry(conn).and_modify(|caller| _ = caller.awaited.pop_front());
            return driver.see_received(response);
        }
        let entry = self.callers.borrow_mut().get_mut(&conn).and_then(|caller| caller.entries.pop_front());
        entry.flatten().iter().for_each(|entry| entry.responded(response));
    }
}
