//! What the checks have concluded about missing and repeated records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What has happened to the records of a violation, and what would prevent it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Diagnosis {
    /// Sentences on what has happened to the records.
    pub facts: Vec<String>,
    /// Sentences on what would prevent the violation.
    pub remedies: Vec<String>,
    /// What the checks could not see.
    pub warnings: Vec<String>,
    /// What stands for the images of containers, and what the stand-in has refused.
    pub of_containers: Vec<String>,
    /// What a command has stored, if the scenario has `healthy_records`.
    pub records: Option<CommandRecords>,
    /// What a verifier has printed about its failure.
    pub output: Option<String>,
    /// Whether a consumer has moved past a record that is in no output, although every partition was read to its end.
    pub proves_loss: bool,
    /// The number of inputs that will not arrive, and of those that were consumed without an output.
    pub(crate) lost: usize,
    pub(crate) skipped: usize,
    /// The most inputs that one delivery has lost.
    pub most_lost: usize,
    /// The number of records whose sends have failed. `None` if it is unknown.
    pub failed_records: Option<usize>,
    /// The worst that has happened to an input of a delivery, and to a result that a verifier has rejected.
    pub of_deliveries: Option<Absence>,
    /// The worst that has happened to a result that a verifier has rejected. `None` if no such absence is known.
    pub of_verifiers: Option<Absence>,
    /// The index of the first violated delivery.
    pub delivery: Option<usize>,
    /// Each violated property of each delivery, also those that the verdict of a trial leaves out because they are accepted.
    pub harms: Vec<DeliveryHarm>,
    /// The most seconds by which late records have exceeded `within`.
    pub late_by: u64,
    /// When the first missing or repeated input was sent, in seconds since the run's zero.
    pub harmed_at: Option<f64>,
    /// The first app whose verifier has rejected the result.
    pub verifier: Option<String>,
    /// In a hunt's trial: the path of a harmed record, the call at which it goes wrong, and the remedy that it shows.
    pub path: Option<tribunal_reports::RecordPath>,
    /// The call at which the harmed record's path goes wrong. `None` if no such call was found.
    pub wrong_call: Option<crate::path::WrongCall>,
    /// The remedy that the harmed record's path shows. `None` if it shows none.
    pub remedy_of_path: Option<String>,
    /// Only the run itself has the calls to follow them through.
    #[serde(skip)]
    pub to_follow: Option<crate::path::RecordsToFollow>,
}

/// The index of a delivery, and the name of one of its properties.
pub type DeliveryHarm = (usize, String);

/// Why output was missing, from the least harm to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Absence {
    /// It has arrived after `within`.
    Late,
    /// It has not arrived, but its input is still to be processed.
    Stalled,
    /// Nothing shows that it will arrive.
    Lost,
}

/// What a command has stored and read.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CommandRecords {
    /// The number of records in each topic: the value for `healthy_records`.
    pub topics: BTreeMap<String, u32>,
    /// The number of rows or keys written to each table: the value for `healthy_writes`.
    pub writes: BTreeMap<String, u32>,
    /// The hashes of the errors of its calls to other servers: the value for `healthy_errors`.
    pub errors: Vec<String>,
    /// The hashes of its statements that have changed rows: the value for `healthy_statements`.
    pub statements: Vec<String>,
    /// The numbers of fetched offsets, and of further fetches of them.
    pub fetched: (usize, usize),
    /// The number of stored records beyond the different ones that were sent. It shows a copy among records with equal contents.
    pub beyond_sends: usize,
    /// The number of further copies of records.
    pub repeated: usize,
    /// The number of records that are stored behind a later one.
    pub overtaken: usize,
    /// What is stored less often than without faults, in words.
    pub missing: Option<String>,
    /// The call whose data the command has given up, such as `Produce orders`.
    pub given_up_at: Option<String>,
    /// The topic of that call, if it is a send.
    pub lost_topic: Option<String>,
    /// Whether the last attempt of a send, or of a call to another server, has failed.
    pub has_failed_call: bool,
    /// Whether a record that the test itself has sent is missing or repeated.
    pub has_harmed_test_input: bool,
    /// The code that uses each client, if the run has taken stacks for that.
    pub uses: Vec<crate::client_use::ClientUse>,
    /// Whether the command has failed, and `allows_reported_loss` allows that.
    pub is_failure_allowed: bool,
    /// Why a failure or a missing record is allowed.
    pub excuse: Option<String>,
    /// The seconds that have passed since the command's end.
    pub(crate) counted_in: f64,
}
