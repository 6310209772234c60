//! Producer ids: this broker gets blocks of them from the controller and gives out the ids (KIP-98, KIP-730).

use std::collections::VecDeque;

use tribunal_common::{Answer, DynIo};
use tribunal_contract::ConnId;
use tribunal_protocol::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, InitProducerIdRequest, InitProducerIdResponse,
};
use tribunal_protocol::{ErrorCode, ResponseBody};

/// The values of a request without an id and an epoch.
const NO_ID: i64 = -1;
const NO_EPOCH: i16 = -1;
/// The maximum number of producers that may wait for a block. More are told to try again.
const MAX_WAITING: usize = 1_024;

/// The ids that this broker may give out, each once.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct ProducerIds {
    next: i64,
    /// The id after the last one.
    end: i64,
    /// Whether the transaction coordinator needs an id.
    wanted: bool,
    /// Whether a request for a block is in flight.
    asked: bool,
    /// The connections of producers that wait for a block.
    waiting: VecDeque<ConnId>,
}

impl ProducerIds {
    /// Answers InitProducerId of a producer without a transactional id. Such a producer counts its epochs itself, so it
    /// always gets a new id.
    pub(crate) fn init(&mut self, conn: ConnId, request: &InitProducerIdRequest) -> Answer {
        if (request.producer_id == NO_ID) != (request.producer_epoch == NO_EPOCH) {
            return refused(ErrorCode::InvalidRequest);
        }
        match self.take() {
            Some(id) => Answer::Now(given(id)),
            None if self.waiting.len() < MAX_WAITING => {
                self.waiting.push_back(conn);
                Answer::Later
            }
            None => refused(ErrorCode::CoordinatorLoadInProgress),
        }
    }

    /// Takes an id that no other producer has. `None` until there is a block.
    pub(crate) fn take(&mut self) -> Option<i64> {
        let id = self.next;
        (id < self.end).then(|| {
            self.next += 1;
            id
        })
    }

    /// Notes that the transaction coordinator needs an id and that there is none.
    pub(crate) fn want(&mut self) {
        self.wanted = true;
    }

    /// The request to send to the controller, if an id is needed and no request is in flight.
    pub(crate) fn request(&mut self, broker_id: i32, broker_epoch: i64) -> Option<AllocateProducerIdsRequest> {
        let needed = !self.asked && (self.wanted || !self.waiting.is_empty()) && broker_epoch >= 0;
        needed.then(|| {
            self.asked = true;
            AllocateProducerIdsRequest { broker_id, broker_epoch }
        })
    }

    /// Handles the controller's answer: every waiting producer gets an id, or is told to try again.
    pub(crate) fn on_response(&mut self, response: &AllocateProducerIdsResponse, io: &mut DynIo<'_>) {
        // After a refusal only a producer's next request asks again. This broker's own controller answers within the step,
        // which would otherwise never end.
        (self.asked, self.wanted) = (false, false);
        if response.error_code == ErrorCode::None.code() {
            self.next = response.producer_id_start;
            self.end = response.producer_id_start.saturating_add(i64::from(response.producer_id_len));
        }
        while let Some(conn) = self.waiting.pop_front() {
            match self.take() {
                Some(id) => io.net.reply(io.fx, conn, given(id)),
                None if response.error_code == ErrorCode::None.code() => {
                    self.waiting.push_front(conn);
                    return;
                }
                None => io.net.reply(io.fx, conn, refusal(ErrorCode::CoordinatorLoadInProgress)),
            }
        }
    }

    pub(crate) fn on_conn_down(&mut self, conn: ConnId) {
        self.waiting.retain(|&waiting| waiting != conn);
    }
}

fn given(producer_id: i64) -> ResponseBody {
    InitProducerIdResponse { producer_id, producer_epoch: 0, ..Default::default() }.into()
}

fn refusal(error: ErrorCode) -> ResponseBody {
    InitProducerIdResponse { error_code: error.code(), producer_id: -1, producer_epoch: -1, ..Default::default() }
        .into()
}

pub(crate) fn refused(error: ErrorCode) -> Answer {
    Answer::Now(refusal(error))
}
