//! The APIs that a request fault can name.

use tribunal_protocol::{ApiKey, ErrorCode};

use crate::nearest::UnknownName;
use crate::syntax::units::string_value;

/// An API of Kafka's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Api {
    /// One that our broker has too.
    Ours(ApiKey),
    /// One that only Apache Kafka has.
    OfKafka(KafkaApi),
}

macro_rules! kafka_apis {
    ($($name:ident = $key:literal),*) => {
        /// An API that only Apache Kafka has, by its key.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(missing_docs)]
        pub enum KafkaApi {
            $($name = $key),*
        }

        const OF_KAFKA: &[(KafkaApi, &str)] = &[$((KafkaApi::$name, stringify!($name))),*];
    };
}

kafka_apis! {
    ControllerRegistration = 70, ShareGroupHeartbeat = 76, ShareFetch = 78, ShareAcknowledge = 79, UpdateRaftVoter = 82,
    InitializeShareGroupState = 83, ReadShareGroupState = 84, WriteShareGroupState = 85
}

impl KafkaApi {
    /// The API with this key.
    pub fn of(key: i16) -> Option<KafkaApi> {
        OF_KAFKA.iter().map(|(api, _)| *api).find(|api| *api as i16 == key)
    }

    /// Whether clients send it, and not brokers.
    pub fn is_of_clients(self) -> bool {
        matches!(self, KafkaApi::ShareAcknowledge | KafkaApi::ShareFetch | KafkaApi::ShareGroupHeartbeat)
    }

    /// Whether its messages are decoded, so that a fault can select a group and give an error.
    pub fn is_decoded(self) -> bool {
        self.is_of_clients() || matches!(self, KafkaApi::ReadShareGroupState | KafkaApi::WriteShareGroupState)
    }
}

impl Api {
    pub(crate) fn all() -> impl Iterator<Item = Api> {
        ApiKey::ALL.into_iter().map(Api::Ours).chain(OF_KAFKA.iter().map(|(api, _)| Api::OfKafka(*api)))
    }

    /// Kafka's name of it.
    pub fn name(self) -> &'static str {
        match self {
            Api::Ours(api) => api.name(),
            Api::OfKafka(api) => OF_KAFKA.iter().find(|(own, _)| *own == api).map_or("", |(_, name)| name),
        }
    }

    /// Its key, if our broker has it.
    pub fn ours(self) -> Option<ApiKey> {
        if let Api::Ours(api) = self { Some(api) } else { None }
    }
}

impl From<ApiKey> for Api {
    fn from(api: ApiKey) -> Api {
        Api::Ours(api)
    }
}

impl PartialEq<ApiKey> for Api {
    fn eq(&self, other: &ApiKey) -> bool {
        self.ours() == Some(*other)
    }
}

string_value! {
    ApiKey, "an API, such as \"Produce\"",
        |text| {
            let names = ApiKey::ALL.map(ApiKey::name);
            ApiKey::ALL.into_iter().find(|api| api.name() == text).ok_or_else(|| UnknownName::new(text, &names))
        },
        |api: &ApiKey| api.name();
    Api, "an API, such as \"Produce\"",
        |text| {
            let names = Vec::from_iter(Api::all().map(Api::name));
            Api::all().find(|api| api.name() == text).ok_or_else(|| UnknownName::new(text, &names))
        },
        |api: &Api| api.name();
    ErrorCode, "an error, such as \"NOT_LEADER_OR_FOLLOWER\"",
        |text| {
            let named = ErrorCode::ALL.into_iter().find(|error| error.name() == text && error.is_error());
            named.ok_or_else(|| UnknownName::new(text, &ErrorCode::ALL.map(ErrorCode::name)))
        },
        |error: &ErrorCode| error.name();
}
