//! Limits for which Kafka has no setting.

/// The maximum number of topics of one client. Each metadata request names all of them.
pub const MAX_TOPICS: usize = 4_096;

/// The maximum number of partitions of a topic that a metadata response may claim. Kafka's largest topics have some ten
/// thousand.
pub const MAX_PARTITIONS: i32 = 1 << 17;

/// The maximum number of records of a topic that wait until its partitions are known, and that of the records that wait for
/// `buffer.memory`.
pub const MAX_WAITING: usize = 1 << 20;

/// The number of parts of a delivery timeout. The timer of a partition fires at the end of each part, and every batch
/// counts the firings since its creation. So a batch needs a timer of its own only for the end of its timeout.
pub const DELIVERY_TICKS: u8 = 4;

/// The maximum number of retries that are counted. With a larger `retries`, attempts are counted only until the backoff
/// has reached its maximum, so that batches which are retried for a long time do not differ in state.
pub const MAX_ATTEMPTS: u8 = u8::MAX;
