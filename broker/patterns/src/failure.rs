//! Why a handler could not process a record.

use tribunal_client::SerdeError;
use tribunal_contract::SortedSet;

/// The class that Spring gives to a record whose key or value cannot be decoded.
const UNDECODABLE: &str = "org.springframework.kafka.support.serializer.DeserializationException";

/// The failures that Spring never retries, because the next attempt would end in the same way.
const FATAL: [&str; 6] = [
    UNDECODABLE,
    "org.springframework.messaging.converter.MessageConversionException",
    "org.springframework.core.convert.ConversionException",
    "org.springframework.messaging.handler.invocation.MethodArgumentResolutionException",
    "java.lang.NoSuchMethodException",
    "java.lang.ClassCastException",
];

/// Why a handler could not process a record. The dead letter tells it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Failure {
    /// The name of the error's type. It decides whether the record is tried again.
    pub class: String,
    /// The error's text.
    pub message: String,
    /// Where it happened: causes or a stack trace. May be empty.
    pub trace: String,
}

impl Failure {
    /// A failure with a class and a message.
    pub fn new(class: &str, message: &str) -> Failure {
        Failure { class: class.to_owned(), message: message.to_owned(), trace: String::new() }
    }

    /// The failure for an error, whose causes are the trace.
    pub fn of<E: std::error::Error>(error: &E) -> Failure {
        let mut trace = String::new();
        let mut cause = error.source();
        while let Some(next) = cause {
            trace += &format!("Caused by: {next}\n");
            cause = next.source();
        }
        Failure { class: std::any::type_name::<E>().to_owned(), message: error.to_string(), trace }
    }

    /// The failure for a record whose key or value cannot be decoded. It is fatal.
    pub fn undecodable(error: &SerdeError) -> Failure {
        Failure::new(UNDECODABLE, &error.to_string())
    }
}

/// Divides failures into those that may pass and those that are fatal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Classifier {
    fatal: SortedSet<String>,
}

impl Default for Classifier {
    /// What Spring never retries.
    fn default() -> Classifier {
        Classifier { fatal: FATAL.map(str::to_owned).into() }
    }
}

impl Classifier {
    /// The same, with another class that is fatal.
    #[must_use]
    pub fn with_fatal(mut self, class: &str) -> Classifier {
        self.fatal.insert(class.to_owned());
        self
    }

    /// Whether another attempt would fail as well, so that the record is given up at once.
    pub fn is_fatal(&self, failure: &Failure) -> bool {
        self.fatal.contains(&failure.class)
    }
}
