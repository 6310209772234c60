//! The error for a file or folder that describes no cluster in a known format.

use std::fmt;

use tribunal_contract::SortedSet;

use crate::remarks::{joined, reasons};

/// A file or folder that no reader takes.
#[derive(Debug, thiserror::Error)]
#[error(
    "{path} is {content}. --from reads compose files, Strimzi resources, kustomizations, Bitnami's Helm values, the \
     .properties of brokers, producers and consumers, and the output of `kafka-topics --describe`, \
     `kafka-configs --describe` and `aws kafka describe-cluster`"
)]
pub(crate) struct Unsupported {
    pub(crate) path: String,
    pub(crate) content: Content,
}

impl Unsupported {
    /// `kind` completes the sentence "The file is …".
    pub(crate) fn new(path: &str, kind: &'static str) -> Unsupported {
        Unsupported { path: path.to_owned(), content: Content::Kind(kind) }
    }
}

/// What was found in place of a cluster.
#[derive(Debug)]
pub(crate) enum Content {
    /// Another kind of file, such as "a Terraform file".
    Kind(&'static str),
    /// A kustomization that builds none of Strimzi's resources. The remarks of its build may say why.
    Kustomization { remarks: Vec<String> },
    /// A Kubernetes manifest that has only resources of these kinds.
    Manifest { kinds: SortedSet<String> },
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WANTED: &str = "Strimzi's Kafka, KafkaNodePool or KafkaTopic";
        match self {
            Content::Kind(kind) => f.write_str(kind),
            Content::Kustomization { remarks } => write!(f, "a kustomization without {WANTED}{}", reasons(remarks)),
            Content::Manifest { kinds } => {
                let found = if kinds.is_empty() { "an empty list".to_owned() } else { joined(kinds, 10) };
                write!(f, "a Kubernetes manifest with {found}, and without {WANTED}")
            }
        }
    }
}
