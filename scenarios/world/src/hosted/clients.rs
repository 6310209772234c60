//! The clients of `tribunal-app` as `Send` handles, for `tokio::spawn`. A simulation has one thread; on another they panic.

use std::ops::Deref;

use send_wrapper::SendWrapper;
use tribunal_app::{
    self as app, AdminError, ConsumerConfig, Delivery, ErrorCode, GroupConfig, NewTopic, ProducerConfig,
    ProducerRecord, Record, SeekTo, Span, Str, TopicPartition, TransactionError,
};
use tribunal_client::NoAnswer;
use tribunal_protocol::{RequestBody, ResponseBody};

/// Defines a handle with the listed async methods. It dereferences to the client for the others.
macro_rules! handle {
    ($(#[$attribute:meta])* $name:ident($inner:ident) { $($method:ident($($argument:ident: $type:ty),*) -> $output:ty;)* }) => {
        $(#[$attribute])*
        #[derive(Debug)]
        pub struct $name(pub(super) SendWrapper<app::$inner>);

        impl Deref for $name {
            type Target = app::$inner;

            fn deref(&self) -> &app::$inner {
                &self.0
            }
        }

        impl $name {$(
            #[doc = concat!("See [`tribunal_app::", stringify!($inner), "::", stringify!($method), "`].")]
            pub fn $method(&self, $($argument: $type),*) -> impl Future<Output = $output> + Send {
                SendWrapper::new(self.0.$method($($argument),*))
            }
        )*}
    };
}

handle! {
    /// Makes the producers, consumers and admin clients of one host.
    #[derive(Clone)]
    Client(Context) {}
}

handle! {
    /// Sends records. A clone is the same producer.
    #[derive(Clone)]
    Producer(Producer) {
        flush() -> ();
        init_transactions() -> Result<(), TransactionError>;
        begin_transaction() -> Result<(), TransactionError>;
        send_offsets(consumer: &Consumer) -> Result<(), TransactionError>;
        commit_transaction() -> Result<(), TransactionError>;
        abort_transaction() -> Result<(), TransactionError>;
    }
}

handle! {
    /// A member of a group.
    Consumer(Consumer) {
        poll(within: impl Into<Span>) -> Result<Vec<Record>, ErrorCode>;
        commit() -> Result<(), ErrorCode>;
        commit_offsets(offsets: &[(TopicPartition, i64)]) -> Result<(), ErrorCode>;
        seek(partition: &TopicPartition, to: SeekTo) -> ();
        rewind() -> ();
        resume(partition: &TopicPartition) -> ();
    }
}

handle! {
    /// A consumer without a group.
    Reader(Reader) {
        poll(within: impl Into<Span>) -> Result<Vec<Record>, ErrorCode>;
        seek(partition: &TopicPartition, to: SeekTo) -> ();
    }
}

handle! {
    /// An admin client.
    #[derive(Clone)]
    Admin(Admin) {
        create_topic(topic: NewTopic) -> Result<(), AdminError>;
        delete_topic(name: impl Into<Str>) -> Result<(), AdminError>;
        create_partitions(topic: impl Into<Str>, count: i32) -> Result<(), AdminError>;
        partitions(topic: impl Into<Str>) -> Result<Option<i32>, AdminError>;
        request(version: i16, body: impl Into<RequestBody>) -> Result<ResponseBody, NoAnswer>;
    }
}

impl Producer {
    /// Sends a record, whether or not the result is awaited.
    pub fn send(&self, record: ProducerRecord) -> SendWrapper<Delivery> {
        SendWrapper::new(self.0.send(record))
    }
}

impl Client {
    /// A producer with Kafka's defaults.
    pub fn producer(&self) -> Producer {
        self.producer_with(self.producer_config())
    }

    /// A producer with these settings: `ProducerConfig { acks: Acks::Leader, ..client.producer_config() }`.
    pub fn producer_with(&self, config: ProducerConfig) -> Producer {
        Producer(SendWrapper::new(self.0.producer_with(config)))
    }

    /// A member of a group. It reads from the beginning where nothing is committed, and commits only when asked to.
    pub fn consumer(&self, group: &str, topics: &[&str]) -> Consumer {
        self.consumer_with(self.group_config(group), topics)
    }

    /// A member of a group with these settings.
    pub fn consumer_with(&self, config: GroupConfig, topics: &[&str]) -> Consumer {
        Consumer(SendWrapper::new(self.0.consumer_with(config, topics)))
    }

    /// A consumer of these partitions from their beginning, without a group.
    pub fn reader(&self, partitions: &[(&str, i32)]) -> Reader {
        self.reader_with(self.reader_config(), partitions)
    }

    /// A consumer without a group, with these settings.
    pub fn reader_with(&self, config: ConsumerConfig, partitions: &[(&str, i32)]) -> Reader {
        Reader(SendWrapper::new(self.0.reader_with(config, partitions)))
    }

    /// An admin client.
    pub fn admin(&self) -> Admin {
        Admin(SendWrapper::new(self.0.admin()))
    }
}
